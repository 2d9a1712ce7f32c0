// Package home connects a mirror to its home nodes, the nodes of the province that has admitted it.
// Package tracker is the node's side.
//
// Some requests need a node: queries to the province that issued a credential, and the short-lived
// codes that only that province can resolve. The mirror forwards these with the client's own access
// token, and stores nothing of them. It does not authenticate clients on the nodes' behalf, because
// it runs on a less protected machine.
//
// With its own token, the mirror delivers its records of use, reports which heads it has, fetches
// the province's settings, and returns signed data to a cluster that is recovering from a backup.
// If the operator allows it, it also fetches subject keys (see package subjectkeys).
//
// This link is separate from the upstream that supplies the signed data, and no verdict on a signed
// credential waits for it.
package home

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/mirror/tracker"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Config configures a Link.
type Config struct {
	Nodes     []Node // may be empty
	Token     string // the mirror's own; without it the link only passes requests on
	Dir       string // the mirror's folder
	Protector keyfile.Protector
	Records   *records.Manager // with an empty Own; nil if the mirror keeps none
	Registry  subjectkeys.Registry
	Store     Store
	Settings  *livesettings.Store
	Every     time.Duration // interval between reports
	Logger    *slog.Logger
}

// A Link connects a mirror to its home nodes. It is safe for concurrent use.
type Link struct {
	cfg   Config
	nodes nodes
	// keys opens the stored subject keys. Each takes a key derivation, so only a verdict that needs
	// one waits for them.
	keys       func() (*subjectkeys.Cache, error)
	problem    atomic.Pointer[string] // why the last report failed; nil if it did not
	keysDenied atomic.Bool            // by the last answer of a home node
}

// New returns a Link. Mirrors spread over the nodes, because each starts with one at random.
func New(cfg Config) *Link {
	l := &Link{cfg: cfg}
	l.nodes.all = cfg.Nodes
	l.nodes.first.Store(rand.Int32N(int32(max(len(cfg.Nodes), 1))))
	l.keys = sync.OnceValues(func() (*subjectkeys.Cache, error) {
		return subjectkeys.Open(subjectkeys.Config{
			Dir:       filepath.Join(cfg.Dir, subjectkeys.Folder),
			Protector: cfg.Protector,
			Registry:  cfg.Registry,
			Logger:    cfg.Logger,
		})
	})

	return l
}

// SubjectKey implements registry.SubjectKeys.
func (l *Link) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	cache, err := l.keys()
	if err != nil { // Run returns it
		return nil
	}

	return cache.SubjectKey(digest)
}

// NoSubjectKeys reports whether the mirror is known to have no right to the subject keys. It is
// safe for concurrent use.
func (l *Link) NoSubjectKeys() bool { return l.cfg.Token == "" || l.keysDenied.Load() }

// Run delivers records, reports and keeps the subject keys until ctx ends.
func (l *Link) Run(ctx context.Context) error {
	if l.cfg.Records == nil {
		return l.keepInTouch(ctx)
	}

	return feature.Together(ctx, l.keepInTouch, func(ctx context.Context) error {
		return l.cfg.Records.Run(ctx, homeSource{l})
	})
}

// keepInTouch reports and follows the answers. A mirror without a token cannot learn that the
// operator has taken the keys back, so it deletes them.
func (l *Link) keepInTouch(ctx context.Context) error {
	cache, err := l.keys()
	if err != nil {
		return err
	}

	if l.cfg.Token == "" {
		cache.Drop()
		<-ctx.Done()
		return nil
	}

	keys := keyGrant{link: l, cache: cache}
	defer keys.stop()

	for {
		grant, err := l.report(ctx)
		if l.followSettings(ctx, grant.Settings) {
			grant, err = l.report(ctx)
		}

		if err == nil || errors.Is(err, errNotAdmitted) { // a mirror that is only cut off keeps its keys
			l.keysDenied.Store(!grant.SubjectKeys)
			keys.set(ctx, grant.SubjectKeys)
		}

		if err := l.sendCopies(ctx, grant.Recovered); err != nil && ctx.Err() == nil {
			l.cfg.Logger.Warn("the recovering cluster does not take the mirror's copy", "error", err)
		}

		if delay.Sleep(ctx, l.cfg.Every) != nil {
			return nil
		}
	}
}

func (l *Link) report(ctx context.Context) (grant api.MirrorGrant, err error) {
	v := l.cfg.Registry.View()
	r := api.MirrorReport{
		Release:       release.Version,
		FormatVersion: uint64(cmp.Or(v.MaxFormatVersion, national.NewestFormat)),
		Heads:         tracker.Heads(v),
		Settings:      l.cfg.Settings.Current().Stamp,
	}
	if v.National != nil {
		r.NationalList = v.National.Sequence
	}

	if l.cfg.Records != nil {
		r.WaitingSeconds, r.RecordsLost = l.cfg.Records.Backlog()
	}

	err = l.callJSON(ctx, tracker.ReportPath, r, &grant)
	switch {
	case ctx.Err() != nil:
	case err == nil && l.problem.Swap(nil) != nil:
		l.cfg.Logger.Info("a home node answers again")
	case err != nil && l.problem.Swap(new(warning(err))) == nil:
		l.cfg.Logger.Warn("no home node takes the mirror's report", "error", err)
	}

	return grant, err
}

func warning(err error) string {
	if errors.Is(err, errNotAdmitted) {
		return "the home nodes do not know this mirror's token: records of use wait, and subject keys are deleted"
	}

	return "no home node answers: queries and live codes fail, and records of use wait"
}

// Warnings describes problems with the link, for the mirror's operator.
func (l *Link) Warnings() []string {
	if text := l.problem.Load(); text != nil {
		return []string{*text}
	}

	return nil
}

// A homeSource takes the place of the federation for the mirror's records and keys.
type homeSource struct{ link *Link }

// SendUses implements records.Provinces. The node finds the province in each record.
func (c homeSource) SendUsageRecords(ctx context.Context, _ trust.Province, uses []wire.UsageRecord) (int, error) {
	var frame bytes.Buffer
	if err := wire.Write(&frame, &wire.UsageRequest{Records: uses}); err != nil {
		return 0, err
	}

	answer, err := c.link.call(ctx, tracker.UsesPath, tracker.BytesType, frame.Bytes())
	if err != nil {
		return 0, err
	}

	var out api.StoredUses
	if err := strictjson.UnmarshalResponse(answer, &out); err != nil {
		return 0, err
	}

	if out.Kept < 0 || out.Kept > len(uses) {
		return 0, fmt.Errorf("%d of %d records kept", out.Kept, len(uses))
	}

	return out.Kept, nil
}

// SubjectKey implements subjectkeys.Source. The cache checks the key against the digest from the
// trust list.
func (c homeSource) SubjectKey(
	ctx context.Context,
	_ trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	raw, err := c.link.call(ctx, tracker.KeyPath+digest.String(), "", nil)
	if err != nil {
		return nil, err
	}

	return statuslog.ReadSubjectKey(raw)
}

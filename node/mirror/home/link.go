// Package home connects a mirror to its home nodes, the nodes of the province that has admitted it.
// Package tracker is the node's side.
//
// Some requests need a node: queries to the province that issued a credential, and the short-lived
// codes that only that province can resolve. The mirror forwards these with the client's own access
// token, and does not store any part of them. It does not authenticate clients on the nodes'
// behalf, because it runs on a less protected machine.
//
// With its own token, the mirror delivers its usage records, reports which heads it has, fetches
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
	Nodes          []Node // may be empty
	Token          string // the mirror's own token; without it the link only relays requests
	Dir            string // the mirror's folder
	Protector      keyfile.Protector
	UsageRecorder  *records.Manager // has no local province; nil if the mirror keeps no records
	Registry       subjectkeys.Registry
	Store          Store
	Settings       *livesettings.Store
	Certificate    func() api.MirrorCertificate
	ReportInterval time.Duration
	Logger         *slog.Logger
}

// A Link connects a mirror to its home nodes. It is safe for concurrent use.
type Link struct {
	cfg  Config
	pool nodePool
	// keyCache opens the stored subject keys on first use. Each key requires a key derivation, so
	// only a verdict that needs a subject key waits for them.
	keyCache          func() (*subjectkeys.Cache, error)
	reportWarning     atomic.Pointer[string] // why the last report failed; nil if it succeeded
	subjectKeysDenied atomic.Bool            // according to the last response from a home node
}

// New returns a Link. Each Link starts with a random node, which spreads the mirrors over the
// nodes.
func New(cfg Config) *Link {
	l := &Link{cfg: cfg}
	l.pool.nodes = cfg.Nodes
	l.pool.preferredIndex.Store(rand.Int32N(int32(max(len(cfg.Nodes), 1))))
	l.keyCache = sync.OnceValues(func() (*subjectkeys.Cache, error) {
		return subjectkeys.Open(subjectkeys.Config{
			Dir:       filepath.Join(cfg.Dir, subjectkeys.DirName),
			Protector: cfg.Protector,
			Registry:  cfg.Registry,
			Logger:    cfg.Logger,
		})
	})

	return l
}

// SubjectKey implements registry.SubjectKeys.
func (l *Link) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	cache, err := l.keyCache()
	if err != nil { // Run returns this error
		return nil
	}

	return cache.SubjectKey(digest)
}

// SubjectKeysDenied reports whether the mirror is known to have no right to the subject keys. It is
// safe for concurrent use.
func (l *Link) SubjectKeysDenied() bool { return l.cfg.Token == "" || l.subjectKeysDenied.Load() }

// Run delivers records, sends reports and maintains the subject keys until ctx is done.
func (l *Link) Run(ctx context.Context) error {
	if l.cfg.UsageRecorder == nil {
		return l.runReportLoop(ctx)
	}

	return feature.RunAll(ctx, l.runReportLoop, func(ctx context.Context) error {
		return l.cfg.UsageRecorder.Run(ctx, federationProxy{l})
	})
}

// runReportLoop sends reports and acts on the responses. A mirror without a token cannot learn that
// the operator has withdrawn its right to the subject keys, so it deletes them.
func (l *Link) runReportLoop(ctx context.Context) error {
	cache, err := l.keyCache()
	if err != nil {
		return err
	}

	if l.cfg.Token == "" {
		cache.DeleteFetched()
		<-ctx.Done()
		return nil
	}

	keyFetcher := subjectKeyFetcher{link: l, cache: cache}
	defer keyFetcher.stop()

	for {
		grant, err := l.sendReport(ctx)
		if l.syncSettings(ctx, grant.Settings) {
			grant, err = l.sendReport(ctx)
		}

		if err == nil || errors.Is(err, errNotAdmitted) { // a mirror that is merely disconnected keeps its keys
			l.subjectKeysDenied.Store(!grant.SubjectKeys)
			keyFetcher.setGranted(ctx, grant.SubjectKeys)
		}

		if err := l.sendRecoveryCopies(ctx, grant.Recovered); err != nil && ctx.Err() == nil {
			l.cfg.Logger.Warn("the recovering cluster did not accept the mirror's copy", "error", err)
		}

		if delay.Sleep(ctx, l.cfg.ReportInterval) != nil {
			return nil
		}
	}
}

func (l *Link) sendReport(ctx context.Context) (grant api.MirrorGrant, err error) {
	view := l.cfg.Registry.View()
	report := api.MirrorReport{
		Release:       release.Version,
		FormatVersion: uint64(cmp.Or(view.MaxFormatVersion, national.NewestFormatVersion)),
		Heads:         tracker.HeadSummaries(view),
		Settings:      l.cfg.Settings.Current().Stamp,
		Certificate:   new(l.cfg.Certificate()),
	}
	if view.National != nil {
		report.NationalList = view.National.Sequence
	}

	if l.cfg.UsageRecorder != nil {
		report.WaitingSeconds, report.RecordsLost = l.cfg.UsageRecorder.Backlog()
	}

	err = l.callJSON(ctx, tracker.ReportPath, report, &grant)
	switch {
	case ctx.Err() != nil:
	case err == nil && l.reportWarning.Swap(nil) != nil:
		l.cfg.Logger.Info("a home node is responding again")
	case err != nil && l.reportWarning.Swap(new(warningFor(err))) == nil:
		l.cfg.Logger.Warn("no home node accepted the mirror's report", "error", err)
	}

	return grant, err
}

func warningFor(err error) string {
	if errors.Is(err, errNotAdmitted) {
		return "the home nodes do not recognise this mirror's token: usage records are queued, and subject keys are deleted"
	}

	return "no home node is responding: queries and live codes fail, and usage records are queued"
}

// Warnings describes problems with the link, for the mirror's operator.
func (l *Link) Warnings() []string {
	if text := l.reportWarning.Load(); text != nil {
		return []string{*text}
	}

	return nil
}

// A federationProxy takes the place of the federation for the mirror's records and keys.
type federationProxy struct{ link *Link }

// SendUsageRecords implements records.Deliverer. The node finds the province in each record.
func (p federationProxy) SendUsageRecords(
	ctx context.Context,
	_ trust.Province,
	usageRecords []wire.UsageRecord,
) (int, error) {
	var frame bytes.Buffer
	if err := wire.Write(&frame, &wire.UsageRequest{Records: usageRecords}); err != nil {
		return 0, err
	}

	respBody, err := p.link.call(ctx, tracker.UsageRecordsPath, tracker.BinaryMediaType, frame.Bytes())
	if err != nil {
		return 0, err
	}

	var resp api.UsageDeliveryResponse
	if err := strictjson.UnmarshalResponse(respBody, &resp); err != nil {
		return 0, err
	}

	if resp.Kept < 0 || resp.Kept > len(usageRecords) {
		return 0, fmt.Errorf("invalid response: the node reports storing %d of %d records",
			resp.Kept, len(usageRecords))
	}

	return resp.Kept, nil
}

// FetchSubjectKey implements subjectkeys.Fetcher. The cache checks the key against the digest from
// the trust list.
func (p federationProxy) FetchSubjectKey(
	ctx context.Context,
	_ trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	raw, err := p.link.call(ctx, tracker.SubjectKeyPath+digest.String(), "", nil)
	if err != nil {
		return nil, err
	}

	return statuslog.ReadSubjectKey(raw)
}

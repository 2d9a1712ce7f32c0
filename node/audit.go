package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keys/keyholder"
	"github.com/hutong-project/hutong/node/ops/auditlog"
	"github.com/hutong-project/hutong/node/ops/release"
	"github.com/hutong-project/hutong/node/services/courier"
	"github.com/hutong-project/hutong/node/services/questions"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

func auditName(cfg *config.Config) string { return cfg.Province + "/" + cfg.Node }

// openAudit needs the registry, whose lock keeps a second process away from the log.
func (s *startup) openAudit() error {
	if s.keys.audit == nil {
		return nil
	}
	mark, err := auditMark(s.cfg)
	if err != nil {
		return err
	}
	a := s.cfg.AuditSettings()
	s.audit, err = auditlog.Open(auditlog.Config{
		Dir: a.Dir, Name: auditName(s.cfg), Checkpoint: a.Checkpoint, Mark: mark, Key: s.keys.audit, Readers: a.ReaderKeys(),
		Keep: time.Duration(a.KeepDays) * 24 * time.Hour, Anonymous: int64(a.AnonymousMiB) << 20, MinFree: uint64(a.MinFreeMiB) << 20,
		Now: s.now, ClockInDoubt: s.registry.ClockInDoubt, Logger: s.log.With("part", "auditlog"),
		Secret: func(kind, value string) bool {
			codes := s.registry.View().Patterns()
			return codes.HoldsLive(value) || kind == "purpose" && codes.IsLiveNumber(value)
		},
		Free: func() uint64 {
			if usage, err := store.Disk.GetDiskUsage(a.Dir); err == nil {
				return usage.AvailBytes
			}
			return math.MaxUint64
		},
	})
	if err != nil {
		return err
	}
	s.tokens.Observe(s.Node.auditAccess)
	s.auditOwn("start", s.cfg)
	return s.metrics.Register(s.audit)
}

// auditMark returns the key holder's mark. It returns the zero Witness if the audit key is not held.
func auditMark(cfg *config.Config) (mark auditlog.Witness, err error) {
	file, err := os.ReadFile(cfg.Keys.Audit)
	if err != nil || !keyholder.IsFile(file) {
		return mark, err
	}
	holder := keyholder.New(keyholder.Config{Socket: HolderSocket(cfg)})
	defer holder.Close()
	key, err := holder.Open(file)
	if err != nil {
		return mark, err
	}
	held, err := keyholder.MarkOf(key, "audit/"+auditName(cfg))
	return auditlog.Witness{Number: held.Number, Digest: held.Payload}, err
}

// AuditCheck describes the audit log of a node on this machine for auditlog.Verify and auditlog.Export. Its witnesses are the checkpoint
// file and the key holder's mark. The node may be running. trusted must not come from the node.
func AuditCheck(cfg *config.Config, trusted []*sm2sig.PublicKey) (auditlog.Check, error) {
	a := cfg.AuditSettings()
	c := auditlog.Check{Dir: a.Dir, Log: auditName(cfg), Keys: trusted, Now: trust.TimeOf(time.Now())}
	if cfg.Keys.Audit == "" {
		return c, errors.New("the node has no audit log: keys.audit is not set")
	}
	kept, err := auditlog.ReadCheckpoint(a.Checkpoint)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, fmt.Errorf("reading %s: %w", a.Checkpoint, err)
	}
	mark, err := auditMark(cfg)
	c.Witnesses = []auditlog.Witness{kept, mark}
	return c, err
}

func (n *Node) ownEntry(action string) auditlog.Entry {
	return auditlog.Entry{Action: action, Who: n.cfg.Node, Role: "node"}
}

// auditOwn records an event in the node's life. The log reports its own failures.
func (n *Node) auditOwn(action string, cfg *config.Config) {
	if n.audit != nil {
		e := n.ownEntry(action)
		e.Note("version", release.Version)
		e.Note("configuration", sm3.Sum(cfg.Source.Text).String())
		_ = n.audit.Commit(e)
	}
}

func (n *Node) auditAccess(change access.Change) {
	e := n.ownEntry("access")
	e.Note("file", change.File.String())
	note := func(kind string, principals []access.Principal) {
		for _, p := range principals {
			e.Note(kind, strings.Join([]string{p.Name, p.Role, p.Asker()}, ","))
			if p.Enrolled() != nil {
				e.Note("certificate", p.Digest)
			}
		}
	}
	note("withdrawn", change.Withdrawn)
	note("granted", change.Granted)
	n.audit.Announce(e)
}

func (n *Node) closeAudit() {
	if n.audit != nil {
		n.auditOwn("stop", n.cfg)
		n.audit.Close()
	}
}

// An auditedHome records the questions of other provinces, whose signatures the courier has verified.
type auditedHome struct {
	courier.Home
	log *auditlog.Log
}

func (h auditedHome) Ask(ctx context.Context, q ask.Question) ask.Answer {
	e := auditlog.Entry{Action: "question", Request: q.ID, Who: string(q.From), Role: "province", Office: string(q.Authority)}
	asked := q
	_ = questions.Normalize(&asked) // the home reports the fault
	e.NoteQuestion(&asked)
	later := ask.Answer{ID: q.ID, Outcome: ask.TryLater}
	if auditlog.Changes(&q) && h.log.Begin(e) != nil {
		return later
	}
	a := h.Home.Ask(ctx, q)
	if e.NoteAnswer(&a); !auditlog.Changes(&q) {
		h.log.Add(e)
	} else if h.log.Commit(e) != nil {
		return later
	}
	return a
}

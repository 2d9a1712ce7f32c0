package server

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
)

func auditName(cfg *config.Config) string { return cfg.Province + "/" + cfg.Node }

// Audited is what the audit log needs of the registry.
type Audited interface {
	View() *registry.View
	ClockInDoubt() bool
}

// OpenAudit opens the audit log, if there is a key for it. The registry must be open: its lock
// keeps a second process away from the log.
func (s *Server) OpenAudit(r Audited) error {
	if err := s.Config.CheckAudit(); err != nil || s.Keys.Audit == nil {
		return err
	}

	mark, err := auditHighWaterMark(s.Config)
	if err != nil {
		return err
	}

	a := s.Config.AuditSettings()
	s.Audit, err = auditlog.Open(auditlog.Config{
		Dir:                  a.Dir,
		Name:                 auditName(s.Config),
		CheckpointFile:       a.Checkpoint,
		HighWaterMark:        mark,
		SigningKey:           s.Keys.Audit,
		ReaderKeys:           a.ReaderKeys(),
		Retention:            time.Duration(a.KeepDays) * 24 * time.Hour,
		AnonymousBytesPerDay: int64(a.AnonymousMiB) << 20,
		MinFreeBytes:         uint64(a.MinFreeMiB) << 20,
		Now:                  s.Now,
		ClockInDoubt:         r.ClockInDoubt,
		Logger:               s.Log.With("part", "auditlog"),
		IsSecret: func(kind, value string) bool {
			codes := r.View().CodePatterns()
			return codes.ContainsLiveCode(value) || (kind == "purpose" && codes.IsLiveNumber(value))
		},
		FreeBytes: func() uint64 {
			if usage, err := store.DiskFS.GetDiskUsage(a.Dir); err == nil {
				return usage.AvailBytes
			}

			return math.MaxUint64
		},
	})
	if err != nil {
		return err
	}

	s.Tokens.Observe(s.auditAccess)
	s.auditOwn("start", s.Config)
	return s.Metrics.Register(s.Audit)
}

// auditHighWaterMark returns the key server's high-water mark. It returns the zero Witness if the
// audit key is not in a key server.
func auditHighWaterMark(cfg *config.Config) (mark auditlog.Witness, err error) {
	file, err := os.ReadFile(cfg.Keys.AuditFile)
	if err != nil || !keyclient.IsFile(file) {
		return mark, err
	}

	keyServer := keyclient.New(keyclient.Config{Socket: KeyServerSocket(cfg)})
	defer keyServer.Close()

	key, err := keyServer.Open(file)
	if err != nil {
		return mark, err
	}

	held, err := keyclient.HighWaterMarkOf(key, "audit/"+auditName(cfg))
	return auditlog.Witness{Number: held.Number, Digest: held.Payload}, err
}

// AuditCheck describes the audit log of a node on this machine for auditlog.Verify and
// auditlog.Export. Its witnesses are the checkpoint file and the key server's high-water mark. The
// node may be running. trusted must not come from the node.
func AuditCheck(cfg *config.Config, trusted []*sm2sig.PublicKey) (auditlog.VerifyConfig, error) {
	a := cfg.AuditSettings()
	c := auditlog.VerifyConfig{Dir: a.Dir, LogName: auditName(cfg), Keys: trusted, Now: trust.TimeOf(time.Now())}
	if cfg.Keys.AuditFile == "" {
		return c, errors.New("the node has no audit log, because its directory has no audit-N.pem")
	}

	kept, err := auditlog.ReadCheckpoint(a.Checkpoint)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, fmt.Errorf("reading %s: %w", a.Checkpoint, err)
	}

	mark, err := auditHighWaterMark(cfg)
	c.Witnesses = []auditlog.Witness{kept, mark}
	return c, err
}

func (s *Server) ownEntry(action string) auditlog.Entry {
	return auditlog.Entry{Action: action, Who: s.Config.Node, Role: "node"}
}

// auditOwn records a start, stop or reload of the node. The log reports its own failures.
func (s *Server) auditOwn(action string, cfg *config.Config) {
	if s.Audit != nil {
		e := s.ownEntry(action)
		e.Note("version", release.Version)
		e.Note("configuration", sm3.Sum(cfg.Source.Text).String())
		_ = s.Audit.Commit(e)
	}
}

func (s *Server) auditAccess(change access.Change) {
	e := s.ownEntry("access")
	e.Note("settings", fmt.Sprint(change.Number))
	e.Note("digest", change.Digest.String())
	note := func(kind string, principals []access.Principal) {
		for _, p := range principals {
			e.Note(kind, strings.Join([]string{p.Name, p.Role, p.Requester()}, ","))
			if p.EnrolledCertificate() != nil {
				e.Note("certificate", p.Digest)
			}
		}
	}

	note("withdrawn", change.Withdrawn)
	note("granted", change.Granted)
	s.Audit.CommitAsync(e)
}

func (s *Server) closeAudit() {
	if s.Audit != nil {
		s.auditOwn("stop", s.Config)
		s.Audit.Close()
	}
}

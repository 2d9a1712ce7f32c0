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

func auditLogName(cfg *config.Config) string { return cfg.Province + "/" + cfg.Node }

// AuditRegistry is the part of the registry that the audit log needs.
type AuditRegistry interface {
	View() *registry.View
	ClockInDoubt() bool
}

// OpenAuditLog opens the audit log, if there is a key for it. The registry must be open: its lock
// keeps a second process away from the log.
func (s *Server) OpenAuditLog(r AuditRegistry) error {
	if err := s.Config.CheckAuditSettings(); err != nil {
		return err
	}

	if s.Keys.Audit == nil {
		return nil // the node keeps no audit log
	}

	mark, err := auditHighWaterMark(s.Config)
	if err != nil {
		return err
	}

	settings := s.Config.AuditSettings()
	s.AuditLog, err = auditlog.Open(auditlog.Config{
		Dir:                  settings.Dir,
		LogName:              auditLogName(s.Config),
		CheckpointFile:       settings.Checkpoint,
		HighWaterMark:        mark,
		SigningKey:           s.Keys.Audit,
		ReaderKeys:           settings.ReaderKeys(),
		Retention:            time.Duration(settings.KeepDays) * 24 * time.Hour,
		AnonymousBytesPerDay: int64(settings.AnonymousMiB) << 20,
		MinFreeBytes:         uint64(settings.MinFreeMiB) << 20,
		Now:                  s.Now,
		ClockInDoubt:         r.ClockInDoubt,
		Logger:               s.Log.With("part", "auditlog"),
		IsSecret: func(kind, value string) bool {
			patterns := r.View().CodePatterns()
			return patterns.ContainsLiveCode(value) || (kind == "purpose" && patterns.IsLiveNumber(value))
		},
		FreeBytes: func() uint64 {
			if usage, err := store.DiskFS.GetDiskUsage(settings.Dir); err == nil {
				return usage.AvailBytes
			}

			return math.MaxUint64
		},
	})
	if err != nil {
		return err
	}

	s.Tokens.SetObserver(s.auditAccessChange)
	s.auditLifecycleEvent("start", s.Config)
	return s.Metrics.Register(s.AuditLog)
}

// auditHighWaterMark returns the key server's high-water mark. It returns the zero Witness if the
// audit key is not in a key server.
func auditHighWaterMark(cfg *config.Config) (witness auditlog.Witness, err error) {
	keyFileContent, err := os.ReadFile(cfg.Keys.AuditFile)
	if err != nil {
		return witness, err
	}

	if !keyclient.IsWrappedKey(keyFileContent) {
		return witness, nil
	}

	keyServer := keyclient.New(keyclient.Config{Socket: KeyServerSocket(cfg)})
	defer keyServer.Close()

	key, err := keyServer.OpenKey(keyFileContent)
	if err != nil {
		return witness, err
	}

	mark, err := keyclient.HighWaterMarkOf(key, "audit/"+auditLogName(cfg))
	return auditlog.Witness{LineNumber: mark.Number, Digest: mark.Payload}, err
}

// AuditVerifyConfig describes the audit log of a node on this machine for auditlog.Verify and
// auditlog.Export. Its witnesses are the checkpoint file and the key server's high-water mark. The
// node may be running. trustedKeys must not come from the node.
func AuditVerifyConfig(cfg *config.Config, trustedKeys []*sm2sig.PublicKey) (auditlog.VerifyConfig, error) {
	settings := cfg.AuditSettings()
	verifyCfg := auditlog.VerifyConfig{
		Dir:         settings.Dir,
		LogName:     auditLogName(cfg),
		TrustedKeys: trustedKeys,
		Now:         trust.TimeOf(time.Now()),
	}
	if cfg.Keys.AuditFile == "" {
		return verifyCfg, errors.New("the node has no audit log, because its directory has no audit-N.pem")
	}

	checkpoint, err := auditlog.ReadCheckpoint(settings.Checkpoint)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return verifyCfg, fmt.Errorf("reading %s: %w", settings.Checkpoint, err)
	}

	mark, err := auditHighWaterMark(cfg)
	verifyCfg.Witnesses = []auditlog.Witness{checkpoint, mark}
	return verifyCfg, err
}

func (s *Server) newNodeAuditEntry(action string) auditlog.Entry {
	return auditlog.Entry{Action: action, Who: s.Config.Node, Role: "node"}
}

// auditLifecycleEvent records a start, stop or reload of the node. The log reports its own
// failures.
func (s *Server) auditLifecycleEvent(action string, cfg *config.Config) {
	if s.AuditLog != nil {
		e := s.newNodeAuditEntry(action)
		e.Note("version", release.Version)
		e.Note("configuration", sm3.Sum(cfg.SourceFile.Text).String())
		_ = s.AuditLog.Commit(e)
	}
}

func (s *Server) auditAccessChange(change access.PrincipalsChange) {
	entry := s.newNodeAuditEntry("access")
	entry.Note("settings", fmt.Sprint(change.Number))
	entry.Note("digest", change.Digest.String())
	notePrincipals := func(kind string, principals []access.Principal) {
		for _, p := range principals {
			entry.Note(kind, strings.Join([]string{p.Name, p.Role, p.RequesterCode()}, ","))
			if p.EnrolledCertificate() != nil {
				entry.Note("certificate", p.Digest)
			}
		}
	}

	notePrincipals("withdrawn", change.Withdrawn)
	notePrincipals("granted", change.Granted)
	s.AuditLog.CommitAsync(entry)
}

func (s *Server) closeAuditLog() {
	if s.AuditLog != nil {
		s.auditLifecycleEvent("stop", s.Config)
		s.AuditLog.Close()
	}
}

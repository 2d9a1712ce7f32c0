package route

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
)

// Config holds the dependencies that all routes of a server have in common.
type Config struct {
	Node          string
	Province      trust.Province
	Reader        Reader
	Consistency   Consistency
	HeadKeys      []*sm2sig.PrivateKey // sign receipts; may be nil
	SubjectKeys   registry.SubjectKeys // may be nil
	AddressFilter *access.AddressFilter
	Usage         *Usage // may be nil
	Audit         Audit  // nil disables the audit log
	Clock         func() time.Time
	Fresh         func() bool // decides Shared.Fresh; nil means always
}

// Shared is what the handlers of one server share. They only read its fields.
type Shared struct {
	Node          string
	Province      trust.Province
	Source        Source
	Keys          Keyring
	HeadKeys      []*sm2sig.PrivateKey // may be nil
	AddressFilter *access.AddressFilter
	Usage         *Usage // may be nil
	Audit         Audit  // may be nil

	// The memory of bodies in flight: of requests with a token, of signed lists, and of credentials
	// to verify or look up.
	TokenBodies, ListBodies, VerifyBodies *BodyQuota

	// Stopping is cancelled when the server begins to shut down. A handler that waits must watch it.
	Stopping context.Context

	stop     context.CancelFunc
	draining atomic.Bool
	clock    func() time.Time
	isFresh  func() bool
	fresh    atomic.Pointer[freshness]
}

// A freshness is a result of Config.Fresh. It is reused for freshnessLifetime, because every
// verdict asks.
type freshness struct {
	fresh bool
	at    time.Time
}

const freshnessLifetime = 100 * time.Millisecond

// NewShared returns the Shared of a new server.
func NewShared(cfg Config) *Shared {
	s := &Shared{
		Node:          cfg.Node,
		Province:      cfg.Province,
		Source:        Source{cfg.Reader, cfg.Consistency},
		Keys:          Keyring{cfg.SubjectKeys},
		HeadKeys:      cfg.HeadKeys,
		AddressFilter: cfg.AddressFilter,
		Usage:         cfg.Usage,
		Audit:         cfg.Audit,
		clock:         cfg.Clock,
		isFresh:       cfg.Fresh,
		TokenBodies:   NewBodyQuota(maxTokenBodies, maxTokenBodies/4),
		ListBodies:    NewBodyQuota(maxListBodies, maxListBodies/4),
		VerifyBodies:  QuotaWithinMemory(maxVerifyBodies),
	}
	s.Stopping, s.stop = context.WithCancel(context.Background())
	return s
}

// Now returns the time of the node's clock.
func (s *Shared) Now() trust.Time { return trust.TimeOf(s.clock()) }

// Fresh reports whether this server is ready and receives new data. Verdicts, status lookups, the
// address list and the files for mirrors all state it, so that their readers can prefer another server.
func (s *Shared) Fresh() bool {
	last := s.fresh.Load()
	if last == nil || time.Since(last.at) >= freshnessLifetime {
		last = &freshness{s.isFresh == nil || s.isFresh(), time.Now()}
		s.fresh.Store(last)
	}

	return last.fresh
}

// Drain announces that the server will stop soon. Only the server calls it.
func (s *Shared) Drain() { s.draining.Store(true) }

// Draining reports whether Drain was called.
func (s *Shared) Draining() bool { return s.draining.Load() }

// Stop cancels Stopping. Only the server calls it.
func (s *Shared) Stop() { s.stop() }

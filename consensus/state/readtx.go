package state

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A snapshot is the reference-counted state that read transactions share. The source keeps a
// reference to the newest one.
type snapshot struct {
	applied   *registry.View
	view      *registry.View // derived from applied; see NewSource. Guarded by Source.mu
	published *registry.View // like view
	store     *store.View
	users     atomic.Int64

	// Cache of events about certificates and CRLs. Verdicts look up the same few again and again,
	// and rarely find an event.
	mu           sync.RWMutex
	certificates map[certificate][]statuslog.Entry
}

func newSnapshot(applied *registry.View, v *store.View) *snapshot {
	m := &snapshot{
		applied:      applied,
		view:         applied,
		published:    applied,
		store:        v,
		certificates: map[certificate][]statuslog.Entry{},
	}
	m.users.Store(1)
	return m
}

type certificate struct {
	province  trust.Province
	authority string         // empty: all authorities
	kind      statuslog.Kind // certificate or crl
	subject   trust.Subject
}

// maxCertificates bounds the cache of a snapshot.
const maxCertificates = 4096

func (m *snapshot) release() error {
	if m.users.Add(-1) > 0 {
		return nil
	}

	return m.store.Close()
}

// A ReadTx is a snapshot of the registry. It is safe for concurrent use. Keep it for one request;
// after Close, methods return ErrClosed.
type ReadTx struct {
	View *registry.View

	published *registry.View
	snapshot  *snapshot // nil after the source was closed
	closed    atomic.Bool
}

var _ registry.StatusReader = (*ReadTx)(nil)

// ReadTxOf returns a read transaction without a source, for tests. Close closes v.
func ReadTxOf(view *registry.View, v *store.View) *ReadTx {
	return &ReadTx{View: view, published: view, snapshot: newSnapshot(view, v)}
}

// Published returns the View that other provinces may see. For the own province it has the last head
// whose payload a majority of the voters has confirmed, so a split cluster never contradicts itself.
func (tx *ReadTx) Published() *registry.View {
	if tx.published == nil {
		return tx.View
	}

	return tx.published
}

// Close releases the snapshot. It is idempotent.
func (tx *ReadTx) Close() error {
	if tx.snapshot == nil || tx.closed.Swap(true) {
		return nil
	}

	return tx.snapshot.release()
}

// Log opens a province's status log; see registry.View.Log. Reading it fails once ctx is done.
func (tx *ReadTx) Log(ctx context.Context, p trust.Province, now trust.Time) (registry.Log, error) {
	return tx.View.OpenLog(tx, p, now, budget.New(maxWork, ctx.Done()))
}

// maxWork lets a request read a full history for each event of a batch, several times.
const maxWork = 10 * budget.Second

// Events implements registry.StatusReader. The caller must not modify the entries.
func (tx *ReadTx) Events(
	p trust.Province,
	authority string,
	kind statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	province := tx.View.Provinces[p]
	if province == nil {
		return nil, nil
	}

	v, err := tx.Database()
	if err != nil {
		return nil, err
	}

	if kind == statuslog.KindCertificate || kind == statuslog.KindSeal || kind == statuslog.KindCRL {
		return tx.snapshot.certificateEvents(v, province, authority, kind, s)
	}

	return Events(v, province, authority, kind, s)
}

// Subjects calls f for each subject of a kind in p's log, with its events in log order, until f
// returns an error. f must not retain entries. Subjects ascend, starting at from.
func (tx *ReadTx) Subjects(
	p trust.Province,
	kind statuslog.Kind,
	from trust.Subject,
	f func(s trust.Subject, entries []statuslog.Entry) error,
) error {
	province := tx.View.Provinces[p]
	if province == nil {
		return nil
	}

	return Subjects(tx.Store(), province, kind, from, f)
}

func (m *snapshot) certificateEvents(
	v *store.View,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	c := certificate{province: p.Code, authority: authority, kind: kind, subject: subject}
	m.mu.RLock()
	entries, known := m.certificates[c]
	m.mu.RUnlock()
	if known {
		return entries, nil
	}

	entries, err := Events(v, p, authority, kind, subject)
	if err != nil {
		return nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.certificates) < maxCertificates {
		m.certificates[c] = entries
	}

	return entries, nil
}

// Database returns the read transaction's view of the database.
func (tx *ReadTx) Database() (*store.View, error) {
	if tx.snapshot == nil || tx.closed.Load() {
		return nil, ErrClosed
	}

	return tx.snapshot.store, nil
}

// Store is Database for callers that only load and scan. After Close, each read fails with ErrClosed.
func (tx *ReadTx) Store() store.Reader {
	if v, err := tx.Database(); err == nil {
		return v
	}

	return closedStore{}
}

type closedStore struct{}

func (closedStore) Load([]byte) ([]byte, error)                             { return nil, ErrClosed }
func (closedStore) Peek([]byte, func([]byte) error) error                   { return ErrClosed }
func (closedStore) Scan(_, _ []byte, _ func(key, value []byte) error) error { return ErrClosed }

// Evidence returns all stored proofs of equivocation: the first one per province and epoch, and the
// forks of the national list.
func (tx *ReadTx) Evidence() (*evidence.File, error) {
	f := &evidence.File{Version: evidence.FormatVersion, Proofs: []evidence.Proof{}}
	v, err := tx.Database()
	if err != nil {
		return nil, err
	}

	for _, fork := range tx.View.Forks {
		proof, err := forkProof(v, fork)
		if err != nil {
			return nil, err
		}

		f.Proofs = append(f.Proofs, proof)
	}

	for _, code := range tx.View.ProvinceCodes() {
		proofs, err := proofsOf(v, code)
		if err != nil {
			return nil, err
		}

		for _, e := range proofs {
			f.Proofs = append(f.Proofs, e.Proof())
		}
	}

	return f, nil
}

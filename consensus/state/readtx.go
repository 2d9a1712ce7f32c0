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
	appliedView   *registry.View
	localView     *registry.View // derived from appliedView; see NewSource. Guarded by ViewSource.mu
	publishedView *registry.View // like localView
	storeView     *store.View
	refCount      atomic.Int64

	// Cache of events about certificates and CRLs. Verdicts look up the same few again and again,
	// and rarely find an event.
	mu               sync.RWMutex
	certificateCache map[certificateCacheKey][]statuslog.Entry
}

func newSnapshot(appliedView *registry.View, v *store.View) *snapshot {
	s := &snapshot{
		appliedView:      appliedView,
		localView:        appliedView,
		publishedView:    appliedView,
		storeView:        v,
		certificateCache: map[certificateCacheKey][]statuslog.Entry{},
	}
	s.refCount.Store(1)
	return s
}

type certificateCacheKey struct {
	province  trust.Province
	authority string         // empty selects all authorities
	kind      statuslog.Kind // certificate or crl
	subject   trust.Subject
}

// maxCachedCertificates bounds the cache of a snapshot.
const maxCachedCertificates = 4096

func (s *snapshot) release() error {
	if s.refCount.Add(-1) > 0 {
		return nil
	}

	return s.storeView.Close()
}

// A ReadTx is a snapshot of the registry. It is safe for concurrent use. Keep it for one request;
// after Close, methods return ErrClosed.
type ReadTx struct {
	View *registry.View

	publishedView *registry.View
	snapshot      *snapshot // nil after the source was closed
	closed        atomic.Bool
}

var _ registry.StatusReader = (*ReadTx)(nil)

// NewReadTx returns a read transaction without a source, for tests. Close closes v.
func NewReadTx(view *registry.View, v *store.View) *ReadTx {
	return &ReadTx{View: view, publishedView: view, snapshot: newSnapshot(view, v)}
}

// PublishedView returns the View that other provinces may see. For the local province it has the
// last head whose payload a majority of the voters has confirmed, so a split cluster never
// contradicts itself.
func (tx *ReadTx) PublishedView() *registry.View {
	if tx.publishedView == nil {
		return tx.View
	}

	return tx.publishedView
}

// Close releases the snapshot. It is idempotent.
func (tx *ReadTx) Close() error {
	if tx.snapshot == nil || tx.closed.Swap(true) {
		return nil
	}

	return tx.snapshot.release()
}

// Log opens a province's status log; see registry.View.OpenLog. Reading it fails once ctx is done.
func (tx *ReadTx) Log(ctx context.Context, province trust.Province, now trust.Time) (registry.Log, error) {
	return tx.View.OpenLog(tx, province, now, budget.New(logReadBudget, ctx.Done()))
}

// logReadBudget lets a request read a full history for each event of a batch, several times.
const logReadBudget = 10 * budget.Second

// Events implements registry.StatusReader. The caller must not modify the entries.
func (tx *ReadTx) Events(
	code trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	province := tx.View.Provinces[code]
	if province == nil {
		return nil, nil
	}

	v, err := tx.StoreView()
	if err != nil {
		return nil, err
	}

	if kind == statuslog.KindCertificate || kind == statuslog.KindSeal || kind == statuslog.KindCRL {
		return tx.snapshot.certificateEvents(v, province, authority, kind, subject)
	}

	return Events(v, province, authority, kind, subject)
}

// Uncached returns a reader for scans of many certificates. It bypasses the cache of certificate events,
// from which a scan would evict the entries that verdicts need.
func (tx *ReadTx) Uncached() registry.StatusReader { return uncachedReader{tx} }

type uncachedReader struct{ tx *ReadTx }

func (r uncachedReader) Events(
	code trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	province := r.tx.View.Provinces[code]
	if province == nil {
		return nil, nil
	}

	v, err := r.tx.StoreView()
	if err != nil {
		return nil, err
	}

	return Events(v, province, authority, kind, subject)
}

// EachSubject calls f for each subject of the given kind in a province's log, with its events in
// log order, until f returns an error. f must not retain entries. The subjects are visited in
// ascending order, beginning with start.
func (tx *ReadTx) EachSubject(
	code trust.Province,
	kind statuslog.Kind,
	start trust.Subject,
	f func(s trust.Subject, entries []statuslog.Entry) error,
) error {
	province := tx.View.Provinces[code]
	if province == nil {
		return nil
	}

	return EachSubject(tx.StoreReader(), province, kind, start, f)
}

func (s *snapshot) certificateEvents(
	v *store.View,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	key := certificateCacheKey{province: p.Code, authority: authority, kind: kind, subject: subject}
	s.mu.RLock()
	entries, ok := s.certificateCache[key]
	s.mu.RUnlock()
	if ok {
		return entries, nil
	}

	entries, err := Events(v, p, authority, kind, subject)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.certificateCache) < maxCachedCertificates {
		s.certificateCache[key] = entries
	}

	return entries, nil
}

// StoreView returns the read transaction's view of the database.
func (tx *ReadTx) StoreView() (*store.View, error) {
	if tx.snapshot == nil || tx.closed.Load() {
		return nil, ErrClosed
	}

	return tx.snapshot.storeView, nil
}

// StoreReader is StoreView for callers that only load and scan. After Close, each read fails with
// ErrClosed.
func (tx *ReadTx) StoreReader() store.Reader {
	v, err := tx.StoreView()
	if err != nil {
		return closedStore{}
	}

	return v
}

type closedStore struct{}

func (closedStore) Load([]byte) ([]byte, error)                             { return nil, ErrClosed }
func (closedStore) WithValue([]byte, func([]byte) error) error              { return ErrClosed }
func (closedStore) Scan(_, _ []byte, _ func(key, value []byte) error) error { return ErrClosed }

// Evidence returns all stored proofs of equivocation: the first one per province and epoch, and the
// forks of the national list.
func (tx *ReadTx) Evidence() (*evidence.File, error) {
	file := &evidence.File{Version: evidence.FormatVersion, Proofs: []evidence.Proof{}}
	v, err := tx.StoreView()
	if err != nil {
		return nil, err
	}

	for _, fork := range tx.View.Forks {
		proof, err := loadForkProof(v, fork)
		if err != nil {
			return nil, err
		}

		file.Proofs = append(file.Proofs, proof)
	}

	for _, code := range tx.View.ProvinceCodes() {
		proofs, err := loadProofs(v, code)
		if err != nil {
			return nil, err
		}

		for _, e := range proofs {
			file.Proofs = append(file.Proofs, e.Proof())
		}
	}

	return file, nil
}

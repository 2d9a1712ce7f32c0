// Package reading hands out what a node has applied, one moment at a time: a View, and the events, lists and leaves that belong to it.
//
// A Reading never changes, however much is applied meanwhile. It holds old files on disk until it is closed.
package reading

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A moment is what readings of the same time share. The source holds it while it is the newest.
type moment struct {
	applied   *registry.View
	view      *registry.View // what applied is shown as; see New. Replaced under Source.mu
	published *registry.View // like view
	store     *store.View
	users     atomic.Int64

	// What the log says about certificates and CRLs, as it was looked up. Each verdict asks about those of its anchor's path,
	// which are few and the same again and again, and for which there is hardly ever an event.
	mu           sync.RWMutex
	certificates map[certificate][]statuslog.Entry

	lists *statusLists // of all readings
}

func newMoment(applied *registry.View, v *store.View, lists *statusLists) *moment {
	m := &moment{applied: applied, view: applied, published: applied, store: v, certificates: map[certificate][]statuslog.Entry{}, lists: lists}
	m.users.Store(1)
	return m
}

type certificate struct {
	province  trust.Province
	authority string         // that speaks; empty: all
	kind      statuslog.Kind // certificate, or crl for the lists of the CA of that name
	subject   trust.Subject
}

// maxCertificates bounds how many certificates a reading remembers.
const maxCertificates = 4096

func (m *moment) release() error {
	if m.users.Add(-1) > 0 {
		return nil
	}
	return m.store.Close()
}

// A Reading is one moment of the registry: the View, and what belongs to it. It may be used by many
// goroutines until it is closed; keep it for a request, not longer. Methods return state.ErrClosed after that.
type Reading struct {
	View *registry.View

	published *registry.View
	moment    *moment // nil after the source was closed
	closed    atomic.Bool
}

var _ registry.StatusReader = (*Reading)(nil)

// Of returns a reading of its own, for tests. Close closes v.
func Of(view *registry.View, v *store.View) *Reading {
	return &Reading{View: view, published: view, moment: newMoment(view, v, new(statusLists))}
}

// Published returns the View as other provinces may see it: of an own or hosted province with the last head whose payload a
// majority of the voters has made, too. So a cluster whose nodes disagree never contradicts itself.
func (d *Reading) Published() *registry.View {
	if d.published == nil {
		return d.View
	}
	return d.published
}

// Close lets go of the moment. A second call does nothing.
func (d *Reading) Close() error {
	if d.moment == nil || d.closed.Swap(true) {
		return nil
	}
	return d.moment.release()
}

// Events is registry.StatusReader.Events. The entries may be shared: the caller must not change them.
func (d *Reading) Events(p trust.Province, authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error) {
	province := d.View.Provinces[p]
	if province == nil {
		return nil, nil
	}
	v, err := d.Database()
	if err != nil {
		return nil, err
	}
	if kind == statuslog.KindCertificate || kind == statuslog.KindCRL {
		return d.moment.certificateEvents(v, province, authority, kind, s)
	}
	return state.Events(v, province, authority, kind, s)
}

// Subjects calls f with each subject of a kind that an own or foreign log speaks of, and the events about it in log order,
// until f returns an error. The entries are f's until it returns.
func (d *Reading) Subjects(p trust.Province, kind statuslog.Kind, f func(s trust.Subject, entries []statuslog.Entry) error) error {
	province := d.View.Provinces[p]
	if province == nil {
		return nil
	}
	return state.Subjects(d.Store(), province, kind, f)
}

func (m *moment) certificateEvents(v *store.View, p *registry.Province, authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	c := certificate{province: p.Code, authority: authority, kind: kind, subject: subject}
	m.mu.RLock()
	entries, known := m.certificates[c]
	m.mu.RUnlock()
	if known {
		return entries, nil
	}
	entries, err := state.Events(v, p, authority, kind, subject)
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

// Database returns the view of the database that the reading belongs to.
func (d *Reading) Database() (*store.View, error) {
	if d.moment == nil || d.closed.Load() {
		return nil, state.ErrClosed
	}
	return d.moment.store, nil
}

// Store is Database for callers that only load and scan. After Close, each read fails with state.ErrClosed.
func (d *Reading) Store() store.Reader {
	if v, err := d.Database(); err == nil {
		return v
	}
	return closedStore{}
}

type closedStore struct{}

func (closedStore) Load([]byte) ([]byte, error)                             { return nil, state.ErrClosed }
func (closedStore) Scan(_, _ []byte, _ func(key, value []byte) error) error { return state.ErrClosed }

// Evidence returns every proof of equivocation that is held: of each province the first of each session, and a second
// national list with the number in force.
func (d *Reading) Evidence() (*evidence.File, error) {
	f := &evidence.File{Version: evidence.FormatVersion, Proofs: []evidence.Proof{}}
	v, err := d.Database()
	if err != nil {
		return nil, err
	}
	if d.View.National != nil {
		rival, err := state.Rival(v)
		if err != nil {
			return nil, fmt.Errorf("reading the contesting national list: %w", err)
		}
		if rival != nil {
			f.Proofs = append(f.Proofs, evidence.Proof{Kind: evidence.NationalLists, A: d.View.National.Raw, B: rival})
		}
	}
	for _, code := range d.View.Codes() {
		proofs, err := state.Proofs(v, code)
		if err != nil {
			return nil, err
		}
		for _, e := range proofs {
			f.Proofs = append(f.Proofs, e.Proof())
		}
	}
	return f, nil
}

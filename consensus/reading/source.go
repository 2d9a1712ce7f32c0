package reading

import (
	"context"
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// A Source hands out readings of one node. Its methods may be called by many goroutines.
type Source struct {
	own  trust.Province
	show func(applied *registry.View) (own, published *registry.View)

	mu      sync.Mutex
	newest  *moment       // nil: there is none yet, or any more
	changed chan struct{} // closed and replaced with each change
	why     error         // of ended

	ended chan struct{} // closed when nothing new will come
	lists statusLists
}

// New returns a source without a reading, and what fills it. show makes two views of what was applied: the one that this node judges by, and the one
// that other provinces get. It must be quick, and must not use the source.
func New(own trust.Province, show func(applied *registry.View) (own, published *registry.View)) (*Source, *Writer) {
	s := &Source{own: own, show: show, changed: make(chan struct{}), ended: make(chan struct{})}
	return s, &Writer{s}
}

// Reading returns the newest moment that this node has applied. It costs no look at the disk. After Close
// the View is empty and everything else returns state.ErrClosed.
func (s *Source) Reading() *Reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil {
		return &Reading{View: registry.New(registry.View{Own: s.own})}
	}
	s.newest.users.Add(1)
	return &Reading{View: s.newest.view, published: s.newest.published, moment: s.newest}
}

// Changed returns a channel that is closed when a newer Reading can be had, or when leadership changes. Take the
// channel first and the Reading afterwards: nothing is then missed.
func (s *Source) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// WaitApplied waits until this node has applied the entry at index, as a receipt names it: who wrote then reads what
// was written. state.ErrBusy: not before ctx ended.
func (s *Source) WaitApplied(ctx context.Context, index uint64) error {
	err := s.Wait(ctx, func(v *registry.View) bool { return v.Applied >= index })
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: this node has not applied entry %d yet", state.ErrBusy, index)
	}
	return err
}

// Wait waits until done returns true for the newest view. It returns the error of ctx when that ends first, and that of Writer.End.
func (s *Source) Wait(ctx context.Context, done func(*registry.View) bool) error {
	for {
		changed := s.Changed()
		d := s.Reading()
		d.Close()
		if done(d.View) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ended:
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.why
		}
	}
}

// NationalChain returns the national lists from a sequence on, as carried, as many as fit into maxBytes but at least
// one where there is one.
func (s *Source) NationalChain(from uint64, maxBytes int) ([][]byte, error) {
	d := s.Reading()
	defer d.Close()
	return state.NationalChain(d.Store(), from, maxBytes)
}

// ListRaw returns a trust list as carried, also one that is no longer in force, or nil where it is not held.
func (s *Source) ListRaw(p trust.Province, digest trust.Digest) ([]byte, error) {
	d := s.Reading()
	defer d.Close()
	return state.ListRaw(d.Store(), p, digest)
}

// Leaves returns the leaves at [from, to) of a province's log as far as it is adopted, as many as fit into maxBytes
// but at least one where there is one. Another generation than the one held gives none.
func (s *Source) Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error) {
	d := s.Reading()
	defer d.Close()
	v, err := d.Database()
	if err != nil {
		return nil, err
	}
	province := d.View.Provinces[p]
	if province == nil || province.Log.Generation != generation {
		return nil, nil
	}
	return state.Leaves(v, p, generation, from, min(to, province.Log.Size), maxBytes)
}

// Subtree returns the leaves of p's log from index·2^level on, of that level or of a lower one where they would have
// more than maxBytes, with their path in the tree of the first size leaves. Nil where they are not held: another
// generation, or a size beyond the log as far as it is adopted.
func (s *Source) Subtree(p trust.Province, generation, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error) {
	d := s.Reading()
	defer d.Close()
	v, err := d.Database()
	if err != nil {
		return nil, err
	}
	province := d.View.Provinces[p]
	if province == nil || province.Log.Generation != generation || province.Log.Size < size {
		return nil, nil
	}
	return state.Subtree(v, p, generation, size, level, index, maxBytes)
}

// Compaction returns the statement that started a generation of a province's log, as carried, or nil where it is not
// held. All statements ever followed are held.
func (s *Source) Compaction(p trust.Province, generation uint64) ([]byte, error) {
	d := s.Reading()
	defer d.Close()
	return d.Store().Load(store.CompactionKey(p, generation))
}

// StatusListRaw returns the copy of a province's status list that is held, as its issuer signed it, and its SM3; nil: none is.
func (s *Source) StatusListRaw(p trust.Province, address string) (raw []byte, digest trust.Digest, err error) {
	d := s.Reading()
	defer d.Close()
	held, err := state.StatusListAt(d.Store(), p, address)
	return held.Raw, held.Digest, err
}

// StatusList returns what Reading.StatusList does of the newest reading, and the SM3 of the copy that is held, whether it counts or not.
func (s *Source) StatusList(p trust.Province, address string) (*tokenstatus.List, trust.Digest, error) {
	d := s.Reading()
	defer d.Close()
	return d.statusList(p, address)
}

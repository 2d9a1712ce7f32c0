package ownlists

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A logCursor marks the part of the log that the pages reflect.
type logCursor struct {
	generation uint64
	uncounted  registry.Uncounted
	cut        uint64   // registry.Province.Cut
	silent     []string // registry.Log.Silent
	size       uint64
	last       trust.Digest // digest of leaf size-1; detects a replaced log
}

// followBytes is how much of the log is read at a time.
const followBytes = 1 << 20

// follow applies new leaves of d to all pages. If leaves may have been removed, or have started or stopped counting, it drops the pages
// instead, and also if an authority's silence has begun or ended. They are rebuilt on demand.
func (l *Lists) follow(d source, own *registry.Province) error {
	next := logCursor{generation: own.Log.Generation, uncounted: own.NotCounting, cut: own.Cut, silent: d.log.Silent(), size: own.Log.Size}
	same := slices.Equal(next.uncounted, l.log.uncounted) && next.cut == l.log.cut && next.generation == l.log.generation && next.size >= l.log.size && len(l.pages) > 0
	if same = same && slices.Equal(next.silent, l.log.silent); same {
		last, err := l.leafBefore(own, l.log.size)
		if err != nil {
			return err
		}
		same = last == l.log.last
	}
	if !same {
		var err error
		if next.last, err = l.leafBefore(own, next.size); err != nil {
			return err
		}
		l.forget()
		l.log = next
	}
	for l.log.size < next.size {
		leaves, err := l.cfg.Source.Leaves(own.Code, next.generation, l.log.size, next.size, followBytes)
		if err == nil && len(leaves) == 0 {
			err = errCompacted
		}
		if err != nil {
			return err
		}
		for _, raw := range leaves {
			if err := l.applyLeaf(d, raw); err != nil {
				return err
			}
			l.log.size, l.log.last = l.log.size+1, sm3.Sum(raw)
		}
	}
	return l.refreshPending(d)
}

var errCompacted = fmt.Errorf("%w: the log was compacted meanwhile", consensus.ErrBusy)

// leafBefore returns the digest of leaf size-1, or zero if size is 0.
func (l *Lists) leafBefore(own *registry.Province, size uint64) (trust.Digest, error) {
	if size == 0 {
		return trust.Digest{}, nil
	}
	leaves, err := l.cfg.Source.Leaves(own.Code, own.Log.Generation, size-1, size, 0)
	if err == nil && len(leaves) == 0 {
		err = errCompacted
	}
	if err != nil {
		return trust.Digest{}, err
	}
	return sm3.Sum(leaves[0]), nil
}

func (l *Lists) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.pages)
	clear(l.later)
}

// applyLeaf refreshes the credentials in a leaf, whether or not the leaf counts.
func (l *Lists) applyLeaf(d source, raw []byte) error {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return err
	}
	s, err := statuslog.ReadBatch(leaf.Signed)
	if err != nil {
		return err
	}
	for i := range s.Events {
		if s.Events[i].Kind != statuslog.KindCredential {
			continue
		}
		of := consensus.Placed{Authority: s.Authority, Subject: s.Events[i].Subject}
		p, err := d.PlaceOf(of.Authority, of.Subject)
		if err == nil && p != nil {
			err = l.refresh(d, slot{p.List, p.Index}, of)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refreshPending refreshes the statuses that had events with a future effective time.
func (l *Lists) refreshPending(d source) error {
	for at, of := range l.later {
		if err := l.refresh(d, at, of); err != nil {
			return err
		}
	}
	return nil
}

// refresh updates one slot if its list is cached.
func (l *Lists) refresh(d source, at slot, of consensus.Placed) error {
	p := l.pages[at.list]
	if p == nil {
		return nil
	}
	return l.setStatus(d, p, at, of)
}

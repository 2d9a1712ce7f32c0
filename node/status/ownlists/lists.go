package ownlists

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// A list is cached for minCacheTime plus one second per slotsPerSecond assigned slots. A full list takes about 50 ms to compress and
// sign, so it uses a few thousandths of a core at most.
const (
	minCacheTime   = 5 * time.Second
	slotsPerSecond = 20_000
)

// A Source reads the registry.
type Source interface {
	View() *registry.View
	Reading() *consensus.Reading
	Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error)
}

// Config configures Lists.
type Config struct {
	Own    trust.Province
	Source Source
	Signer *tokenstatus.Signer // nil if this node has no key for lists
	Clock  func() time.Time
}

// Lists builds the status lists of a province. It is safe for concurrent use.
type Lists struct {
	cfg  Config
	turn chan struct{} // a cancellable lock for log, later and the content of pages

	log   logCursor
	later map[slot]consensus.Placed // statuses with events that take effect in the future

	mu    sync.Mutex
	pages map[uint64]*page // requested lists by number; writers also hold turn
}

func (l *Lists) now() trust.Time { return trust.TimeOf(l.cfg.Clock()) }

// A slot is the location of one status.
type slot struct {
	list  uint64
	index uint32
}

// An Issued is a list that is ready to serve. It is read-only.
type Issued struct {
	JWT, CWT func() ([]byte, error) // signed by the first call that succeeds
	Digest   trust.Digest           // covers the content and the issue time of both forms
	MaxAge   time.Duration          // how long caches may serve it

	issued trust.Time
	until  time.Time // when to check the log again
}

// New returns Lists with an empty cache.
func New(cfg Config) *Lists {
	return &Lists{cfg: cfg, turn: make(chan struct{}, 1), later: map[slot]consensus.Placed{}, pages: map[uint64]*page{}}
}

// List returns the list with the given number, or nil if there is none. It reflects an applied status change within 30 seconds. It
// returns a NotReady refusal if this node cannot sign or its log may be incomplete.
func (l *Lists) List(ctx context.Context, number uint64) (*Issued, error) {
	if i := l.fresh(number); i != nil {
		return i, nil
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: other lists are being built: %v", consensus.ErrBusy, ctx.Err())
	}
	if i := l.fresh(number); i != nil { // built during the wait
		return i, nil
	}
	d := source{Reading: l.cfg.Source.Reading()}
	defer d.Close()
	var err error
	if d.log, err = l.open(d.View, d.Reading); err != nil {
		return nil, err
	}
	own := d.log.Province
	held, err := d.PublicList(number)
	if err != nil || held == nil {
		return nil, err
	}
	if err := l.follow(d, own); err != nil {
		return nil, fmt.Errorf("reading the status log for list %016x: %w", number, err)
	}
	p, err := l.page(d, number, held)
	if err != nil {
		return nil, fmt.Errorf("building status list %016x: %w", number, err)
	}
	return l.issue(d.View, own, p), nil
}

// A source is one reading and the own log in it.
type source struct {
	*consensus.Reading
	log registry.Log
}

// fresh returns the cached list, or nil if it is missing, due for a check, or no longer vouched for.
func (l *Lists) fresh(number uint64) *Issued {
	if _, err := l.open(l.cfg.Source.View(), nil); err != nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.pages[number]; p != nil && p.issued != nil && l.cfg.Clock().Before(p.issued.until) {
		return p.issued
	}
	return nil
}

// open returns the own log. It fails if there is no signer, or if the log cannot vouch for a credential without events. A stale log
// still serves, because a list is dated by it.
func (l *Lists) open(v *registry.View, store registry.StatusReader) (log registry.Log, err error) {
	if l.cfg.Signer == nil {
		return log, trust.Refuse(trust.NotReady, "this node has no key that signs status lists: name keys.statusLists or keys.operator")
	}
	// No budget: the pages serve all requests, and the places of a list bound their work.
	if log, err = v.Log(store, l.cfg.Own, l.now(), nil); err != nil {
		return log, err
	}
	if status := log.Province.Entry.Status; status != national.Admitted {
		return log, trust.Refuse(trust.NotReady, "%s is %s, so its log cannot vouch for a credential", l.cfg.Own, status)
	}
	return log, nil
}

// issue returns a list for a page, reusing the last one if it is unchanged and recent. The issue time is the newest committed time, so
// a partitioned node cannot make old statuses look new.
func (l *Lists) issue(v *registry.View, own *registry.Province, p *page) *Issued {
	clocks := own.Entry.ClocksOf(v.National.Policy)
	ttl := time.Duration(clocks.MaxHeadAge) * time.Second
	until := l.cfg.Clock().Add(minCacheTime + time.Duration(p.given)*time.Second/slotsPerSecond)
	if last := p.issued; last != nil && !p.changed && v.Newest < last.issued.Add(ttl/2) {
		again := *last
		again.until = until
		return l.put(p, &again)
	}
	p.list.Issued, p.list.TTL = v.Newest, ttl
	p.list.Expires = v.Newest.Add(ttl + time.Duration(clocks.Grace)*time.Second)
	now := p.list // a copy, because the page keeps changing
	now.Packed = bytes.Clone(p.list.Packed)
	p.changed = false
	return l.put(p, &Issued{
		JWT:    signOnce(func() ([]byte, error) { return now.JWT(*l.cfg.Signer) }),
		CWT:    signOnce(func() ([]byte, error) { return now.CWT(*l.cfg.Signer) }),
		Digest: sm3.Sum([]byte(now.Address), []byte(now.Issued.String()), now.Packed), MaxAge: ttl / 5, issued: v.Newest, until: until,
	})
}

func (l *Lists) put(p *page, i *Issued) *Issued {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.issued = i
	return i
}

// signOnce is like sync.OnceValues, but forgets a failure, because a key holder may come back.
func signOnce(sign func() ([]byte, error)) func() ([]byte, error) {
	var current atomic.Pointer[func() ([]byte, error)]
	current.Store(new(sync.OnceValues(sign)))
	return func() ([]byte, error) {
		attempt := current.Load()
		signed, err := (*attempt)()
		if err != nil {
			current.CompareAndSwap(attempt, new(sync.OnceValues(sign)))
		}
		return signed, err
	}
}

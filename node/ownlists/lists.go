package ownlists

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// A list is served for madeEvery, and a second longer for each perSecond places in it, before the log is looked at again: a question more costs
// nothing meanwhile, and a full list, which takes some 50 ms to pack and sign, not more than a few thousandths of a core.
const (
	madeEvery = 5 * time.Second
	perSecond = 20_000
)

// A Source is the registry as this package reads it.
type Source interface {
	Reading() *consensus.Reading
	Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error)
}

// Config is what Lists are made of.
type Config struct {
	Own    trust.Province
	Source Source
	Signer *tokenstatus.Signer // nil: this node has no key for lists
	Clock  func() time.Time
}

// Lists makes the lists of a province. It is used by many goroutines.
type Lists struct {
	cfg  Config
	turn chan struct{} // holds one while somebody reads the log: log, later and what is in pages are theirs

	log   followed
	later map[place]consensus.Placed // statuses that change by themselves, as time goes on

	mu    sync.Mutex
	pages map[uint64]*page // by number; those that somebody has asked for. Who changes it holds turn as well
}

func (l *Lists) now() trust.Time { return trust.TimeOf(l.cfg.Clock()) }

// A place is one status in one list.
type place struct {
	list  uint64
	index uint32
}

// An Issued is a list as it is handed out. It is read only.
type Issued struct {
	JWT, CWT func() ([]byte, error) // signed by the first call
	Digest   trust.Digest           // of what both say, and when
	MaxAge   time.Duration          // how long caches may hand it on

	issued trust.Time
	until  time.Time // then the log is looked at again
}

// New returns Lists that have read nothing yet.
func New(cfg Config) *Lists {
	return &Lists{cfg: cfg, turn: make(chan struct{}, 1), later: map[place]consensus.Placed{}, pages: map[uint64]*page{}}
}

// List returns the list with a number, or nil where the province has none. A change of status that this node has applied is in it after
// half a minute at most. Refused as NotReady is what this node cannot vouch for.
func (l *Lists) List(ctx context.Context, number uint64) (*Issued, error) {
	if i := l.fresh(number); i != nil {
		return i, nil
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: other lists are being made: %v", consensus.ErrBusy, ctx.Err())
	}
	if i := l.fresh(number); i != nil { // made while this one waited
		return i, nil
	}
	d := l.cfg.Source.Reading()
	defer d.Close()
	own, err := l.usable(d.View)
	if err != nil {
		return nil, err
	}
	held, err := d.PublicList(number)
	if err != nil || held == nil {
		return nil, err
	}
	if err := l.follow(d, own); err != nil {
		return nil, fmt.Errorf("reading the status log for list %016x: %w", number, err)
	}
	p, err := l.page(d, number, held)
	if err != nil {
		return nil, fmt.Errorf("making status list %016x: %w", number, err)
	}
	return l.issue(d.View, own, p), nil
}

// fresh returns a list that was looked at a moment ago.
func (l *Lists) fresh(number uint64) *Issued {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.pages[number]; p != nil && p.issued != nil && l.cfg.Clock().Before(p.issued.until) {
		return p.issued
	}
	return nil
}

// usable refuses to speak for a province whose log may lack revocations.
func (l *Lists) usable(v *registry.View) (*registry.Province, error) {
	own := v.Provinces[l.cfg.Own]
	switch {
	case l.cfg.Signer == nil:
		return nil, trust.Refuse(trust.NotReady, "this node has no key that signs status lists: name keys.statusLists or keys.operator")
	case v.National == nil || own == nil || own.Entry == nil || own.List == nil:
		return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", l.cfg.Own)
	case v.Recovering != nil:
		return nil, trust.Refuse(trust.NotReady, "the cluster is unsettled: %s", v.Recovering.Why)
	case v.Split != "":
		return nil, trust.Refuse(trust.NotReady, "the nodes of the cluster disagree: %s", v.Split)
	case own.Diverged:
		return nil, trust.Refuse(trust.NotReady, "the national list names another status log than the one held")
	}
	return own, nil
}

// issue signs a page, unless the last list says the same and is young. It is dated by what the cluster agreed on last, so a node that is cut off does
// not make old statuses look new.
func (l *Lists) issue(v *registry.View, own *registry.Province, p *page) *Issued {
	clocks := own.Entry.ClocksOf(v.National.Policy)
	ttl := time.Duration(clocks.MaxHeadAge) * time.Second
	until := l.cfg.Clock().Add(madeEvery + time.Duration(p.given)*time.Second/perSecond)
	if last := p.issued; last != nil && !p.changed && v.Newest < last.issued.Add(ttl/2) {
		again := *last
		again.until = until
		return l.put(p, &again)
	}
	p.list.Issued, p.list.TTL = v.Newest, ttl
	p.list.Expires = v.Newest.Add(ttl + time.Duration(clocks.Grace)*time.Second)
	now := p.list // the page goes on changing
	now.Packed = bytes.Clone(p.list.Packed)
	p.changed = false
	return l.put(p, &Issued{
		JWT:    sync.OnceValues(func() ([]byte, error) { return now.JWT(*l.cfg.Signer) }),
		CWT:    sync.OnceValues(func() ([]byte, error) { return now.CWT(*l.cfg.Signer) }),
		Digest: sm3.Sum([]byte(now.Address), []byte(now.Issued.String()), now.Packed), MaxAge: ttl / 5, issued: v.Newest, until: until,
	})
}

func (l *Lists) put(p *page, i *Issued) *Issued {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.issued = i
	return i
}

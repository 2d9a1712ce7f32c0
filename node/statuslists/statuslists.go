// Package statuslists fetches the status lists that trust lists name, ahead of any question, so that a verdict looks up what its cluster holds.
//
// Lists of the own province, and of those that it hosts, come from the address that the trust list names; lists of other provinces from their
// nodes. Only the leader fetches, and only what a trust list names: on a schedule that no question changes, so nobody learns which
// credentials are checked. The registry checks each copy and keeps the newest. docs/decisions/0020-status-lists.md has the reasons.
package statuslists

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

const (
	// pace is how often the keeper looks for what is due.
	pace = 5 * time.Second
	// missing is how soon a list is asked for again of which there is no copy.
	missing = 15 * time.Second
	// soonest and latest bound how long after a list was fetched it is fetched again, whatever its ttl.
	soonest, latest = time.Minute, time.Hour
	// atOnce bounds how many lists are fetched at a time.
	atOnce = 4
)

// Registry is what the cluster holds, and takes.
type Registry interface {
	View() *registry.View
	Leading() bool
	// StatusList returns the copy that counts, or nil, and the SM3 of the copy that is held.
	StatusList(p trust.Province, address string) (*tokenstatus.List, trust.Digest, error)
	AdoptStatusList(ctx context.Context, p trust.Province, address string, raw []byte) error
	DropStatusLists(ctx context.Context) error
}

// A Source fetches a status list of another province from its nodes; nil: they have nothing but the copy with that SM3.
type Source interface {
	StatusList(ctx context.Context, p trust.Province, address string, held trust.Digest) ([]byte, error)
}

// Config is what a Keeper is made of.
type Config struct {
	Registry Registry
	Allow    []netip.Prefix // where lists may be fetched although it is no public address
	Roots    *x509.CertPool // that vouch for the servers; nil: those of the system
	Logger   *slog.Logger
}

// A Keeper fetches status lists while its node leads, and says on every node which are missing or run out.
type Keeper struct {
	cfg      Config
	client   *http.Client
	adopting chan struct{} // limits concurrent adoptions, which decompress and verify
	fetched  atomic.Bool   // a fetch has finished since the deadlines were updated

	list map[trust.Province]trust.Digest // under which what no list names was dropped last; owned by Run

	mu    sync.Mutex
	worst []expiry.Deadline
	busy  map[origin]bool
	next  map[place]time.Time // when a list is due
	fault map[place]string    // why the last fetch gave nothing
}

type place struct {
	province trust.Province
	address  string
}

// New returns a keeper.
func New(cfg Config) *Keeper {
	return &Keeper{
		cfg: cfg, client: newClient(cfg.Allow, cfg.Roots), adopting: make(chan struct{}, atOnce),
		busy: map[origin]bool{}, next: map[place]time.Time{}, fault: map[place]string{},
	}
}

// Run fetches what is due until ctx ends.
func (k *Keeper) Run(ctx context.Context, from Source) error {
	tick := time.NewTicker(pace)
	defer tick.Stop()
	var fetchers sync.WaitGroup
	defer fetchers.Wait()
	var updated time.Time
	for {
		if view := k.cfg.Registry.View(); k.cfg.Registry.Leading() {
			k.drop(ctx, view)
			for o, lists := range k.claimDue(view) {
				fetchers.Go(func() { k.fetchAll(ctx, from, o, lists) })
			}
		} else {
			k.mu.Lock()
			clear(k.next) // the leader keeps the schedule
			k.mu.Unlock()
			k.list = nil
		}
		if k.fetched.Swap(false) || time.Since(updated) >= soonest {
			k.look(k.cfg.Registry.View())
			updated = time.Now()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// drop has the registry forget what a new trust list no longer names.
func (k *Keeper) drop(ctx context.Context, view *registry.View) {
	lists := map[trust.Province]trust.Digest{}
	for _, code := range view.Codes() {
		if l := view.Provinces[code].List; l != nil {
			lists[code] = l.Digest
		}
	}
	if maps.Equal(lists, k.list) {
		return
	}
	if err := k.cfg.Registry.DropStatusLists(ctx); err != nil {
		k.cfg.Logger.Debug("status lists that no trust list names any more are not dropped yet", "error", err)
		return
	}
	k.list = lists
}

// named calls f for each status list that the lists of admitted provinces name.
func named(view *registry.View, f func(p *registry.Province, at place)) {
	for _, code := range view.Codes() {
		p := view.Provinces[code]
		if !p.Counts() || p.Entry.Status != national.Admitted {
			continue
		}
		for _, address := range p.StatusLists() {
			f(p, place{code, address})
		}
	}
}

// An origin is a party that can stall a fetch: an issuer's server, or the nodes of another province. Origins never wait for each other.
type origin struct {
	province trust.Province
	local    bool
	host     string // empty unless local
}

// claimDue returns the due lists of all idle origins and marks those origins busy.
func (k *Keeper) claimDue(view *registry.View) map[origin][]place {
	due := map[origin][]place{}
	named(view, func(p *registry.Province, at place) {
		o := origin{province: at.province, local: p.Local}
		if u, err := url.Parse(at.address); err == nil && p.Local {
			o.host = u.Host
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		if (!k.busy[o] || due[o] != nil) && !time.Now().Before(k.next[at]) {
			due[o], k.busy[o] = append(due[o], at), true
		}
	})
	return due
}

// fetchAll fetches lists from one origin while this node leads, and then marks the origin idle.
func (k *Keeper) fetchAll(ctx context.Context, from Source, o origin, lists []place) {
	var group errgroup.Group
	group.SetLimit(atOnce)
	for _, at := range lists {
		group.Go(func() error {
			if started := time.Now(); ctx.Err() == nil && k.cfg.Registry.Leading() {
				k.note(at, started, o.local, k.fetchOne(ctx, from, o.local, at))
				k.fetched.Store(true)
			}
			return nil
		})
	}
	_ = group.Wait() // always nil
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.busy, o)
}

func (k *Keeper) fetchOne(ctx context.Context, from Source, local bool, at place) error {
	_, held, err := k.cfg.Registry.StatusList(at.province, at.address)
	if err != nil {
		return err
	}
	var raw []byte
	if local {
		raw, err = fetch(ctx, k.client, at.address)
	} else {
		raw, err = from.StatusList(ctx, at.province, at.address, held)
	}
	if err != nil || len(raw) == 0 {
		return err
	}
	k.adopting <- struct{}{}
	defer func() { <-k.adopting }()
	return k.cfg.Registry.AdoptStatusList(ctx, at.province, at.address, raw)
}

// note remembers when a list is due again, and why it could not be had, which it logs once.
func (k *Keeper) note(at place, now time.Time, local bool, err error) {
	text, after := "", soonest
	if err != nil {
		text = fmt.Sprintf("%.300s", err)
	}
	switch held, _, failure := k.cfg.Registry.StatusList(at.province, at.address); {
	case failure != nil:
	case held == nil:
		after = missing
	case local && err == nil:
		after = min(max(soonest, held.TTL), latest)
	}
	k.mu.Lock()
	was := k.fault[at]
	k.fault[at], k.next[at] = text, now.Add(after)
	k.mu.Unlock()
	if text != "" && was == "" {
		k.cfg.Logger.Warn("a status list cannot be had", "province", at.province, "list", at.address, "error", text)
	}
}

// look finds out, for each province, which of its status lists is missing or runs out first.
func (k *Keeper) look(view *registry.View) {
	var worst []expiry.Deadline
	named(view, func(p *registry.Province, at place) {
		held, _, err := k.cfg.Registry.StatusList(at.province, at.address)
		if err != nil {
			return
		}
		k.mu.Lock()
		fault := k.fault[at]
		k.mu.Unlock()
		d := expiry.Deadline{Kind: expiry.StatusList, Province: at.province, Name: fmt.Sprintf("status list %s of %s", at.address, at.province), Until: p.List.Issued}
		d.Remedy = "credentials that name it are indeterminate until its issuer's server answers with a new one"
		if fault != "" {
			d.Remedy += " (" + fault + ")"
		}
		if held != nil {
			d.From, d.Until = held.Issued, view.StatusListUntil(p, held)
		}
		if n := len(worst); n == 0 || worst[n-1].Province != at.province {
			worst = append(worst, d)
		} else if lacking := worst[n-1].From == 0; !lacking && (d.From == 0 || d.Until < worst[n-1].Until) {
			worst[n-1] = d
		}
	})
	k.mu.Lock()
	k.worst = worst
	k.mu.Unlock()
}

// Deadlines returns, for each province whose trust list names status lists, the one that is missing or runs out first.
func (k *Keeper) Deadlines() []expiry.Deadline {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.worst
}

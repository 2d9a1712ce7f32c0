// Package statuslists prefetches the status lists that trust lists name, so that verdicts need only local data.
//
// Lists of the own and hosted provinces are fetched from the listed addresses; other lists from their provinces' nodes. Only the leader
// fetches. The schedule is independent of requests, so it does not reveal which credentials are checked. The registry verifies each
// copy and keeps the newest. See docs/decisions/0020-status-lists.md.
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

	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/node/ops/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

const (
	checkInterval          = 5 * time.Second        // between checks for due lists
	retryInterval          = 15 * time.Second       // between fetches of a list without a copy
	minRefresh, maxRefresh = time.Minute, time.Hour // bounds on the ttl of a fetched list
	maxConcurrent          = 4                      // fetches per origin, and adoptions in total
)

// Registry reads and stores the cluster's status lists.
type Registry interface {
	View() *registry.View
	Leading() bool
	// StatusList returns the copy in force, or nil, and the SM3 of the stored copy.
	StatusList(p trust.Province, address string) (*tokenstatus.List, trust.Digest, error)
	AdoptStatusList(ctx context.Context, p trust.Province, address string, raw []byte) error
	DropStatusLists(ctx context.Context) error
}

// A Source fetches another province's status list from its nodes. It returns nil if their copy has the SM3 held.
type Source interface {
	StatusList(ctx context.Context, p trust.Province, address string, held trust.Digest) ([]byte, error)
}

// Config configures a Keeper.
type Config struct {
	Registry Registry
	Allow    []netip.Prefix // non-public ranges from which lists may be fetched
	Roots    *x509.CertPool // TLS roots; nil selects the system's
	TLCP     *tlcp.Config   // replaces TLS; may be nil
	Logger   *slog.Logger
}

// A Keeper fetches status lists while its node leads. On every node it reports missing and expiring lists.
type Keeper struct {
	cfg      Config
	client   *http.Client
	adopting chan struct{} // limits concurrent adoptions, which decompress and verify
	fetched  atomic.Bool   // a fetch has finished since the deadlines were updated

	list map[trust.Province]trust.Digest // trust lists at the last successful drop; owned by Run

	mu        sync.Mutex
	deadlines []expiry.Deadline
	busy      map[origin]bool
	next      map[listKey]time.Time // when a list is due
	fault     map[listKey]string    // why the last fetch failed
}

type listKey struct {
	province trust.Province
	address  string
}

// New returns a Keeper. It fetches nothing until Run is called.
func New(cfg Config) *Keeper {
	client := newClient(cfg.Allow, cfg.Roots)
	if cfg.TLCP != nil {
		tlcp.ConfigureTransport(client.Transport.(*http.Transport), cfg.TLCP)
	}
	return &Keeper{
		cfg: cfg, client: client, adopting: make(chan struct{}, maxConcurrent),
		busy: map[origin]bool{}, next: map[listKey]time.Time{}, fault: map[listKey]string{},
	}
}

// Run fetches due lists until ctx ends.
func (k *Keeper) Run(ctx context.Context, from Source) error {
	tick := time.NewTicker(checkInterval)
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
		if k.fetched.Swap(false) || time.Since(updated) >= minRefresh {
			k.updateDeadlines(k.cfg.Registry.View())
			updated = time.Now()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// drop removes unlisted status lists from the registry after a trust list has changed.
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
		k.cfg.Logger.Debug("unlisted status lists could not be dropped yet", "error", err)
		return
	}
	k.list = lists
}

// forEachListed calls f for each status list in the trust lists of admitted provinces.
func forEachListed(view *registry.View, f func(p *registry.Province, at listKey)) {
	for _, code := range view.Codes() {
		p := view.Provinces[code]
		if !p.Counts() || p.Entry.Status != national.Admitted {
			continue
		}
		for _, address := range p.StatusLists() {
			f(p, listKey{code, address})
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
func (k *Keeper) claimDue(view *registry.View) map[origin][]listKey {
	due := map[origin][]listKey{}
	forEachListed(view, func(p *registry.Province, at listKey) {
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
func (k *Keeper) fetchAll(ctx context.Context, from Source, o origin, lists []listKey) {
	var group errgroup.Group
	group.SetLimit(maxConcurrent)
	for _, at := range lists {
		group.Go(func() error {
			if started := time.Now(); ctx.Err() == nil && k.cfg.Registry.Leading() {
				k.reschedule(at, started, o.local, k.fetchOne(ctx, from, o.local, at))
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

func (k *Keeper) fetchOne(ctx context.Context, from Source, local bool, at listKey) error {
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

// reschedule records the result of a fetch and the next due time. It logs only the first of consecutive failures.
func (k *Keeper) reschedule(at listKey, now time.Time, local bool, err error) {
	text, after := "", minRefresh
	if err != nil {
		text = fmt.Sprintf("%.300s", err)
	}
	switch held, _, failure := k.cfg.Registry.StatusList(at.province, at.address); {
	case failure != nil:
	case held == nil:
		after = retryInterval
	case local && err == nil:
		after = min(max(minRefresh, held.TTL), maxRefresh)
	}
	k.mu.Lock()
	was := k.fault[at]
	k.fault[at], k.next[at] = text, now.Add(after)
	k.mu.Unlock()
	if text != "" && was == "" {
		k.cfg.Logger.Warn("a status list cannot be fetched", "province", at.province, "list", at.address, "error", text)
	}
}

// updateDeadlines recomputes the result of Deadlines.
func (k *Keeper) updateDeadlines(view *registry.View) {
	var worst []expiry.Deadline
	forEachListed(view, func(p *registry.Province, at listKey) {
		held, _, err := k.cfg.Registry.StatusList(at.province, at.address)
		if err != nil {
			return
		}
		k.mu.Lock()
		fault := k.fault[at]
		k.mu.Unlock()
		d := expiry.Deadline{Kind: expiry.StatusList, Province: at.province, Name: fmt.Sprintf("status list %s of %s", at.address, at.province), Until: p.List.Issued}
		d.Remedy = "credentials that refer to it are indeterminate until its issuer's server provides a new one"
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
	k.deadlines = worst
	k.mu.Unlock()
}

// Deadlines returns one status list per province that has any: a missing one, or else the first to expire.
func (k *Keeper) Deadlines() []expiry.Deadline {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.deadlines
}

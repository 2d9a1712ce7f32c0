package records

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/ledger"
)

// findWithin bounds a query's wait for the other nodes, and then that for the database.
const findWithin = 4 * time.Second

// DatabaseName stands for PostgreSQL among the stores that did not respond.
const DatabaseName = "PostgreSQL"

// An Answer is what all stores of a cluster have for a query.
type Answer struct {
	Uses    []wire.Use   // the newest first, each once; their ids are shortened
	Missing []string     // the stores that did not respond, including this node's if it has failed
	Gaps    []api.UseGap // within the period of the query
}

// A testimony is what one store found, and what it held before it searched.
type testimony struct {
	peerState
	ledger.Found
	err error
}

// held searches this node's store.
func (k *Keeper) held(ctx context.Context, q wire.UseQuery) (ledger.Found, error) {
	if err := q.Check(); err != nil {
		return ledger.Found{}, err
	}
	k.mu.Lock()
	losses := maps.Clone(k.losses)
	k.mu.Unlock()
	maps.DeleteFunc(losses, func(l loss, _ period) bool { return l.home != q.Home })
	found, err := k.store.Find(ctx, &q)
	found.Gaps = append(found.Gaps, k.gapsOf(losses)...)
	return found, err
}

// Find searches all stores of the cluster. It fails only if ctx ends or the Keeper is closed.
func (k *Keeper) Find(ctx context.Context, q wire.UseQuery) (a Answer, _ error) {
	if !k.begin() {
		return a, errClosed
	}
	defer k.running.Done()
	q.From = max(q.From, k.Since())
	var heard []testimony
	for _, t := range k.hear(ctx, q) {
		if t.err != nil {
			a.Missing = append(a.Missing, t.id)
			k.cfg.Logger.Debug("querying records of use", "store", t.id, "error", t.err)
			continue
		}
		heard, a.Uses = append(heard, t), append(a.Uses, t.Uses...)
		for _, u := range t.Gaps {
			p, cause := gapIn(&u)
			if u.Verifier == k.cfg.Own && cause == gapLost { // a store of the home has the records of all provinces
				u.Verifier = ""
			}
			a.Gaps = append(a.Gaps, api.UseGap{From: p.from, Until: p.until, Province: u.Verifier, Cause: cause})
		}
	}
	slices.Sort(a.Missing)
	a.Uses = ledger.Newest(a.Uses, q.Limit)
	within := period{q.From, q.Before.Time()}
	if q.Before == wire.UsesUntil(within.until-1) {
		within.until--
	}
	a.Gaps = joinGaps(slices.Concat(a.Gaps, unheld(&q, heard), k.unheard(heard, a.Missing)), within)
	return a, ctx.Err()
}

// hear asks this node, the others and then the database. In that order it cannot miss records that move meanwhile.
func (k *Keeper) hear(ctx context.Context, q wire.UseQuery) []testimony {
	others := k.cfg.Members.Others()
	all := make([]testimony, 1+len(others))
	own := &all[0]
	own.disks, own.disk = k.store.Disks()
	own.id, own.version.Run, own.marks = k.cfg.Node, k.store.Run(), k.store.Marks()
	var group sync.WaitGroup
	for i, id := range others {
		group.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, findWithin)
			defer cancel()
			t := &all[1+i]
			if t.peerState, t.err = k.refresh(ctx, id); t.err == nil {
				t.Found, t.err = transport.Ask[ledger.Found](ctx, k.cfg.Members, id, callUses, q)
			}
			t.id, t.err = id, cmp.Or(t.err, wire.CheckUses(t.Uses))
		})
	}
	own.Found, own.err = k.held(ctx, q)
	group.Wait()
	if k.cfg.Database == nil {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, findWithin)
	defer cancel()
	t := testimony{peerState: peerState{id: DatabaseName}}
	t.Found, t.marks, t.err = k.cfg.Database.Find(ctx, &q)
	return append(all, t)
}

// unheld returns the periods of the batches that a store knows of, and that the stores together could not search.
func unheld(q *wire.UseQuery, heard []testimony) (gaps []api.UseGap) {
	known := ledger.Marks{}
	for _, t := range heard {
		for s, m := range t.marks {
			if s.Shelf.Concerns(q) {
				known[s] = known[s].Knowing(m)
			}
		}
	}
	var held []ledger.Mark
	for s, m := range known {
		held = held[:0]
		for _, t := range heard {
			if !slices.Contains(t.Unread, s.Shelf) {
				held = append(held, t.marks[s])
			}
			if t.version.Run == s.Run { // it wrote later batches after the query had begun
				m.Known = t.marks[s].Known
			}
		}
		if s.Shelf.Kind == ledger.Gaps {
			m.Until = s.Shelf.Day.Last()
		}
		if ledger.Reach(held) < m.Known {
			gaps = append(gaps, api.UseGap{From: m.From, Until: m.Until, Cause: gapUnavailable})
		}
	}
	return gaps
}

// unheard returns the periods of which no store knows: after the last sign of life of each absent disk, and before the cluster's first disk.
func (k *Keeper) unheard(heard []testimony, missing []string) (gaps []api.UseGap) {
	disks := ledger.Disks{}
	for _, t := range heard {
		for id, d := range t.disks {
			if d.Beat > disks[id].Beat {
				disks[id] = d
			}
		}
	}
	first, cause := ledger.Disk{Created: k.now(), Late: true}, gapLost
	if len(missing) > 0 {
		cause = gapUnavailable
	}
	for id, d := range disks {
		if d.Created < first.Created || d.Created == first.Created && !d.Late {
			first = d
		}
		if p := k.after(d); !d.Settled && !slices.ContainsFunc(heard, func(t testimony) bool { return t.disk == id }) {
			gaps = append(gaps, api.UseGap{From: p.from, Until: p.until, Cause: cause})
		}
	}
	if first.Late {
		gaps = append(gaps, api.UseGap{Until: first.Created, Cause: cause})
	}
	return gaps
}

package federation

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func (r *fakeRegistry) generation(p trust.Province) uint64 {
	if held := r.view.Provinces[p]; held != nil {
		return held.Log.Generation
	}
	return 0
}

func (r *fakeRegistry) Compaction(p trust.Province, generation uint64) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.compactions[p][generation], nil
}

// AdoptCompaction follows a statement like the real registry, but does not check the compaction rule.
func (r *fakeRegistry) AdoptCompaction(_ context.Context, u registry.Update) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	doc, err := compaction.Read(u.Compaction)
	if err != nil {
		return err
	}
	held := r.view.Provinces[u.Province]
	all := append(r.leaves[u.Province][:len(r.leaves[u.Province]):len(r.leaves[u.Province])], r.staged[u.Province]...)
	switch {
	case held != nil && held.Compaction != nil && held.Compaction.Digest == doc.Digest:
		r.compactions[u.Province][doc.New.Generation] = doc.Raw
		r.change(u.Province, func(q *registry.Province) { q.Compaction = doc })
		return nil
	case len(all) > 0 && doc.Old.Generation > held.Log.Generation && held.Head.Issued <= doc.HistoryFrom:
		r.leaves[u.Province], r.staged[u.Province] = nil, nil // away for too long
	case len(all) > 0 && doc.Old.Generation != held.Log.Generation:
		return trust.Refuse(trust.WrongSuccession, "generation %d, held is %d", doc.Old.Generation, held.Log.Generation)
	case len(all) > 0 && uint64(len(all)) < doc.Old.Size:
		return trust.Refuse(trust.Incomplete, "%d leaves, held are %d", doc.Old.Size, len(all))
	case len(all) > 0 && stateOf(all[:doc.Old.Size]).Root != doc.Old.Root:
		return trust.Refuse(trust.RootMismatch, "the old root")
	}
	r.compact(u.Province, doc, len(r.leaves[u.Province]))
	return nil
}

// compact drops what the statement names; the caller holds mu.
func (r *fakeRegistry) compact(p trust.Province, doc *compaction.Document, adopted int) {
	var kept, staged [][]byte
	for i, raw := range append(r.leaves[p][:adopted:adopted], r.staged[p]...) {
		switch leaf := must(statuslog.ReadLeaf(raw)); {
		case uint64(i) < doc.Old.Size && doc.Drops(leaf.Position):
		case i < adopted:
			kept = append(kept, raw)
		default:
			staged = append(staged, raw)
		}
	}
	r.nodes = make(map[fakeNode]trust.Digest)
	tree := statuslog.NewTree()
	for _, raw := range kept {
		tree.Append(raw)
	}
	longer := tree.Clone()
	for _, raw := range staged {
		longer.Append(raw)
	}
	r.leaves[p], r.trees[p], r.staged[p], r.stagedTr[p] = kept, tree, staged, longer
	if r.compactions[p] == nil {
		r.compactions[p] = map[uint64][]byte{}
	}
	r.compactions[p][doc.New.Generation] = doc.Raw
	r.change(p, func(q *registry.Province) {
		q.Compaction = doc
		q.Log = registry.LogInfo{Generation: doc.New.Generation, Size: tree.Size(), Root: tree.Root()}
		q.Staged = registry.LogInfo{}
		if len(staged) > 0 {
			q.Staged = registry.LogInfo{Generation: doc.New.Generation, Size: longer.Size(), Root: longer.Root()}
		}
	})
}

func stateOf(leaves [][]byte) national.LogState {
	tree := statuslog.NewTree()
	for _, raw := range leaves {
		tree.Append(raw)
	}
	return national.LogState{Size: tree.Size(), Root: tree.Root()}
}

// shorten compacts the first size leaves of the own log and drops those at the given positions.
func (r *fakeRegistry) shorten(size int, drop ...uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := trust.TimeOf(time.Now())
	held := r.view.Provinces[r.own]
	s := compaction.Statement{
		Version: 1, Province: r.own, Session: 1, Issued: now, Retention: compaction.MinRetention, HistoryFrom: now - compaction.MinRetention,
		Old: stateOf(r.leaves[r.own][:size]),
	}
	for _, p := range drop {
		s.Dropped = append(s.Dropped, compaction.Range{From: p, Until: p + 1})
	}
	var kept [][]byte
	for _, raw := range r.leaves[r.own][:size] {
		if !s.Drops(must(statuslog.ReadLeaf(raw)).Position) {
			kept = append(kept, raw)
		}
	}
	s.New = stateOf(kept)
	s.Old.Generation, s.New.Generation = held.Log.Generation, held.Log.Generation+1
	r.compact(r.own, must(compaction.Read(must(s.Sign(key(string(r.own)+" list"))))), len(r.leaves[r.own]))
}

func leavesFrom(from, to uint64) (all [][]byte) {
	for p := from; p < to; p++ {
		all = append(all, leaf(p, 100))
	}
	return all
}

// followed fails unless zj holds what sh does, statement included.
func (w *world) followed(generation uint64) {
	w.t.Helper()
	w.holds(zj, sh)
	if got := w.at[zj].reg.View().Provinces[sh]; got.Log.Generation != generation || got.Compaction == nil || got.Staged.Size > 0 {
		w.t.Errorf("%s holds generation %d of %s, statement %v, %d staged; want %d with its statement", zj, got.Log.Generation, sh, got.Compaction != nil, got.Staged.Size, generation)
	}
}

// An up-to-date node needs only the statement. A late node fetches the missing leaves from the newest generation.
func TestGenerationsAreFollowed(t *testing.T) {
	for _, test := range []struct {
		name  string
		away  func(w *world) // while 浙江 cannot be reached
		first int            // leaves that it holds before
		want  uint64
	}{
		{"in step", func(w *world) { w.at[sh].reg.shorten(100, 3, 5) }, 100, 1},
		{"in step, and more", func(w *world) {
			w.at[sh].reg.shorten(100, 3, 5)
			w.at[sh].reg.cut(leavesFrom(100, 150)...)
		}, 100, 1},
		{"away for a while", func(w *world) {
			w.at[sh].reg.cut(leavesFrom(40, 170)...)
			w.at[sh].reg.shorten(130, 3, 5, 39)
			w.at[sh].reg.cut(leavesFrom(170, 180)...)
		}, 40, 1},
		{"away over two generations", func(w *world) {
			w.at[sh].reg.cut(leavesFrom(40, 100)...)
			w.at[sh].reg.shorten(90, 3, 5)
			w.at[sh].reg.cut(leavesFrom(100, 140)...)
			w.at[sh].reg.shorten(120, 7, 11)
			w.at[sh].reg.cut(leavesFrom(140, 150)...)
		}, 40, 2},
		{"away for longer than the retention time", func(w *world) {
			w.at[sh].reg.cut(leavesFrom(40, 100)...)
			time.Sleep(25 * time.Hour)
			w.at[sh].reg.shorten(90, 3, 50)
			w.at[sh].reg.shorten(80, 45, 60) // drops leaves that the other node lacks
		}, 40, 2},
		{"a joiner", func(w *world) {
			w.at[sh].reg.cut(leavesFrom(0, 100)...)
			w.at[sh].reg.shorten(90, 3, 5)
			w.at[sh].reg.cut(leavesFrom(100, 140)...)
			w.at[sh].reg.shorten(120, 7, 11)
			w.at[sh].reg.cut()
		}, 0, 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				w := newWorld(t, sh, zj, gd)
				w.at[sh].reg.cut(leavesFrom(0, uint64(test.first))...)
				w.at[sh].exchange, w.at[gd].exchange = time.Minute, time.Minute // a day is long
				w.startAll()
				later(30 * time.Second)
				w.holds(zj, sh)
				w.at[zj].close()
				time.Sleep(time.Hour)
				test.away(w)
				w.at[sh].reg.cut()
				later(time.Minute)
				w.at[zj].start()
				later(2 * time.Minute)
				w.followed(test.want)
			})
		})
	}
}

// A statement that a relay made up is the relay's fault: another source is asked.
func TestLyingSourceOfAStatement(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.at[sh].reg.cut(leavesFrom(0, 20)...)
		w.startAll()
		later(30 * time.Second)
		for _, lie := range [][]byte{nil, {1}, make([]byte, compaction.MaxBytes)} {
			w.at[gd].host.SetStreamHandler(wire.CompactionProtocol.ID, func(s network.Stream) {
				_ = wire.Write(s, &wire.CompactionResponse{Statement: lie})
				_ = s.Close()
			})
			size := len(w.at[sh].reg.leaves[sh])
			w.at[sh].reg.shorten(size, must(statuslog.ReadLeaf(w.at[sh].reg.leaves[sh][2])).Position)
			w.at[sh].reg.cut()
			later(time.Minute)
			w.followed(w.at[sh].reg.View().Provinces[sh].Log.Generation)
		}
	})
}

// Peers keep a statement that the current list keys have signed, because a restored province gets it back only from them.
func TestStatementFollowsTheListKeys(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		home := w.at[sh].reg
		home.cut(leavesFrom(0, 20)...)
		home.shorten(20, 3)
		home.cut()
		w.startAll()
		later(30 * time.Second)
		w.followed(1)

		raw := w.publishNational(func(l *national.List) {
			at := slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == sh })
			l.Provinces[at].ListKeys = []national.Key{proved("next list key", national.RoleList, sh)}
		})
		for code := range w.at {
			w.adoptNational(code, [][]byte{raw})
		}
		home.cut(leaf(20, 10))
		later(time.Second)
		w.holds(zj, sh) // without a better statement, too

		renewed := must(home.View().Provinces[sh].Compaction.Statement.Sign(key("next list key")))
		if err := home.AdoptCompaction(t.Context(), registry.Update{Province: sh, Compaction: renewed}); err != nil {
			t.Fatal(err)
		}
		later(copyInterval)
		home.cut()
		later(time.Second)
		entry, held := lookup(w.at[zj].reg, sh)
		if err := held.Compaction.CheckSigned(entry); err != nil {
			t.Errorf("CheckSigned(the peer's statement) = %v, want no error", err)
		}
	})
}

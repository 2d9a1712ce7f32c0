//go:build integration

package federation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// An absence is a world in which one node missed a log's growth. Its sources hold the whole log,
// and nobody pushes.
type absence struct {
	*world
	late  *cluster
	truth *fakeRegistry
}

const (
	js = trust.Province("320000")
	fj = trust.Province("350000")
	hb = trust.Province("420000")
)

// away creates 上海's log and copies it to all provinces except 浙江.
func away(t *testing.T, leaves [][]byte) *absence {
	w := newWorld(t, sh, zj, gd, sc, js, fj, hb)
	w.at[sh].reg.signHead(leaves...)
	truth := w.at[sh].reg.View().Provinces[sh]
	for _, code := range w.order {
		w.at[code].reg.setLeading(false)
		w.at[code].addHost()
		if code != sh && code != zj {
			w.at[code].reg.acceptAll(truth, w.at[sh].reg)
		}
	}

	w.linkAll()
	return &absence{world: w, late: w.at[zj], truth: w.at[sh].reg}
}

// acceptAll lets r hold what a province has, without checks.
func (r *fakeRegistry) acceptAll(p *registry.Province, from *fakeRegistry) {
	r.mu.Lock()
	defer r.mu.Unlock()

	tree := from.trees[p.Code].Clone()
	r.trees[p.Code] = tree
	r.leaves[p.Code] = from.leaves[p.Code]
	r.nodes = from.nodes // shared, together with its lock
	r.nodesMu = from.nodesMu
	r.lists[p.List.Digest] = p.List.ReadRaw()
	r.change(p.Code, func(q *registry.Province) {
		q.Head = p.Head
		q.List = p.List
		q.Log = registry.LogInfo{Size: tree.Size(), Root: tree.Root()}
	})
}

// begin has the late node learn of 上海's newest head from source.
func (a *absence) begin(source trust.Province) *headCandidate {
	return a.late.node.receiveRelayed(a.at[source].id, a.truth.View().Provinces[sh].Head.Raw)
}

// serves counts how many leaves the provinces handed out.
func (a *absence) serves() map[trust.Province]int {
	served := map[trust.Province]int{}
	for code, c := range a.at {
		c.reg.mu.Lock()
		if c.reg.served > 0 {
			served[code] = c.reg.served
		}

		c.reg.mu.Unlock()
	}

	return served
}

// A node catches up while peers lie, withhold, reorder, stall and die. Each is blamed and spoils
// only its own subtrees.
func TestCatchUpAmongBadPeers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const count = 30_000
		a := away(t, manyLeaves(count, 500))
		var answers atomic.Int32
		alter := func(change func(*wire.LogResponse)) func(*wire.LogRequest) wire.Message {
			return func(q *wire.LogRequest) wire.Message {
				m := a.truth.answerLog(q).(*wire.LogResponse)
				m.Leaves = slices.Clone(m.Leaves)
				change(m)
				return m
			}
		}

		for _, code := range []trust.Province{gd, sc, js, fj, hb} {
			a.at[code].serveListsOf(a.truth)
		}

		answerWith(a.at[gd], wire.LogProtocol, alter(func(m *wire.LogResponse) {
			m.Leaves[len(m.Leaves)-1] = leaf(1, 999)
		}))

		answerWith(a.at[sc], wire.LogProtocol, func(*wire.LogRequest) wire.Message { return &wire.LogResponse{} })
		answerWith(a.at[js], wire.LogProtocol, alter(func(m *wire.LogResponse) { slices.Reverse(m.Leaves) }))
		answerWith(a.at[fj], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			if answers.Add(1) == 3 {
				go func() { _ = a.at[fj].host.Close() }()
			}

			return a.truth.answerLog(q)
		})

		a.at[hb].swallow(wire.LogProtocol)
		a.at[sh].start()
		answerWith(a.at[sh], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			if q.Index == 0 {
				q.Level = 0 // an undersized response, so that all the bad peers get their turn
			}

			return a.truth.answerLog(q)
		})

		a.late.start()
		later(time.Second)
		c := a.begin(gd)
		<-c.done
		if c.err != nil {
			t.Fatalf("catching up = %v", c.err)
		}

		a.holds(zj, sh)
		for _, code := range []trust.Province{gd, js} {
			if page := a.late.node.net.PeerState(a.at[code].id); page.BlamedAt.IsZero() {
				t.Errorf("the liar %s was not blamed", code)
			}
		}

		if page := a.late.node.net.PeerState(a.at[sh].id); !page.BlamedAt.IsZero() {
			t.Errorf("the honest source was blamed: %s", page.LastError)
		}

		if got := a.late.counted("refusals_total", "code=root-mismatch"); got != 2 {
			t.Errorf("root mismatches = %d, want one for each of two liars", got)
		}

		// The waste is at most one false subtree from each liar.
		fetched := a.late.counted("fetched_bytes_total", "kind=log")
		log := totalBytes(a.truth.leaves[sh])
		if fetched > log+2*wire.MaxLeavesBytes {
			t.Errorf("fetched %d bytes of leaves for a log of %d, want at most 2 subtrees more", fetched, log)
		}

		if r := a.late.reg; r.largest > maxStageBytes {
			t.Errorf("the registry got %d bytes of leaves in one call, want at most %d", r.largest, maxStageBytes)
		}
	})
}

// The whole log comes from the province itself, once, even if a relay sent the head.
func TestCatchUpPrefersTheProvince(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a := away(t, manyLeaves(20_000, 800))
		for _, code := range a.order {
			a.at[code].start()
		}

		must(a.mn.ConnectPeers(a.late.id, a.at[sh].id))
		later(time.Second)
		c := a.begin(gd)
		<-c.done
		a.holds(zj, sh)
		if served := a.serves(); len(served) != 1 || served[sh] != 20_000 {
			t.Errorf("leaves served = %v, want 20000 by %s alone", served, sh)
		}
	})
}

// An interrupted fetch resumes under a newer head and does not request staged leaves again.
func TestCatchUpResumes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const (
			first  = 24_000
			second = 30_000
		)
		all := manyLeaves(second, 500)
		w := newWorld(t, sh, zj)
		w.at[sh].reg.signHead(all[:first]...)
		w.at[sh].reg.setLeading(false)
		w.at[zj].reg.setLeading(false)
		w.at[sh].addHost()
		w.at[zj].addHost()
		w.linkAll()
		truth := w.at[sh].reg
		late := w.at[zj]
		w.at[sh].serveListsOf(truth)
		asked := map[uint64]int{} // leaves handed out, by position
		limit := uint64(12_000)
		var mu sync.Mutex
		answer := func(q *wire.LogRequest) wire.Message {
			mu.Lock()
			defer mu.Unlock()

			if q.Index<<q.Level >= limit {
				return &wire.LogResponse{}
			}

			m := truth.answerLog(q).(*wire.LogResponse)
			for i := range uint64(len(m.Leaves)) {
				asked[q.Index<<q.Level+i]++
			}

			return m
		}

		answerWith(w.at[sh], wire.LogProtocol, answer)
		late.start()
		later(time.Second)
		c := late.node.receiveRelayed(w.at[sh].id, truth.View().Provinces[sh].Head.Raw)
		<-c.done
		if c.outcome != wire.OutcomeRetry {
			t.Fatalf("result of a fetch from a source that stops = %v, %v, want retry", c.outcome, c.err)
		}

		staged := late.reg.View().Provinces[sh].StagedLog
		if staged.Size < 8000 || staged.Size >= first {
			t.Fatalf("staged after the first attempt = %d, want most of the %d that could be had", staged.Size, limit)
		}

		later(maxFetchBackoff)

		// The province goes on meanwhile: another head, over a longer log.
		mu.Lock()
		limit = second
		mu.Unlock()
		truth.signHead(all[first:]...)
		c = late.node.receiveRelayed(w.at[sh].id, truth.View().Provinces[sh].Head.Raw)
		<-c.done
		if c.err != nil {
			t.Fatalf("second attempt = %v", c.err)
		}

		w.holds(zj, sh)
		for position, n := range asked {
			if position < staged.Size && n > 1 {
				t.Fatalf("leaf %d was handed out %d times, want once: it was staged", position, n)
			}
		}

		if got := late.reg.stagedUp[sh]; got > second {
			t.Errorf("leaves staged in all = %d, want at most the log's %d", got, second)
		}
	})
}

// If a province replaces its log, the staged leaves are dropped and the new log is fetched.
func TestStagedLeavesOfADifferentLogAreDropped(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a := away(t, manyLeaves(9000, 1000))
		for _, code := range []trust.Province{sh, gd, zj} {
			a.at[code].start()
		}

		later(time.Second)
		head := a.truth.View().Provinces[sh].Head
		list := a.truth.View().Provinces[sh].List
		other := registry.Update{Province: sh, Head: head.Raw, List: list.ReadRaw(), Leaves: manyLeaves(100, 50)}
		if err := a.late.reg.StageLeaves(t.Context(), other); err != nil {
			t.Fatal(err)
		}

		c := a.begin(sh)
		<-c.done
		if c.err != nil {
			t.Fatal(c.err)
		}

		a.holds(zj, sh)
		if page := a.late.node.net.PeerState(a.at[sh].id); !page.BlamedAt.IsZero() {
			t.Errorf("the honest source was blamed: %s", page.LastError)
		}
	})
}

// The same where a part of the log is held already.
func TestStagedLeavesOfADifferentLogAreDroppedBehindAHead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		all := manyLeaves(9000, 1000)
		w.at[sh].reg.signHead(all[:10]...)
		later(time.Second)
		w.holds(zj, sh)
		head := w.at[sh].reg.View().Provinces[sh].Head
		other := registry.Update{Province: sh, Head: head.Raw, FirstLeafIndex: 10, Leaves: manyLeaves(100, 50)}
		if err := w.at[zj].reg.StageLeaves(t.Context(), other); err != nil {
			t.Fatal(err)
		}

		w.at[sh].reg.setLeading(false)
		w.at[sh].reg.signHead(all[10:]...)
		c := w.at[zj].node.receiveRelayed(w.at[sh].id, w.at[sh].reg.View().Provinces[sh].Head.Raw)
		<-c.done
		if c.err != nil {
			t.Errorf("catching up at the first attempt = %v", c.err)
		}

		w.holds(zj, sh)
	})
}

// If the first source sends single leaves, other sources take over.
func TestSourceWithShortResponses(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a := away(t, manyLeaves(5000, 2000))
		var asked atomic.Int32
		a.at[gd].serveListsOf(a.truth)
		answerWith(a.at[gd], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			asked.Add(1)
			s := must(a.truth.Subtree(sh, q.Size, uint(q.Level), q.Index, 1))
			return &wire.LogResponse{Level: uint64(s.Level), Leaves: s.Leaves, Path: s.Path}
		})

		a.at[sh].start()
		a.at[js].start()
		a.late.start()
		later(time.Second)
		c := a.begin(gd)
		<-c.done
		a.holds(zj, sh)
		if asked := asked.Load(); asked != 1 {
			t.Errorf("a source that doles out leaves was asked %d times, want once", asked)
		}
	})
}

// Progress is visible while a log is fetched, and gone afterwards.
func TestCatchUpIsShown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a := away(t, manyLeaves(12_000, 1000))
		release := make(chan struct{})
		var reached atomic.Bool
		a.at[sh].serveListsOf(a.truth)
		a.at[sh].host.SetStreamHandler(wire.LogProtocol.ID, func(s network.Stream) {
			defer s.Close()

			q := new(wire.LogRequest)
			if wire.Read(s, s.Scope(), q) != nil {
				return
			}

			if q.Index<<q.Level >= 6000 {
				reached.Store(true)
				<-release
			}

			_ = wire.Write(s, a.truth.answerLog(q))
		})

		a.late.start()
		time.Sleep(time.Second)
		c := a.begin(sh)
		time.Sleep(2 * time.Second) // less than the first-byte timeout
		synctest.Wait()
		if !reached.Load() {
			t.Fatal("the source was not asked for the second half")
		}

		var progress *CatchUpProgress
		for _, s := range a.late.node.Status() {
			if s.Province == sh {
				progress = s.CatchUp
			}
		}

		if progress == nil ||
			progress.TotalLeaves != 12_000 ||
			progress.StoredLeaves == 0 ||
			progress.StoredLeaves >= 12_000 ||
			progress.LeavesPerSecond <= 0 ||
			!slices.Equal(progress.Sources, []peer.ID{a.at[sh].id}) {
			t.Errorf("progress = %+v, want some of 12000 leaves from one source", progress)
		}

		if got := a.late.gauge("catchup_of_leaves", sh); got != 12_000 {
			t.Errorf("metric of leaves = %v, want 12000", got)
		}

		close(release)
		<-c.done
		a.holds(zj, sh)
		for _, s := range a.late.node.Status() {
			if s.CatchUp != nil {
				t.Errorf("%s is still shown as catching up", s.Province)
			}
		}
	})
}

// gauge returns a metric of one province.
func (c *cluster) gauge(name string, code trust.Province) float64 {
	families, err := c.metrics.Gather()
	if err != nil {
		c.w.t.Fatal(err)
	}

	for _, f := range families {
		if f.GetName() != "hutong_federation_"+name {
			continue
		}

		for _, m := range f.GetMetric() {
			if m.GetLabel()[0].GetValue() == string(code) {
				return m.GetGauge().GetValue()
			}
		}
	}

	return -1
}

// The registry is without a leader for a while: the leaves wait.
func TestStagingWaitsForALeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a := away(t, manyLeaves(9000, 1000))
		a.at[sh].start()
		a.late.start()
		later(time.Second)
		failures := 0
		a.late.reg.mu.Lock()
		a.late.reg.holdStaging = func(context.Context) error {
			failures++
			if failures <= 3 {
				return fmt.Errorf("no leader")
			}

			return nil
		}

		a.late.reg.mu.Unlock()
		c := a.begin(sh)
		<-c.done
		if c.err != nil || failures < 4 {
			t.Errorf("result = %v after %d attempts to stage, want none after more than 3", c.err, failures)
		}

		a.holds(zj, sh)
	})
}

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

// A catchUpWorld is a world in which every province except Zhejiang has Shanghai's log. No node
// pushes.
type catchUpWorld struct {
	*world
	lagging *cluster
	origin  *fakeRegistry
}

const (
	jiangsu = trust.Province("320000")
	fujian  = trust.Province("350000")
	hubei   = trust.Province("420000")
)

// newCatchUpWorld creates Shanghai's log and copies it to all provinces except Zhejiang.
func newCatchUpWorld(t *testing.T, leaves [][]byte) *catchUpWorld {
	w := newWorld(t, shanghai, zhejiang, guangdong, sichuan, jiangsu, fujian, hubei)
	w.at[shanghai].reg.appendAndSignHead(leaves...)
	truth := w.at[shanghai].stateOf(shanghai)
	for _, code := range w.provinces {
		w.at[code].reg.setLeading(false)
		w.at[code].addHost()
		if code != shanghai && code != zhejiang {
			w.at[code].reg.copyProvince(truth, w.at[shanghai].reg)
		}
	}

	w.linkAll()
	return &catchUpWorld{world: w, lagging: w.at[zhejiang], origin: w.at[shanghai].reg}
}

// copyProvince copies a province's state from another registry, without checks.
func (r *fakeRegistry) copyProvince(p *registry.Province, from *fakeRegistry) {
	r.mu.Lock()
	defer r.mu.Unlock()

	tree := from.trees[p.Code].Clone()
	r.trees[p.Code] = tree
	r.leaves[p.Code] = from.leaves[p.Code]
	r.nodes = from.nodes // shared, together with its lock
	r.nodesMu = from.nodesMu
	r.lists[p.List.Digest] = p.List.ReadRaw()
	r.editProvince(p.Code, func(q *registry.Province) {
		q.Head = p.Head
		q.List = p.List
		q.Log = registry.LogInfo{Size: tree.Size(), Root: tree.Root()}
	})
}

// startCatchUpVia gives the lagging node Shanghai's latest head, as if source had relayed it.
func (w *catchUpWorld) startCatchUpVia(source trust.Province) *headCandidate {
	return w.lagging.node.receiveRelayed(w.at[source].id, w.origin.View().Provinces[shanghai].Head.Raw)
}

// servedLeafCounts returns how many leaves each province has served.
func (w *catchUpWorld) servedLeafCounts() map[trust.Province]int {
	served := map[trust.Province]int{}
	for code, c := range w.at {
		c.reg.mu.Lock()
		if c.reg.servedLeafCount > 0 {
			served[code] = c.reg.servedLeafCount
		}

		c.reg.mu.Unlock()
	}

	return served
}

// Zhejiang catches up with Shanghai's log while peers lie, withhold, reorder, stall and die. The
// two that send wrong leaves are blamed, and spoil only their own subtrees.
func TestCatchUpAmongBadPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 30_000
		w := newCatchUpWorld(t, newLeaves(count, payloadBytes(500)))
		var answers atomic.Int32
		alteredResponse := func(change func(*wire.LogResponse)) func(*wire.LogRequest) wire.Message {
			return func(q *wire.LogRequest) wire.Message {
				m := w.origin.honestLogResponse(q).(*wire.LogResponse)
				m.Leaves = slices.Clone(m.Leaves)
				change(m)
				return m
			}
		}

		for _, code := range []trust.Province{guangdong, sichuan, jiangsu, fujian, hubei} {
			w.at[code].serveListsOf(w.origin)
		}

		respondWith(w.at[guangdong], wire.LogProtocol, alteredResponse(func(m *wire.LogResponse) {
			m.Leaves[len(m.Leaves)-1] = newLeafAt(1, payloadBytes(999))
		}))

		respondWith(w.at[sichuan], wire.LogProtocol, func(*wire.LogRequest) wire.Message { return &wire.LogResponse{} })
		respondWith(w.at[jiangsu], wire.LogProtocol, alteredResponse(func(m *wire.LogResponse) {
			slices.Reverse(m.Leaves)
		}))
		respondWith(w.at[fujian], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			// Fujian dies before its third response. If it could keep serving while it shuts down, it
			// might send the whole log before a liar is asked.
			if answers.Add(1) == 3 {
				_ = w.at[fujian].host.Close()
			}

			return w.origin.honestLogResponse(q)
		})

		w.at[hubei].neverRespondTo(wire.LogProtocol)
		w.at[shanghai].start()
		respondWith(w.at[shanghai], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			if q.Index == 0 {
				q.Level = 0 // an undersized response, so that all the bad peers get their turn
			}

			return w.origin.honestLogResponse(q)
		})

		w.lagging.start()
		advanceClock(time.Second)
		c := w.startCatchUpVia(guangdong)
		<-c.done
		if c.err != nil {
			t.Fatalf("catching up = %v", c.err)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		for _, code := range []trust.Province{guangdong, jiangsu} {
			if state := w.lagging.node.net.PeerState(w.at[code].id); state.BlamedAt.IsZero() {
				t.Errorf("the liar %s was not blamed", code)
			}
		}

		if state := w.lagging.node.net.PeerState(w.at[shanghai].id); !state.BlamedAt.IsZero() {
			t.Errorf("the honest source was blamed: %s", state.LastError)
		}

		if got := w.lagging.counterValue("refusals_total", "code=root-mismatch"); got != 2 {
			t.Errorf("root mismatches = %d, want one for each of two liars", got)
		}

		// The waste is at most one false subtree from each liar.
		fetched := w.lagging.counterValue("fetched_bytes_total", "kind=log")
		log := totalBytes(w.origin.leaves[shanghai])
		if fetched > log+2*wire.MaxLeavesBytes {
			t.Errorf("fetched %d bytes of leaves for a log of %d, want at most 2 subtrees more", fetched, log)
		}

		if r := w.lagging.reg; r.largestCallBytes > maxStageBytes {
			t.Errorf("the registry got %d bytes of leaves in one call, want at most %d", r.largestCallBytes, maxStageBytes)
		}
	})
}

// The whole log comes from the province itself, once, even if a relay sent the head. All provinces
// except Zhejiang start with Shanghai's log.
func TestCatchUpPrefersTheProvince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCatchUpWorld(t, newLeaves(20_000, payloadBytes(800)))
		for _, code := range w.provinces {
			w.at[code].start()
		}

		must(w.network.ConnectPeers(w.lagging.id, w.at[shanghai].id))
		advanceClock(time.Second)
		c := w.startCatchUpVia(guangdong)
		<-c.done
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if served := w.servedLeafCounts(); len(served) != 1 || served[shanghai] != 20_000 {
			t.Errorf("leaves served = %v, want 20000 by %s alone", served, shanghai)
		}
	})
}

// An interrupted fetch resumes under a newer head and does not request staged leaves again.
func TestCatchUpResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			first  = 24_000
			second = 30_000
		)
		all := newLeaves(second, payloadBytes(500))
		w := newWorld(t, shanghai, zhejiang)
		w.at[shanghai].reg.appendAndSignHead(all[:first]...)
		w.at[shanghai].reg.setLeading(false)
		w.at[zhejiang].reg.setLeading(false)
		w.at[shanghai].addHost()
		w.at[zhejiang].addHost()
		w.linkAll()
		truth := w.at[shanghai].reg
		late := w.at[zhejiang]
		w.at[shanghai].serveListsOf(truth)
		requested := map[uint64]int{} // leaves handed out, by position
		limit := uint64(12_000)
		var mu sync.Mutex
		answer := func(q *wire.LogRequest) wire.Message {
			mu.Lock()
			defer mu.Unlock()

			if q.Index<<q.Level >= limit {
				return &wire.LogResponse{}
			}

			m := truth.honestLogResponse(q).(*wire.LogResponse)
			for i := range uint64(len(m.Leaves)) {
				requested[q.Index<<q.Level+i]++
			}

			return m
		}

		respondWith(w.at[shanghai], wire.LogProtocol, answer)
		late.start()
		advanceClock(time.Second)
		c := late.node.receiveRelayed(w.at[shanghai].id, truth.View().Provinces[shanghai].Head.Raw)
		<-c.done
		if c.outcome != wire.OutcomeRetry {
			t.Fatalf("result of a fetch from a source that stops = %v, %v, want retry", c.outcome, c.err)
		}

		staged := late.reg.View().Provinces[shanghai].StagedLog
		if staged.Size < 8000 || staged.Size >= first {
			t.Fatalf("staged after the first attempt = %d, want most of the %d that could be had", staged.Size, limit)
		}

		advanceClock(maxFetchBackoff)

		// The province goes on meanwhile: another head, over a longer log.
		mu.Lock()
		limit = second
		mu.Unlock()
		truth.appendAndSignHead(all[first:]...)
		c = late.node.receiveRelayed(w.at[shanghai].id, truth.View().Provinces[shanghai].Head.Raw)
		<-c.done
		if c.err != nil {
			t.Fatalf("second attempt = %v", c.err)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		for position, n := range requested {
			if position < staged.Size && n > 1 {
				t.Fatalf("leaf %d was handed out %d times, want once: it was staged", position, n)
			}
		}

		if got := late.reg.stagedLeafCounts[shanghai]; got > second {
			t.Errorf("leaves staged in all = %d, want at most the log's %d", got, second)
		}
	})
}

// If a province replaces its log, the staged leaves are dropped and the new log is fetched. The
// lagging node is Zhejiang's, and the log is Shanghai's.
func TestStagedLeavesOfADifferentLogAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCatchUpWorld(t, newLeaves(9000, payloadBytes(1000)))
		for _, code := range []trust.Province{shanghai, guangdong, zhejiang} {
			w.at[code].start()
		}

		advanceClock(time.Second)
		head := w.origin.View().Provinces[shanghai].Head
		list := w.origin.View().Provinces[shanghai].List
		other := registry.Update{
			Province: shanghai,
			Head:     head.Raw,
			List:     list.ReadRaw(),
			Leaves:   newLeaves(100, payloadBytes(50)),
		}
		if err := w.lagging.reg.StageLeaves(t.Context(), other); err != nil {
			t.Fatal(err)
		}

		c := w.startCatchUpVia(shanghai)
		<-c.done
		if c.err != nil {
			t.Fatal(c.err)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if state := w.lagging.node.net.PeerState(w.at[shanghai].id); !state.BlamedAt.IsZero() {
			t.Errorf("the honest source was blamed: %s", state.LastError)
		}
	})
}

// Staged leaves of a different log are also dropped if the node has already accepted the start of
// the log.
func TestStagedLeavesOfADifferentLogAreDroppedBehindAHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		all := newLeaves(9000, payloadBytes(1000))
		w.at[shanghai].reg.appendAndSignHead(all[:10]...)
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		head := w.at[shanghai].stateOf(shanghai).Head
		other := registry.Update{
			Province:       shanghai,
			Head:           head.Raw,
			FirstLeafIndex: 10,
			Leaves:         newLeaves(100, payloadBytes(50)),
		}
		if err := w.at[zhejiang].reg.StageLeaves(t.Context(), other); err != nil {
			t.Fatal(err)
		}

		w.at[shanghai].reg.setLeading(false)
		w.at[shanghai].reg.appendAndSignHead(all[10:]...)
		c := w.at[zhejiang].node.receiveRelayed(w.at[shanghai].id, w.at[shanghai].stateOf(shanghai).Head.Raw)
		<-c.done
		if c.err != nil {
			t.Errorf("catching up at the first attempt = %v", c.err)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

// If the first source sends single leaves, other sources take over. All provinces except Zhejiang,
// the lagging one, start with Shanghai's log.
func TestSourceWithShortResponses(t *testing.T) {
	const maxBytes = 1 // yields a single leaf
	synctest.Test(t, func(t *testing.T) {
		w := newCatchUpWorld(t, newLeaves(5000, payloadBytes(2000)))
		var requested atomic.Int32
		w.at[guangdong].serveListsOf(w.origin)
		respondWith(w.at[guangdong], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			requested.Add(1)
			s := must(w.origin.Subtree(shanghai, q.Size, uint(q.Level), q.Index, maxBytes))
			return &wire.LogResponse{Level: uint64(s.Level), Leaves: s.Leaves, Path: s.Path}
		})

		w.at[shanghai].start()
		w.at[jiangsu].start()
		w.lagging.start()
		advanceClock(time.Second)
		c := w.startCatchUpVia(guangdong)
		<-c.done
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if requested := requested.Load(); requested != 1 {
			t.Errorf("a source that sends single leaves was asked %d times, want once", requested)
		}
	})
}

// Progress is visible while a log is fetched, and gone afterwards. The lagging node is Zhejiang's,
// and the log is Shanghai's.
func TestCatchUpIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCatchUpWorld(t, newLeaves(12_000, payloadBytes(1000)))
		release := make(chan struct{})
		var reached atomic.Bool
		w.at[shanghai].serveListsOf(w.origin)
		w.at[shanghai].handleStreams(wire.LogProtocol, func(s network.Stream) {
			defer s.Close()

			q := new(wire.LogRequest)
			if wire.Read(s, s.Scope(), q) != nil {
				return
			}

			if q.Index<<q.Level >= 6000 {
				reached.Store(true)
				<-release
			}

			_ = wire.Write(s, w.origin.honestLogResponse(q))
		})

		w.lagging.start()
		time.Sleep(time.Second)
		c := w.startCatchUpVia(shanghai)
		time.Sleep(2 * time.Second) // less than the first-byte timeout
		synctest.Wait()
		if !reached.Load() {
			t.Fatal("the source was not asked for the second half")
		}

		var progress *CatchUpProgress
		for _, s := range w.lagging.node.Status() {
			if s.Province == shanghai {
				progress = s.CatchUp
			}
		}

		if progress == nil {
			t.Fatal("progress is nil")
		}

		if progress.TotalLeaves != 12_000 {
			t.Errorf("TotalLeaves = %v, want 12000", progress.TotalLeaves)
		}

		if progress.StoredLeaves == 0 {
			t.Error("StoredLeaves = 0, want more")
		}

		if progress.StoredLeaves >= 12_000 {
			t.Errorf("StoredLeaves = %v, want less than 12000", progress.StoredLeaves)
		}

		if progress.LeavesPerSecond <= 0 {
			t.Errorf("LeavesPerSecond = %v, want more than 0", progress.LeavesPerSecond)
		}

		if !slices.Equal(progress.Sources, []peer.ID{w.at[shanghai].id}) {
			t.Errorf("Sources = %v, want only %v", progress.Sources, w.at[shanghai].id)
		}

		if got := w.lagging.gaugeValue("catchup_of_leaves", shanghai); got != 12_000 {
			t.Errorf("metric of leaves = %v, want 12000", got)
		}

		close(release)
		<-c.done
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		for _, s := range w.lagging.node.Status() {
			if s.CatchUp != nil {
				t.Errorf("%s is still shown as catching up", s.Province)
			}
		}
	})
}

// gaugeValue returns a metric of one province.
func (c *cluster) gaugeValue(name string, code trust.Province) float64 {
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

// Staging is retried while the registry has no leader. The lagging node is Zhejiang's, and the log
// is Shanghai's.
func TestStagingWaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCatchUpWorld(t, newLeaves(9000, payloadBytes(1000)))
		w.at[shanghai].start()
		w.lagging.start()
		advanceClock(time.Second)
		attempts := 0
		w.lagging.reg.mu.Lock()
		w.lagging.reg.beforeStage = func(context.Context) error {
			attempts++
			if attempts <= 3 {
				return fmt.Errorf("no leader")
			}

			return nil
		}

		w.lagging.reg.mu.Unlock()
		c := w.startCatchUpVia(shanghai)
		<-c.done
		if c.err != nil {
			t.Errorf("error of the fetch = %v, want nil", c.err)
		}

		if attempts < 4 {
			t.Errorf("attempts to stage = %v, want at least 4", attempts)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

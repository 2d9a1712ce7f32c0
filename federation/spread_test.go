package federation

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	shanghai  = trust.Province("310000")
	zhejiang  = trust.Province("330000")
	guangdong = trust.Province("440000")
	sichuan   = trust.Province("510000")
)

// A new head reaches every other province by push, with its list and leaves, long before an
// exchange would bring it.
func TestPushSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, fourProvinces...)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(newLeafAt(0, payloadBytes(100)), newLeafAt(1, payloadBytes(100)))
		advanceClock(100 * time.Millisecond)
		for _, at := range []trust.Province{zhejiang, guangdong, sichuan} {
			w.at[at].assertHasLatestHeadOf(shanghai)
		}

		w.at[shanghai].reg.appendAndSignHead(newLeafAt(2, payloadBytes(100)))
		advanceClock(100 * time.Millisecond)
		for _, at := range []trust.Province{zhejiang, guangdong, sichuan} {
			w.at[at].assertHasLatestHeadOf(shanghai)
			if got := w.at[at].counterValue("fetched_bytes_total", "kind=log"); got > 300 {
				t.Errorf("%s fetched %d bytes of leaves, want those of the second head to come with the push", at, got)
			}
		}

		if got := w.at[shanghai].counterValue("pushes_total", "answer=accepted"); got != 6 {
			t.Errorf("pushes accepted = %d, want 6: two heads, three provinces", got)
		}
	})
}

// Two disconnected provinces synchronize through a third.
func TestExchangeGoesAroundACut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)
		w.disconnect(shanghai, zhejiang)
		w.at[shanghai].reg.appendAndSignHead(newLeafAt(0, payloadBytes(100)))
		w.at[zhejiang].reg.appendAndSignHead(newLeafAt(0, payloadBytes(200)), newLeafAt(1, payloadBytes(200)))
		advanceClock(time.Second)
		w.at[guangdong].assertHasLatestHeadOf(shanghai)
		w.at[guangdong].assertHasLatestHeadOf(zhejiang)
		w.at[zhejiang].assertHasNoHeadOf(shanghai)
		w.at[shanghai].assertHasNoHeadOf(zhejiang)
		advanceClock(time.Minute)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
	})
}

// A node that joins late catches up as soon as it becomes leader.
func TestNewLeaderCatchesUpAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.addAndLinkHosts()
		for _, at := range []trust.Province{shanghai, zhejiang} {
			w.at[at].exchangeInterval = time.Hour // only the new node starts exchanges
			w.at[at].start()
		}

		advanceClock(time.Second)
		for i := range 30 {
			w.at[shanghai].reg.appendAndSignHead(newLeafAt(uint64(i), payloadBytes(1000)))
			advanceClock(time.Second)
		}

		advanceClock(time.Minute) // no push is tried again
		w.at[guangdong].reg.setLeading(false)
		w.at[guangdong].start()
		advanceClock(200 * time.Millisecond)
		w.at[guangdong].assertHasNoHeadOf(shanghai)
		w.at[guangdong].reg.setLeading(true)
		advanceClock(200 * time.Millisecond)
		w.at[guangdong].assertHasLatestHeadOf(shanghai)
	})
}

// A follower neither pushes nor exchanges, but it serves requests and accepts pushes.
func TestOnlyTheLeaderPushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.at[shanghai].reg.setLeading(false)
		w.startAll()
		advanceClock(time.Second)
		if got := w.at[zhejiang].counterValue("exchanges_total", "outcome=answered"); got == 0 {
			t.Error("a node that does not lead answered no exchange")
		}

		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(2 * time.Second)
		w.at[zhejiang].assertHasNoHeadOf(shanghai)
		w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
		got := w.at[shanghai].counterValue("exchanges_total") + w.at[shanghai].counterValue("pushes_total")
		if got != 0 {
			t.Errorf("a node that does not lead began %d pushes and exchanges, want none", got)
		}
	})
}

// A new national list is accepted before the data that depends on it.
func TestNationalListTravelsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)

		// From number 2 on, 上海 has another head key; 3 changes nothing.
		second := w.signNextNational(func(l *national.List) {
			l.Provinces[0].HeadKeys = []national.Key{newListedKey("h-second", national.RoleHead, shanghai)}
		})

		third := w.signNextNational(func(*national.List) {})
		if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), [][]byte{second, third}); err != nil {
			t.Fatal(err)
		}

		w.at[shanghai].reg.mu.Lock()
		h := w.at[shanghai].reg.nextHead()
		doc := must(head.Read(must(h.Sign(keyNamed("h-second")))))
		w.at[shanghai].reg.editProvince(shanghai, func(p *registry.Province) { p.Head = doc })
		w.at[shanghai].reg.mu.Unlock()
		advanceClock(time.Second)
		for _, at := range []trust.Province{zhejiang, guangdong} {
			w.at[at].assertHasLatestHeadOf(shanghai)
			if got := w.at[at].reg.View().National.Sequence; got != 3 {
				t.Errorf("national list at %s = %d, want 3", at, got)
			}
		}
	})
}

// Each node fetches a conflicting national list, marks its own as contested and then stops asking.
func TestRivalNationalListIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		second := w.signNextNational(func(*national.List) {})
		w.NationalLists = w.NationalLists[:1] // so that the next list is number 2 again
		rival := w.signNextNational(func(l *national.List) { l.Operator = "another" })
		err := errors.Join(
			w.at[shanghai].reg.AcceptNationalLists(t.Context(), [][]byte{second}),
			w.at[zhejiang].reg.AcceptNationalLists(t.Context(), [][]byte{rival}),
		)
		if err != nil {
			t.Fatal(err)
		}

		w.startAll()
		advanceClock(2 * time.Minute)
		for _, at := range w.provinces {
			if !w.at[at].reg.View().IsContested {
				t.Errorf("national list at %s is not contested", at)
			}

			before := w.at[at].counterValue("fetched_bytes_total", "kind=national")
			advanceClock(2 * time.Minute)
			if got := w.at[at].counterValue("fetched_bytes_total", "kind=national") - before; got > 0 {
				t.Errorf("%s fetched another %d bytes of national lists after the proof, want none", at, got)
			}
		}
	})
}

// maxStageBytes is the most that one call passes to the registry: a subtree and the leaves before it.
const maxStageBytes = maxFinalUpdateBytes + wire.MaxLeavesBytes

// A log larger than one call is staged in pieces that stay within the bound.
func TestLargeLogIsStaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		var leaves [][]byte
		for i := range 20 {
			leaves = append(leaves, newLeafAt(uint64(i), payloadBytes(600<<10)))
		}

		w.at[shanghai].reg.appendAndSignHead(leaves...)
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		r := w.at[zhejiang].reg
		if r.stageCallCount < 2 {
			t.Errorf("12 MB of leaves: calls of StageLeaves = %v, want at least 2", r.stageCallCount)
		}

		if r.largestCallBytes > maxStageBytes {
			t.Errorf("12 MB of leaves: bytes in the largest call = %v, want at most %v", r.largestCallBytes, maxStageBytes)
		}
	})
}

// While one head is being accepted, only the newest later head is queued.
func TestNewestHeadWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		release := make(chan struct{})
		w.at[zhejiang].reg.beforeAccept = func(ctx context.Context, u registry.Update) error {
			select {
			case <-release:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}

		var pushed [][]byte
		for i := range 5 {
			w.at[shanghai].reg.mu.Lock()
			h := w.at[shanghai].reg.nextHead()
			w.at[shanghai].reg.mu.Unlock()
			h.Sequence = uint64(i + 1)
			pushed = append(pushed, signHeadAs(h, shanghai))
		}

		results := make(chan headResult, len(pushed))
		for _, raw := range pushed {
			go func() {
				results <- w.at[zhejiang].node.exchanger.receiver.receivePush(
					t.Context(),
					transport.Caller{ID: w.at[shanghai].id, Province: shanghai},
					wire.Push{Head: raw},
				)
			}()

			synctest.Wait()
		}

		close(release)
		synctest.Wait()
		if got, want := w.at[zhejiang].reg.acceptedSequences, []uint64{1, 5}; !slices.Equal(got, want) {
			t.Errorf("sequences accepted = %v, want %v", got, want)
		}

		counts := make(map[wire.Outcome]int)
		for range pushed {
			counts[(<-results).outcome]++
		}

		if counts[wire.OutcomeAccepted] != 2 || counts[wire.OutcomeRetry] != 3 {
			t.Errorf("answers = %v, want 2 accepted and 3 retry", counts)
		}
	})
}

// A province that never answers, and one whose acceptance hangs, delay nobody else.
func TestStuckProvinceDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, fourProvinces...)
		w.at[zhejiang].addHost() // takes connections, speaks no protocol
		w.at[zhejiang].neverRespondTo(
			wire.HeadProtocol,
			wire.ExchangeProtocol,
			wire.ListProtocol,
			wire.LogProtocol,
			wire.NationalProtocol,
		)
		for _, code := range []trust.Province{shanghai, guangdong, sichuan} {
			w.at[code].addHost()
		}

		w.linkAll()
		for _, code := range []trust.Province{shanghai, guangdong, sichuan} {
			w.at[code].start()
		}

		w.at[guangdong].reg.beforeAccept = func(ctx context.Context, _ registry.Update) error {
			<-ctx.Done()
			return ctx.Err()
		}

		advanceClock(time.Minute)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(200 * time.Millisecond)
		w.at[sichuan].assertHasLatestHeadOf(shanghai)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(1))
		advanceClock(200 * time.Millisecond)
		w.at[sichuan].assertHasLatestHeadOf(shanghai)
	})
}

// Exchanges detect two heads with one number, and every registry stores the proof.
func TestEquivocationIsPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		liar := w.at[shanghai]
		liar.addHost()
		liar.reg.appendAndSignHead(smallLeafAt(0))
		original := liar.reg.View().Provinces[shanghai]
		liar.reg.mu.Lock()
		h := liar.reg.nextHead()
		liar.reg.mu.Unlock()
		h.Sequence = original.Head.Sequence
		h.NationalList.Digest = trust.Digest{1}
		conflictingHead := signHeadAs(h, shanghai)
		for at, raw := range map[trust.Province][]byte{zhejiang: original.Head.Raw, guangdong: conflictingHead} {
			update := registry.Update{
				Province: shanghai,
				Head:     raw,
				List:     original.List.ReadRaw(),
				Leaves:   [][]byte{smallLeafAt(0)},
			}
			if err := w.at[at].reg.AcceptUpdate(t.Context(), update); err != nil {
				t.Fatal(err)
			}
		}

		w.at[zhejiang].addHost()
		w.at[guangdong].addHost()
		w.linkAll()
		w.at[zhejiang].start()
		w.at[guangdong].start()
		advanceClock(time.Minute)
		for _, at := range []trust.Province{zhejiang, guangdong} {
			if w.at[at].stateOf(shanghai).Equivocation == nil {
				t.Errorf("%s does not know that %s signed two heads %d", at, shanghai, h.Sequence)
			}

			if got := w.at[at].counterValue("refusals_total", "code=equivocation"); got < 1 || got > 2 {
				t.Errorf("equivocation counted %d times at %s in a minute, want once or twice", got, at)
			}
		}
	})
}

// If a peer holds a local head that the registry lost, the registry is told.
func TestLostLocalHeadIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		var updates []registry.Update
		w.at[shanghai].reg.mu.Lock()
		w.at[shanghai].reg.beforeAccept = func(_ context.Context, u registry.Update) error {
			updates = append(updates, u)
			return trust.Refuse(trust.ForeignProvince, "own head")
		}

		w.at[shanghai].reg.editProvince(shanghai, func(p *registry.Province) { p.Head = nil })
		w.at[shanghai].reg.mu.Unlock()
		advanceClock(time.Minute)
		w.at[shanghai].reg.mu.Lock()
		defer w.at[shanghai].reg.mu.Unlock()

		if len(updates) == 0 {
			t.Fatal("the registry received no update, want the lost head")
		}

		if updates[0].Province != shanghai {
			t.Errorf("province of the update = %v, want %v", updates[0].Province, shanghai)
		}

		if updates[0].Leaves != nil {
			t.Errorf("leaves in the update = %v, want nil", updates[0].Leaves)
		}
	})
}

// AwaitPublished returns once another province has confirmed a log of the given size. Confirmations
// from an earlier epoch do not count.
func TestAwaitPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()

		if err := w.at[shanghai].node.AwaitPublished(ctx, oneLeaf); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitPublished before any head = %v, want a deadline", err)
		}

		done := make(chan error)
		go func() { done <- w.at[shanghai].node.AwaitPublished(t.Context(), oneLeaf) }()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		if err := <-done; err != nil {
			t.Errorf("AwaitPublished after a push = %v, want nil", err)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)

		w.signNextNational(func(l *national.List) {
			l.Provinces[0].Epoch = 2
			l.Provinces[0].LogState = &national.LogState{Root: statuslog.NewTree().Root()}
		})

		if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), w.RawNationalLists()[1:]); err != nil {
			t.Fatal(err)
		}

		advanceClock(3 * time.Second)
		ctx, cancel = context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()

		if err := w.at[shanghai].node.AwaitPublished(ctx, oneLeaf); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitPublished after a new epoch = %v, want a deadline", err)
		}
	})
}

// Zhejiang's status describes a connected province with a head (Shanghai), itself, and an
// unreachable province (Guangdong).
func TestStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.disconnect(zhejiang, guangdong)
		w.network.UnlinkPeers(w.at[zhejiang].id, w.at[guangdong].id)
		advanceClock(time.Minute)
		statuses := w.at[zhejiang].node.Status()
		var provinces []trust.Province
		for _, status := range statuses {
			provinces = append(provinces, status.Province)
		}

		if want := []trust.Province{shanghai, zhejiang, guangdong}; !slices.Equal(provinces, want) {
			t.Fatalf("provinces in Status() = %v, want %v", provinces, want)
		}

		s := statuses[0]
		if s.Sequence != 1 {
			t.Errorf("status of %s: Sequence = %v, want 1", shanghai, s.Sequence)
		}

		if s.HeadAge != 61*time.Second {
			t.Errorf("status of %s: HeadAge = %v, want %v", shanghai, s.HeadAge, 61*time.Second)
		}

		if s.HeadLag != 0 {
			t.Errorf("status of %s: HeadLag = %v, want 0", shanghai, s.HeadLag)
		}

		if s.LastHeadSender != w.at[shanghai].id {
			t.Errorf("status of %s: LastHeadSender = %v, want %v", shanghai, s.LastHeadSender, w.at[shanghai].id)
		}

		if len(s.Peers) != 1 {
			t.Fatalf("status of %s: len(Peers) = %d, want 1", shanghai, len(s.Peers))
		}

		if !s.Peers[0].Connected {
			t.Errorf("status of %s: Peers[0].Connected = false, want true", shanghai)
		}

		if !statuses[1].IsLocal {
			t.Error("status of the local province: IsLocal = false, want true")
		}

		if statuses[1].HeadAge >= 0 {
			t.Errorf("status of the local province: HeadAge = %v, want a negative age for no head", statuses[1].HeadAge)
		}

		p := statuses[2].Peers[0]
		if p.Connected {
			t.Error("unreachable peer: Connected = true, want false")
		}

		if p.LastError == "" {
			t.Error("unreachable peer: LastError is empty")
		}
	})
}

// A trust list too large for a push is fetched from the pusher, and the next one as a small patch.
func TestLargeListIsFetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		publishAndMeasure := func(anchorCount int) (fetchedBytes int) {
			before := w.at[zhejiang].counterValue("fetched_bytes_total", "kind=list")
			w.at[shanghai].signListWithAnchors(anchorCount)
			w.at[shanghai].reg.appendAndSignHead()
			advanceClock(time.Second)
			w.at[zhejiang].assertHasLatestHeadOf(shanghai)
			return w.at[zhejiang].counterValue("fetched_bytes_total", "kind=list") - before
		}

		first := publishAndMeasure(200)
		if second := publishAndMeasure(201); second == 0 || second > first/2 {
			t.Errorf("fetched %d bytes for a list and %d for one more anchor, want at most half", first, second)
		}
	})
}

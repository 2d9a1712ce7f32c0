package consensus

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// longEvaluation exceeds the timeouts of all peers, and the tolerance for jumps of the clock.
const longEvaluation = 2 * time.Minute

// blockLargeListEvaluation makes each evaluation of a large list last until release is called.
func blockLargeListEvaluation(t *testing.T, source *state.ViewSource) (release func()) {
	return consensustest.Must(source.ListTurns.Await(t.Context(), list.MaxBytes))
}

// newLargeListUpdate returns an update of the foreign province whose list is padded to be large.
func newLargeListUpdate(t *testing.T, w *consensustest.World) registry.Update {
	p := w.Provinces[foreign]
	payload := consensustest.Must(p.DraftList().Payload())
	envelope := dsse.New(list.PayloadType, append(payload, bytes.Repeat([]byte{' '}, state.LargeListBytes*3/4)...))
	assertNoError(t, envelope.Sign(p.ListKey()))

	compressed := list.Compress(envelope)
	p.Lists = append(p.Lists, consensustest.Must(list.ReadCompressed(compressed)))
	return registry.Update{Province: foreign, Head: p.NextHead(now(), nil).Raw, List: compressed}
}

func addUnrelatedRoot(l *national.List) {
	l.Roots = append(slices.Clone(l.Roots), trusttest.NewWorld(trusttest.Config{}).Root.Certificate.Raw)
}

func assertNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func assertNationalList(t *testing.T, view *registry.View, want *national.Document) {
	t.Helper()
	if view.National.Digest != want.Digest {
		t.Fatalf("national list %d is in force, want %d", view.National.Sequence, want.Sequence)
	}
}

// assertConcurrentOffersTimeOut has 33 peers call offer at once, and checks that each of them times
// out.
func assertConcurrentOffersTimeOut(t *testing.T, offer func(context.Context) error) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	var peers sync.WaitGroup
	for range 33 {
		peers.Go(func() {
			if err := offer(ctx); !errors.Is(err, ErrBusy) && !errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("offer() = %v, want a timeout", err)
			}
		})
	}

	peers.Wait()
}

// A countingProposer counts the verifications that start.
type countingProposer struct {
	accept.Proposer
	verifyCount atomic.Int32
}

func (p *countingProposer) VerifyAndCommit(
	ctx context.Context,
	verify func(*ReadTx) (any, error),
) (state.Reply, error) {
	return p.Proposer.VerifyAndCommit(ctx, func(tx *ReadTx) (any, error) {
		p.verifyCount.Add(1)
		return verify(tx)
	})
}

// A national list with a new root makes the node evaluate a stored large trust list again. Many
// callers offer the national list and time out, but they share one evaluation, which finishes
// without them.
func TestNewRootIsEvaluatedOnceAndOutlastsItsCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		assertNoError(t, m.AcceptUpdate(t.Context(), newLargeListUpdate(t, c.world)))

		proposer := &countingProposer{Proposer: m.leader.Proposer}
		verifier := accept.New(accept.Config{Pin: m.cfg.Pin, Now: now, Source: m.ViewSource, Proposer: proposer})
		defer verifier.Close()

		next := c.world.NextNational(addUnrelatedRoot)

		// Block evaluations now, and release them after longEvaluation.
		time.AfterFunc(longEvaluation, blockLargeListEvaluation(t, m.ViewSource))
		assertConcurrentOffersTimeOut(t, func(ctx context.Context) error {
			_, err := verifier.AcceptNationalLists(ctx, accept.NationalListsRequest{Chain: [][]byte{next.Raw}})
			return err
		})

		time.Sleep(longEvaluation)
		assertNationalList(t, m.View(), next)
		if got := proposer.verifyCount.Load(); got != 1 {
			t.Errorf("%d evaluations started, want 1", got)
		}
	})
}

// A mirror accepts a large trust list, and then a national list with a new root, although each
// evaluation is blocked until all callers have timed out.
func TestMirrorFinishesEvaluationsWithoutTheirCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := consensustest.NewWorld()
		cfg := standalone.Config{Dir: "/mirror", Pin: w.NationalLists[0].Digest, FS: consensustest.NewMemFS()}
		mirror := consensustest.Must(standalone.Open(cfg))
		defer mirror.Close()

		assertNoError(t, mirror.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		largeUpdate := newLargeListUpdate(t, w)
		time.AfterFunc(longEvaluation, blockLargeListEvaluation(t, mirror.ViewSource))
		assertConcurrentOffersTimeOut(t, func(ctx context.Context) error {
			return mirror.AcceptUpdate(ctx, largeUpdate)
		})

		time.Sleep(longEvaluation)
		if mirror.View().Provinces[foreign].List == nil {
			t.Fatal("the trust list was not accepted")
		}

		next := w.NextNational(addUnrelatedRoot)
		time.AfterFunc(longEvaluation, blockLargeListEvaluation(t, mirror.ViewSource))
		assertConcurrentOffersTimeOut(t, func(ctx context.Context) error {
			return mirror.AcceptNationalLists(ctx, [][]byte{next.Raw})
		})

		time.Sleep(longEvaluation)
		assertNationalList(t, mirror.View(), next)
	})
}

// A forged national list is refused before any trust list is evaluated. A shutdown cancels the
// evaluation for a genuine one, and the previous list stays in force.
func TestEvaluationNeedsSignaturesAndEndsAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		assertNoError(t, m.AcceptUpdate(t.Context(), newLargeListUpdate(t, c.world)))
		previous := c.world.National()
		next := c.world.NextNational(addUnrelatedRoot)
		blockLargeListEvaluation(t, m.ViewSource) // an evaluation would never end

		ctx, cancel := context.WithTimeout(t.Context(), longEvaluation)
		defer cancel()

		forged := consensustest.Must(next.List.Sign(consensustest.Key("a stranger")))
		if err := m.AcceptNationalLists(ctx, [][]byte{forged}); refusalCode(err) != trust.ThresholdMissed {
			t.Fatalf("AcceptNationalLists(a forged list) = %v, want %s", err, trust.ThresholdMissed)
		}

		errCh := make(chan error, 1)
		go func() { errCh <- m.AcceptNationalLists(ctx, [][]byte{next.Raw}) }()
		synctest.Wait()
		c.stop(m)
		if err := <-errCh; !errors.Is(err, ErrClosed) {
			t.Errorf("AcceptNationalLists() during a shutdown = %v, want %v", err, ErrClosed)
		}

		c.start(m)
		assertNationalList(t, c.leader().View(), previous)
		assertFindingsAreCurrent(t, m.View(), local)
	})
}

// assertFindingsAreCurrent compares a province's stored findings with a full evaluation.
func assertFindingsAreCurrent(t *testing.T, view *registry.View, code trust.Province) {
	t.Helper()
	p := view.Provinces[code]
	want := list.ComputeFindings(consensustest.Must(p.List.ReadDocument()), p.Entry, view.National.Roots)
	if !reflect.DeepEqual(p.List.Findings, want) {
		t.Errorf("under national list %d, the findings differ from a full evaluation", view.National.Sequence)
	}
}

// After each change to the national roots, the stored findings about the local trust list equal
// those of a full evaluation. Its anchors chain to the first root.
func TestFindingsFollowTheRoots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		root := c.world.Root.Certificate
		removeRoot := func(l *national.List) { l.Roots = l.Roots[1:] }
		restoreRoot := func(l *national.List) { l.Roots = append(slices.Clone(l.Roots), root.Raw) }
		revokeRoot := func(l *national.List) {
			addUnrelatedRoot(l)
			l.RevokedCertificates = []national.RootCRL{{
				Issuer:     root.RawSubject,
				Series:     trust.Digest{1},
				ThisUpdate: l.Issued,
				Entries: []national.Revocation{
					{Serial: national.SerialOf(root.SerialDER), Since: l.Issued, Reason: certs.KeyCompromise},
				},
			}}
		}

		for _, change := range []func(*national.List){addUnrelatedRoot, removeRoot, restoreRoot, revokeRoot} {
			assertNoError(t, m.AcceptNationalLists(t.Context(), [][]byte{c.world.NextNational(change).Raw}))
			assertFindingsAreCurrent(t, m.View(), local)
		}
	})
}

// A slowContext lets time pass whenever an evaluation asks for its Done channel.
type slowContext struct{ context.Context }

func (c slowContext) Done() <-chan struct{} {
	time.Sleep(time.Second)
	return c.Context.Done()
}

// A command is dated after the evaluation of its trust list, during which slowContext lets time
// pass.
func TestUpdateGetsItsTimeAfterItsEvaluation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		p := c.world.Provinces[foreign]
		listDoc := p.NextList(nil)
		headDoc := p.NextHead(now(), nil)
		tx := m.ReadTx()
		defer tx.Close()

		update := newFullUpdate(p, listDoc)
		command, err := m.verifier.VerifyUpdate(slowContext{t.Context()}, tx, update, headDoc, listDoc)
		assertNoError(t, err)
		if got := state.CommandTime(command); got != now() {
			t.Errorf("the command has the time %s, want %s", got, now())
		}
	})
}

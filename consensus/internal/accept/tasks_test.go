package accept

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A stuckProposer returns ErrBusy once the write is cancelled, and does nothing before that.
type stuckProposer struct{ Proposer }

func (stuckProposer) VerifyAndCommit(ctx context.Context, _ func(*state.ReadTx) (any, error)) (state.Reply, error) {
	<-ctx.Done()
	return state.Reply{}, state.ErrBusy
}

// If an evaluation ended with its caller, each retry would start from the beginning.
func TestEvaluationOutlastsItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.cfg.Proposer = stuckProposer{}
		withList := NewUpdateRequest(c.nextUpdate(c.foreign.NextList(nil), 0))
		withoutList := NewUpdateRequest(c.nextUpdate(nil, 0))
		assertResult := func(what string, request UpdateRequest, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			if _, err := c.AcceptUpdate(ctx, request); !errors.Is(err, want) {
				t.Errorf("AcceptUpdate(%s) = %v, want %v", what, err, want)
			}
		}

		assertResult("without a list", withoutList, state.ErrBusy)
		assertResult("with a list", withList, state.ErrUnknownOutcome)
		assertResult("while the list is being evaluated", withList, state.ErrBusy)

		time.AfterFunc(time.Second, c.Close)
		if err := c.publish(c.local.NextList(nil)); !errors.Is(err, state.ErrClosed) {
			t.Errorf("PublishTrustList(during a shutdown) = %v, want ErrClosed", err)
		}

		assertResult("after a shutdown", withList, state.ErrClosed)
	})
}

// A command is verified again if the state has changed meanwhile. Its lists are then not evaluated
// again, so the second attempt succeeds even though no evaluation can run.
func TestRetryReusesTheEvaluation(t *testing.T) {
	c := newClusterWithHead(t)
	narrowedList := c.world.NextNational(func(l *national.List) { l.Provinces[1].Types = []string{"12*"} })
	localList := c.local.NextList(nil)
	tx := c.cfg.Source.ReadTx()
	defer tx.Close()

	verifyNational := func(ctx context.Context) error {
		_, err := c.VerifyNationalLists(ctx, tx, []*national.Document{narrowedList})
		return err
	}
	evaluate := func(ctx context.Context, doc *list.Document) error {
		_, err := c.EvaluateNewList(ctx, tx, tx.View.Provinces[local], doc, nil)
		return err
	}

	must(0, verifyNational(t.Context()))
	must(0, evaluate(t.Context(), localList))

	c.smallListSem <- struct{}{}
	cancelledCtx, cancel := context.WithCancel(t.Context())
	cancel()

	if err := verifyNational(cancelledCtx); err != nil {
		t.Errorf("VerifyNationalLists(again) = %v, want nil", err)
	}

	if err := evaluate(cancelledCtx, localList); err != nil {
		t.Errorf("EvaluateNewList(again) = %v, want nil", err)
	}

	if err := evaluate(cancelledCtx, c.local.NextList(nil)); !errors.Is(err, state.ErrBusy) {
		t.Errorf("EvaluateNewList(a different list) = %v, want ErrBusy", err)
	}
}

// A forwarding node tries the next leader only after ErrClosed.
func TestBusyTaskIsNotReportedAsClosed(t *testing.T) {
	group := newTaskGroup()
	defer group.close()

	busyTask := func(context.Context) (state.Reply, error) { return state.Reply{}, state.ErrBusy }
	if _, err := group.run(t.Context(), func() {}, busyTask); !errors.Is(err, state.ErrBusy) {
		t.Errorf("run() = %v, want ErrBusy", err)
	}
}

func TestRetryWhileCounting(t *testing.T) {
	cancelledCtx, cancel := context.WithCancel(t.Context())
	cancel()

	for _, test := range []struct {
		name string
		ctx  context.Context
		want error
	}{
		{"the caller waits", t.Context(), nil},
		{"the caller has given up", cancelledCtx, state.ErrCountInProgress},
	} {
		results := []error{state.ErrCountInProgress, state.ErrCountInProgress, nil}
		err := RetryWhileCounting(test.ctx, func() (state.Reply, error) {
			next := results[0]
			results = results[1:]
			return state.Reply{}, next
		})
		if !errors.Is(err, test.want) {
			t.Errorf("%s: RetryWhileCounting() = %v, want %v", test.name, err, test.want)
		}
	}
}

package bench

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust/ask"
)

const (
	serviceClients = 32
	hungQuestions  = 128 // twice as many as a node sends to one home
)

// A ServicesReport is the output of `hutong-bench services`.
type ServicesReport struct {
	Cores              int             `json:"cores"`
	RoundTripMs        float64         `json:"roundTripMs"` // p50 of an empty HTTP request
	InstantStore       QuestionLatency `json:"instantStore"`
	DelayedStore       QuestionLatency `json:"delayedStore"`
	QuestionsPerSecond float64         `json:"questionsPerSecond"` // with the instant store
	// The same measurements with the instant store, while the store of a third province hangs.
	BesideHanging          QuestionLatency `json:"besideHangingHome"`
	PerSecondBesideHanging float64         `json:"questionsPerSecondBesideHangingHome"`
}

// A QuestionLatency compares a question through two nodes with a direct call of the store. Both have one client.
type QuestionLatency struct {
	StoreP50Ms float64 `json:"storeP50Ms"`
	P50Ms      float64 `json:"p50Ms"`
	P99Ms      float64 `json:"p99Ms"`
	OfTarget   float64 `json:"ofTarget"` // P50Ms / (3 × StoreP50Ms + round trip); the target is at most 1
}

// Services measures each workload for d. delay is the time that the delayed store needs for an answer.
func Services(ctx context.Context, d, delay time.Duration) (*ServicesReport, error) {
	r := &ServicesReport{Cores: cores()}
	return r, withServices(ctx, delay, func(s *serviceFixture) error {
		clients := func(n int, call func(context.Context, string) error, argument string) *workload {
			return newWorkload(n, 1, func(int) func() error { return func() error { return call(ctx, argument) } })
		}
		trip, many := clients(1, s.get, "/livez"), clients(serviceClients, s.askNode, s.instant)
		store, one := clients(1, s.askStore, s.instant), clients(1, s.askNode, s.instant)
		delayedStore, delayed := clients(1, s.askStore, s.delayed), clients(1, s.askNode, s.delayed)
		if err := alternate(ctx, d, trip, store, one, delayedStore, delayed, many); err != nil {
			return err
		}
		r.RoundTripMs, _ = trip.latencies().percentiles(time.Millisecond, 3)
		r.InstantStore, r.DelayedStore, r.QuestionsPerSecond = r.latency(store, one), r.latency(delayedStore, delayed), many.rate()

		hanging, stop := context.WithCancelCause(ctx)
		var group sync.WaitGroup
		defer group.Wait()
		defer stop(nil)
		for range hungQuestions {
			group.Go(func() { stop(s.askHanging(hanging)) })
		}
		if err := alternate(ctx, d, store, one, many); err != nil {
			return err
		}
		r.BesideHanging, r.PerSecondBesideHanging = r.latency(store, one), many.rate()
		if err := context.Cause(hanging); err != nil {
			return err
		}
		return require(s.hung.Load(), "no question reached the hanging store")
	})
}

// askHanging asks the hanging home at most once a second, until ctx ends or an answer is wrong.
func (s *serviceFixture) askHanging(ctx context.Context) error {
	for tick := time.Tick(time.Second); ; <-tick {
		a, err := s.question(ctx, s.hanging)
		if err != nil {
			return err
		}
		if err := require(a.Outcome == ask.TryLater, "the hanging home gave "+string(a.Outcome)); err != nil {
			return err
		}
	}
}

func (r *ServicesReport) latency(store, node *workload) (l QuestionLatency) {
	l.StoreP50Ms, _ = store.latencies().percentiles(time.Millisecond, 3)
	l.P50Ms, l.P99Ms = node.latencies().percentiles(time.Millisecond, 3)
	l.OfTarget = round(l.P50Ms/(3*l.StoreP50Ms+r.RoundTripMs), 2)
	return l
}

// Print writes the report as text.
func (r *ServicesReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%.0f questions a second on %d cores, %.0f beside a hanging home\n", r.QuestionsPerSecond, r.Cores, r.PerSecondBesideHanging)
	fmt.Fprintf(w, "target for p50: 3 × the store + a round trip of %.3f ms\n", r.RoundTripMs)
	line := func(name string, l QuestionLatency) {
		fmt.Fprintf(w, "%-22s store %.3f ms, question p50 %.3f ms, p99 %.3f ms: %.2f × the target\n", name, l.StoreP50Ms, l.P50Ms, l.P99Ms, l.OfTarget)
	}
	line("delayed store", r.DelayedStore)
	line("instant store", r.InstantStore)
	line("beside a hanging home", r.BesideHanging)
}

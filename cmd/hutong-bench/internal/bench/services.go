package bench

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/trust/ask"
)

const (
	serviceClients = 32
	slowClients    = 512 // as many as a node sends to one home
	hungQuestions  = slowClients + 128
	slowStoreDelay = 200 * time.Millisecond
	storeMaxCalls  = 1024
)

// A ServicesReport is the output of `hutong-bench services`.
type ServicesReport struct {
	Cores       int     `json:"cores"`
	RoundTripMs float64 `json:"roundTripMs"` // p50 of an empty HTTP request
	SyncMs      float64 `json:"syncMs"`      // p50 of an append with fsync; a question needs one, and a holder's code two more

	// With the store of package licences.
	InfoByRight QuestionLatency `json:"infoByRight"`
	InfoByCode  QuestionLatency `json:"infoByCode"`
	SmallCopy   QuestionLatency `json:"smallCopyByCode"` // of a licence without pictures
	LargeCopy   QuestionLatency `json:"largeCopyByCode"` // of a licence with a picture of 256 KiB

	// Info by right, with a store that answers from memory.
	InstantStore       QuestionLatency `json:"instantStore"`
	QuestionsPerSecond float64         `json:"questionsPerSecond"`
	// Status, with that store delayed by 200 ms and 512 clients. The limit of open questions allows 2,560.
	PerSecondWithSlowStore float64 `json:"questionsPerSecondWithSlowStore"`
	MostCallsAtSlowStore   int64   `json:"mostCallsAtSlowStore"` // at once; its maxCalls is 1,024
	// The first two measurements, while the store of another province hangs.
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

// Services measures each workload for d.
func Services(ctx context.Context, d time.Duration) (*ServicesReport, error) {
	r := &ServicesReport{Cores: cores()}
	return r, withServices(ctx, func(s *serviceFixture) error {
		if err := r.measureLatencies(ctx, s, d); err != nil {
			return err
		}
		if err := r.measureSlowStore(ctx, s, d); err != nil {
			return err
		}
		return r.measureRates(ctx, s, d)
	})
}

// A questionPair is one kind of question, to the store alone and through the nodes.
type questionPair struct{ store, nodes *workload }

func (s *serviceFixture) pair(ctx context.Context, l storedLicence, op ask.Operation, byCode bool) questionPair {
	var code string
	p := questionPair{
		store: newWorkload(1, 1, func(int) func() error { return func() error { return s.askStore(ctx, l, op) } }),
		nodes: newWorkload(1, 1, func(int) func() error { return func() error { return s.askNode(ctx, l, op, code) } }),
	}
	if byCode { // the holder's platform gets a code before the office asks
		p.nodes.workers[0].prepare = func() (err error) {
			code, err = s.holderCode(ctx, l)
			return err
		}
	}
	return p
}

func (r *ServicesReport) measureLatencies(ctx context.Context, s *serviceFixture, d time.Duration) error {
	trip := newWorkload(1, 1, func(int) func() error { return func() error { return s.ping(ctx) } })
	disk := newWorkload(1, 1, func(int) func() error { return s.sync })
	pairs := []questionPair{
		s.pair(ctx, s.small, ask.Info, false), s.pair(ctx, s.small, ask.Info, true),
		s.pair(ctx, s.small, ask.Copy, true), s.pair(ctx, s.large, ask.Copy, true),
	}
	all := []*workload{trip, disk}
	for _, p := range pairs {
		all = append(all, p.store, p.nodes)
	}
	if err := alternate(ctx, d, all...); err != nil {
		return err
	}
	r.RoundTripMs, _ = trip.latencies().percentiles(time.Millisecond, 3)
	r.SyncMs, _ = disk.latencies().percentiles(time.Millisecond, 3)
	r.InfoByRight, r.InfoByCode, r.SmallCopy, r.LargeCopy = r.latency(pairs[0]), r.latency(pairs[1]), r.latency(pairs[2]), r.latency(pairs[3])
	return nil
}

func (r *ServicesReport) measureRates(ctx context.Context, s *serviceFixture, d time.Duration) error {
	one := s.pair(ctx, s.instant, ask.Info, false)
	many := newWorkload(serviceClients, 1, func(int) func() error { return one.nodes.workers[0].call })
	if err := alternate(ctx, d, one.store, one.nodes, many); err != nil {
		return err
	}
	r.InstantStore, r.QuestionsPerSecond = r.latency(one), many.rate()

	hanging, stop := context.WithCancelCause(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer stop(nil)
	for range hungQuestions {
		group.Go(func() { stop(s.askHanging(hanging)) })
	}
	if err := alternate(ctx, d, one.store, one.nodes, many); err != nil {
		return err
	}
	r.BesideHanging, r.PerSecondBesideHanging = r.latency(one), many.rate()
	if err := context.Cause(hanging); err != nil {
		return err
	}
	return require(s.hung.Load(), "no question reached the hanging store")
}

// measureSlowStore counts the answers that arrive within d, after the clients have spread out.
func (r *ServicesReport) measureSlowStore(ctx context.Context, s *serviceFixture, d time.Duration) error {
	ctx, stop := context.WithCancelCause(ctx)
	var group sync.WaitGroup
	var answered atomic.Int64
	defer group.Wait()
	defer stop(nil)
	for range slowClients {
		group.Go(func() {
			for ctx.Err() == nil {
				a, err := s.question(ctx, s.slow, ask.Status, "")
				if err == nil && a.Outcome != ask.TryLater { // a node that is busy says so, and that does not count
					err = require(a.Outcome == ask.Answered, "the slow home gave "+a.Reason)
					answered.Add(1)
				}
				if err != nil {
					stop(err)
				}
			}
		})
	}
	after := func(d time.Duration) int64 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return answered.Load()
	}
	before, start := after(5*slowStoreDelay), time.Now()
	r.PerSecondWithSlowStore = round(float64(after(max(d, 5*slowStoreDelay))-before)/time.Since(start).Seconds(), 0)
	r.MostCallsAtSlowStore = s.mostSlow.Load()
	return context.Cause(ctx)
}

// askHanging asks the hanging home at most once a second, until ctx ends or an answer is wrong.
func (s *serviceFixture) askHanging(ctx context.Context) error {
	for tick := time.Tick(time.Second); ; <-tick {
		a, err := s.question(ctx, s.hanging, ask.Info, "")
		if err != nil {
			return err
		}
		if err := require(a.Outcome == ask.TryLater, "the hanging home gave "+string(a.Outcome)); err != nil {
			return err
		}
	}
}

func (r *ServicesReport) latency(p questionPair) (l QuestionLatency) {
	l.StoreP50Ms, _ = p.store.latencies().percentiles(time.Millisecond, 3)
	l.P50Ms, l.P99Ms = p.nodes.latencies().percentiles(time.Millisecond, 3)
	l.OfTarget = round(l.P50Ms/(3*l.StoreP50Ms+r.RoundTripMs), 2)
	return l
}

// Print writes the report as text.
func (r *ServicesReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%.0f questions a second on %d cores, %.0f beside a hanging home\n", r.QuestionsPerSecond, r.Cores, r.PerSecondBesideHanging)
	fmt.Fprintf(w, "%.0f a second with a store that takes 200 ms, which had up to %d calls at once\n", r.PerSecondWithSlowStore, r.MostCallsAtSlowStore)
	fmt.Fprintf(w, "target for p50: 3 × the store + a round trip of %.3f ms; one sync of the disk takes %.3f ms\n", r.RoundTripMs, r.SyncMs)
	line := func(name string, l QuestionLatency) {
		fmt.Fprintf(w, "%-22s store %.3f ms, question p50 %.3f ms, p99 %.3f ms: %.2f × the target\n", name, l.StoreP50Ms, l.P50Ms, l.P99Ms, l.OfTarget)
	}
	line("info by right", r.InfoByRight)
	line("info by code", r.InfoByCode)
	line("small copy by code", r.SmallCopy)
	line("large copy by code", r.LargeCopy)
	line("instant store", r.InstantStore)
	line("beside a hanging home", r.BesideHanging)
}

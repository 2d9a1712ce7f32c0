package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/node/services/adapter"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/verdict"
)

// CodesOptions are the settings of Codes.
type CodesOptions struct {
	Duration time.Duration
	Delay    time.Duration // of each answer of the store
	Limit    int           // the home's maxCalls for its store
	Clients  int
}

// A CodesReport is the output of `hutong-bench codes`.
type CodesReport struct {
	Cores          int     `json:"cores"`
	StoreDelayMs   float64 `json:"storeDelayMs"`
	Clients        int     `json:"clients"`
	StoreLimit     int     `json:"storeLimit"`
	MostOpen       int     `json:"mostOpenAtStore"` // never above StoreLimit
	CodesPerSecond float64 `json:"codesPerSecond"`  // all of them valid
	P50Ms          float64 `json:"p50Ms"`
	P99Ms          float64 `json:"p99Ms"`
}

var benchCode = pattern.Pattern{
	ID: "app", Name: "示例码", Start: "https://app.example/", MinLength: 40, MaxLength: 80, Alphabet: pattern.Alphanumeric, Kind: pattern.Live,
}

// Codes measures the rate of live codes through one province's node to another's store. It fails if a verdict is not valid, if the store
// is called twice for a code, or if it has more calls open than its limit.
func Codes(ctx context.Context, o CodesOptions) (*CodesReport, error) {
	r := &CodesReport{Cores: cores(), StoreDelayMs: milliseconds(o.Delay), Clients: o.Clients, StoreLimit: o.Limit}
	store := &slowStore{delay: o.Delay}
	home := &nodetest.Resolver{Province: homeProvince, Pattern: benchCode, Called: store.call}
	return r, withTempDir(func(dir string) error {
		if err := home.Start(dir); err != nil {
			return err
		}
		defer home.Close()
		home.Store.MaxCalls = o.Limit
		plan := nodetest.Plan{Questions: true, Clusters: []nodetest.ClusterPlan{
			{Province: askingProvince}, {Province: homeProvince, SubjectKey: true, Configure: home.Configure},
		}}
		return withFederation(ctx, plan, func(f *nodetest.Federation) error {
			if err := f.ListResolvers(ctx, home); err != nil {
				return err
			}
			return r.measure(ctx, f, store, o.Duration)
		})
	})
}

func (r *CodesReport) measure(ctx context.Context, f *nodetest.Federation, store *slowStore, d time.Duration) error {
	transport := client.NewTransport()
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost = r.Clients, r.Clients
	defer transport.CloseIdleConnections()
	counter, err := client.New(f.Nodes()[0].Client.Base(), client.Config{HTTP: &http.Client{Transport: transport}})
	if err != nil {
		return err
	}
	scan := func() error {
		v, err := counter.VerifyAs(ctx, f.Askers[askingProvince].Token, verdict.Request{Credential: benchCode.Start + rand.Text(), Purpose: askedPurpose})
		if err != nil || v.Result == verdict.Valid && v.Basis == verdict.ByHome {
			return err
		}
		return require(false, fmt.Sprintf("a good code is %s: %s %s", v.Result, v.Reasons[0].Code, v.Reasons[0].Detail))
	}
	if err := localnet.Retry(ctx, "the first answer", localnet.Timeout, func(context.Context) error { return scan() }); err != nil {
		return err
	}
	// One long turn: between short ones the store would drain.
	newLoad := func(clients int) *workload { return newWorkload(clients, 1, func(int) func() error { return scan }) }
	// All clients are one office. Until it has had 256 hits, the home counts its open questions as misses and allows 300.
	if err := newLoad(min(r.Clients, 256)).turn(d / 4); err != nil {
		return err
	}
	load, before := newLoad(r.Clients), store.calls.Load()
	if err := load.turn(d); err != nil {
		return err
	}
	took := load.latencies()
	r.CodesPerSecond, r.MostOpen = load.rate(), int(store.most.Load())
	r.P50Ms, r.P99Ms = took.percentiles(time.Millisecond, 1)
	if err := require(store.calls.Load()-before == int64(len(took)), "the store was not called once for each code"); err != nil {
		return err
	}
	return require(r.MostOpen <= r.StoreLimit, "the store had more calls open than its limit")
}

// A slowStore counts its calls, and the most that were open at once.
type slowStore struct {
	delay             time.Duration
	calls, open, most atomic.Int64
}

func (s *slowStore) call(adapter.ResolveRequest) string {
	open := s.open.Add(1)
	defer s.open.Add(-1)
	for most := s.most.Load(); open > most && !s.most.CompareAndSwap(most, open); most = s.most.Load() {
	}
	time.Sleep(s.delay)
	return strconv.FormatInt(s.calls.Add(1), 10)
}

// Print writes the report as text.
func (r *CodesReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%.0f codes a second on %d cores, from %d clients: p50 %.1f ms, p99 %.1f ms\n", r.CodesPerSecond, r.Cores, r.Clients, r.P50Ms, r.P99Ms)
	fmt.Fprintf(w, "the store took %.0f ms, and had up to %d of its %d calls open\n", r.StoreDelayMs, r.MostOpen, r.StoreLimit)
}

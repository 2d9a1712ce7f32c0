package bench

import (
	"context"
	"encoding/hex"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	sampleWithin = time.Minute            // for one revocation to reach all nodes
	polledAtOnce = 4                      // nodes; limits the cost of polling and still finds the last node
	counterLag   = 2 * time.Second        // libp2p updates its byte counters once per second
	samplePause  = 700 * time.Millisecond // lets each sample start in a quiet province

	// CPU time is measured for cpuPerSample times the number of samples, up to cpuMax.
	cpuPerSample = 300 * time.Millisecond
	cpuMax       = 6 * time.Second
)

// The authorities of each province.
const (
	sampledIssuer = 0
	loadingIssuer = 1
)

// A Spread is the propagation result for one number of provinces.
type Spread struct {
	Provinces int `json:"provinces"`
	Samples   int `json:"samples"`

	InSync float64 `json:"in_step_s"` // from the start until all nodes are connected and have all lists

	// from the receipt of a revocation until the last node's verdict is invalid
	IdleP50   float64 `json:"everywhere_p50_ms_idle"`
	IdleP99   float64 `json:"everywhere_p99_ms_idle"`
	LoadedP50 float64 `json:"everywhere_p50_ms_loaded"`
	LoadedP99 float64 `json:"everywhere_p99_ms_loaded"`
	Loaded    float64 `json:"loaded_events_per_s"` // acknowledged nationwide during the loaded samples

	// from its last signature until the last node has it; the slowest of three
	National float64 `json:"national_list_everywhere_ms"`

	WirePerEvent    float64 `json:"wire_bytes_per_event"`    // sent under load, per event and receiver
	EncodedPerEvent float64 `json:"encoded_bytes_per_event"` // in a leaf with 32 events

	CPUPerEvent    float64 `json:"cpu_us_per_event"` // of the process, under load without samples; 0 if unavailable
	CPUPerProvince float64 `json:"cpu_us_per_event_and_province"`

	RSS        float64 `json:"rss_mib_per_node"` // of the process after the load, divided by the number of nodes
	Goroutines float64 `json:"goroutines_per_node"`

	idle, loaded latencies // one per sample
}

// wire returns the ratio of bytes sent to encoded bytes, per receiver.
func (s *Spread) wire() float64 { return round(s.WirePerEvent/s.EncodedPerEvent, 2) }

// measureSpread starts n provinces, follows revocations to every node, idle and under load, and
// records the size of the process.
func measureSpread(ctx context.Context, n int, o FederationOptions) (*Spread, error) {
	s := &Spread{Provinces: n, Samples: o.Samples}
	o.Progress(fmt.Sprintf("%d provinces, start-up", n))
	start := time.Now()
	return s, withProvinces(ctx, n, 2, 0, func(f *nodetest.Federation) (err error) {
		s.InSync = round(time.Since(start).Seconds(), 1)
		o.Progress(fmt.Sprintf("%d provinces, revocations, idle", n))
		if s.idle, err = sampleAll(ctx, f, o.Samples); err != nil {
			return err
		}

		o.Progress(fmt.Sprintf("%d provinces, revocations under load", n))
		if err := s.underLoad(ctx, f); err != nil {
			return err
		}

		s.IdleP50, s.IdleP99 = s.idle.percentiles(time.Millisecond, 1)
		s.LoadedP50, s.LoadedP99 = s.loaded.percentiles(time.Millisecond, 1)
		runtime.GC() // exclude the garbage of earlier federations
		debug.FreeOSMemory()
		s.RSS = mib(ownMemory().resident / int64(n))
		s.Goroutines = round(float64(runtime.NumGoroutine())/float64(n), 1)
		o.Progress(fmt.Sprintf("%d provinces, national lists", n))
		return s.publishNational(ctx, f)
	})
}

// publishNational signs three national lists, each through one province, and follows them to every
// node.
func (s *Spread) publishNational(ctx context.Context, f *nodetest.Federation) error {
	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()

	for i := range 3 {
		list := f.NextNational(nil)
		n := f.Clusters[i%len(f.Clusters)].Nodes[0]
		start := time.Time{}
		for _, key := range f.NationalKeys[:list.Threshold] {
			signed := must(list.Sign(key))
			start = time.Now()
			if _, err := n.Client.PostNationalDraft(ctx, signed); err != nil {
				return err
			}
		}

		if err := f.AwaitNational(ctx, list.Sequence); err != nil {
			return err
		}

		s.National = max(s.National, float64(time.Since(start).Milliseconds()))
		_ = delay.Sleep(ctx, counterLag) // every province signs a head that names the list
	}

	return nil
}

// sampleAll revokes credentials one at a time, in each province in turn.
func sampleAll(ctx context.Context, f *nodetest.Federation, samples int) (took latencies, err error) {
	for i := range samples {
		c := f.Clusters[i%len(f.Clusters)]
		d, err := revoke(ctx, f, c)
		if err == nil {
			err = delay.Sleep(ctx, samplePause)
		}

		if err != nil {
			return nil, fmt.Errorf("following a revocation of %s: %w", c.Province, err)
		}

		took = append(took, d)
	}

	return took, nil
}

// revoke revokes a new credential and returns the time from the receipt until the last node's
// verdict is invalid.
func revoke(ctx context.Context, f *nodetest.Federation, home *localnet.Cluster) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleWithin)
	defer cancel()

	a := f.Provinces[home.Province].Authorities[sampledIssuer]
	text, handle := a.Issue()
	expect := func(n *localnet.Node, want verdict.Result) error {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		if err == nil && v.Result != want {
			err = fmt.Errorf("%w: %s %v at %s, want %s", errWrongResult, v.Result, v.Reasons, n.Name, want)
		}

		return err
	}

	if err := expect(home.Nodes[0], verdict.Valid); err != nil {
		return 0, err
	}

	_, err := home.Nodes[0].Client.PushBatch(
		ctx,
		a.Token,
		a.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
	)
	if err != nil {
		return 0, err
	}

	acknowledged := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(polledAtOnce)
	for _, n := range f.Nodes() {
		group.Go(func() error {
			// Poll the status, which is cheaper than a verdict.
			return nodetest.WaitUntil(ctx, n.Name+" has the revocation", func() (bool, error) {
				s, err := n.Client.Status(ctx, a.Province, hex.EncodeToString(handle[:]))
				if err != nil || len(s.Statuses) == 0 {
					return false, err
				}

				return true, expect(n, verdict.Invalid)
			})
		})
	}

	err = group.Wait()
	return time.Since(acknowledged), err
}

// underLoad takes samples under load, and then measures the CPU time of the load alone, including
// its writers. It counts the bytes on the wire during both phases.
func (s *Spread) underLoad(ctx context.Context, f *nodetest.Federation) error {
	before, err := wireBytes(ctx, f)
	if err != nil {
		return err
	}

	var l load
	err = l.during(ctx, f, func(ctx context.Context) (err error) {
		start := time.Now()
		if s.loaded, err = sampleAll(ctx, f, s.Samples); err != nil {
			return err
		}

		cpu := cpuTime()
		events := l.events()
		s.Loaded = round(events/time.Since(start).Seconds(), 1)
		err = delay.Sleep(ctx, min(cpuMax, cpuPerSample*time.Duration(s.Samples)))
		if events = l.events() - events; events > 0 {
			spent := float64((cpuTime() - cpu).Microseconds()) / events
			s.CPUPerEvent = round(spent, 1)
			s.CPUPerProvince = round(spent/float64(s.Provinces), 1)
		}

		return err
	})
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()

	for _, home := range f.Clusters {
		if err := waitLog(ctx, home, f.Nodes(), func() {}); err != nil {
			return err
		}
	}

	after, err := wireBytes(ctx, f)
	s.WirePerEvent = round((after-before)/l.events()/float64(s.Provinces-1), 1)
	s.EncodedPerEvent = round(float64(l.encoded.Load())/l.events(), 1)
	return err
}

// wireBytes waits for the counters to update and returns the bytes that all nodes have sent to each
// other.
func wireBytes(ctx context.Context, f *nodetest.Federation) (sum float64, err error) {
	_ = delay.Sleep(ctx, counterLag) // readMetrics checks ctx
	values, err := readMetrics(ctx, f.Nodes(), `hutong_federation_wire_bytes_total{direction="sent"}`)
	for _, v := range values {
		sum += v
	}

	return sum, err
}

package bench

import (
	"context"
	"encoding/hex"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	sampleTimeout = time.Minute            // for one revocation to reach all nodes
	counterLag    = 2 * time.Second        // libp2p updates its byte counters once per second
	samplePause   = 700 * time.Millisecond // lets each sample start in a quiet province

	// CPU time is measured for cpuWindowPerSample times the number of samples, up to maxCPUWindow.
	cpuWindowPerSample = 300 * time.Millisecond
	maxCPUWindow       = 6 * time.Second
)

// At most maxConcurrentPolls nodes are polled at a time, so that polling takes little CPU time from
// the nodes. The limit ends after pollLimitPeriod; see pollAll.
const (
	maxConcurrentPolls = 4
	pollLimitPeriod    = 500 * time.Millisecond
)

// Indexes into the authorities of each province.
const (
	sampleIssuerIndex = 0
	loadIssuerIndex   = 1
)

// A PropagationResult is the propagation result for one number of provinces.
type PropagationResult struct {
	Provinces int `json:"provinces"`
	Samples   int `json:"samples"`

	InSync float64 `json:"in_step_s"` // from the start until all nodes are connected and have all lists

	// These times run from the receipt of a revocation until the last node's verdict is invalid.
	IdleP50   float64 `json:"everywhere_p50_ms_idle"`
	IdleP99   float64 `json:"everywhere_p99_ms_idle"`
	LoadedP50 float64 `json:"everywhere_p50_ms_loaded"`
	LoadedP99 float64 `json:"everywhere_p99_ms_loaded"`
	Loaded    float64 `json:"loaded_events_per_s"` // acknowledged nationwide during the loaded samples

	// National is the time from the last signature on a national list until the last node has the
	// list, for the slowest of three lists.
	National float64 `json:"national_list_everywhere_ms"`

	WirePerEvent    float64 `json:"wire_bytes_per_event"`    // sent under load, per event and receiver
	EncodedPerEvent float64 `json:"encoded_bytes_per_event"` // in a leaf with 32 events

	CPUPerEvent    float64 `json:"cpu_us_per_event"` // of the process, under load without samples; 0 if unavailable
	CPUPerProvince float64 `json:"cpu_us_per_event_and_province"`

	RSS        float64 `json:"rss_mib_per_node"` // of the process after the load, divided by the number of nodes
	Goroutines float64 `json:"goroutines_per_node"`

	idleLatencies, loadedLatencies latencies // one per sample
}

// wireRatio returns the ratio of bytes sent to encoded bytes, per receiver.
func (r *PropagationResult) wireRatio() float64 { return round(r.WirePerEvent/r.EncodedPerEvent, 2) }

// measurePropagation starts n provinces, follows revocations to every node, idle and under load,
// and records the size of the process.
func measurePropagation(ctx context.Context, n int, opts FederationOptions) (*PropagationResult, error) {
	result := &PropagationResult{Provinces: n, Samples: opts.Samples}
	opts.Progress(fmt.Sprintf("%d provinces, start-up", n))
	start := time.Now()
	plan := planProvinces(n, 2, 0)
	return result, withLinkedProvinces(ctx, plan, opts.link(), func(f *nodetest.Federation) (err error) {
		result.InSync = round(time.Since(start).Seconds(), 1)
		opts.Progress(fmt.Sprintf("%d provinces, revocations, idle", n))
		if result.idleLatencies, err = timeRevocations(ctx, f, opts.Samples); err != nil {
			return err
		}

		opts.Progress(fmt.Sprintf("%d provinces, revocations under load", n))
		if err := result.measureUnderLoad(ctx, f); err != nil {
			return err
		}

		result.IdleP50, result.IdleP99 = result.idleLatencies.percentiles(time.Millisecond, 1)
		result.LoadedP50, result.LoadedP99 = result.loadedLatencies.percentiles(time.Millisecond, 1)
		runtime.GC() // exclude the garbage of earlier federations
		debug.FreeOSMemory()
		result.RSS = mib(selfMemory().resident / int64(n))
		result.Goroutines = round(float64(runtime.NumGoroutine())/float64(n), 1)
		opts.Progress(fmt.Sprintf("%d provinces, national lists", n))
		return result.measureNationalLists(ctx, f)
	})
}

// measureNationalLists signs three national lists, each through one province, and follows them to
// every node.
func (r *PropagationResult) measureNationalLists(ctx context.Context, f *nodetest.Federation) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	for i := range 3 {
		list := f.NextNational(nil)
		n := f.Clusters[i%len(f.Clusters)].Nodes[0]
		start := time.Time{}
		for _, key := range f.NationalKeys[:list.Threshold] {
			signedList := must(list.Sign(key))
			start = time.Now()
			if _, err := n.Client.PostNationalDraft(ctx, signedList); err != nil {
				return err
			}
		}

		if err := f.WaitForNational(ctx, list.Sequence); err != nil {
			return err
		}

		r.National = max(r.National, float64(time.Since(start).Milliseconds()))
		_ = delay.Sleep(ctx, counterLag) // every province signs a head that names the list
	}

	return nil
}

// timeRevocations times revocations one at a time, in each province in turn.
func timeRevocations(ctx context.Context, f *nodetest.Federation, count int) (durations latencies, err error) {
	for i := range count {
		c := f.Clusters[i%len(f.Clusters)]
		d, err := timeRevocation(ctx, f, c)
		if err != nil {
			return nil, fmt.Errorf("timing a revocation in %s: %w", c.Province, err)
		}

		if err := delay.Sleep(ctx, samplePause); err != nil {
			return nil, fmt.Errorf("timing a revocation in %s: %w", c.Province, err)
		}

		durations = append(durations, d)
	}

	return durations, nil
}

// timeRevocation revokes a new credential and returns the time from the receipt until the last
// node's verdict is invalid.
func timeRevocation(ctx context.Context, f *nodetest.Federation, home *localnet.Cluster) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()

	authority := f.Provinces[home.Province].Authorities[sampleIssuerIndex]
	text, handle := authority.Issue()
	expect := func(n *localnet.Node, want verdict.Result) error {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		if err != nil {
			return err
		}

		if v.Result != want {
			return fmt.Errorf("%w: %s %v at %s, expected %s", errWrongResult, v.Result, v.Reasons, n.Name, want)
		}

		return nil
	}

	if err := expect(home.Nodes[0], verdict.Valid); err != nil {
		return 0, err
	}

	_, err := home.Nodes[0].Client.PushBatch(
		ctx,
		authority.Token,
		authority.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
	)
	if err != nil {
		return 0, err
	}

	acknowledgedAt := time.Now()
	err = pollAll(ctx, f.Nodes(), func(ctx context.Context, n *localnet.Node) error {
		// Poll the status, which is cheaper than a verdict.
		return nodetest.WaitFor(ctx, n.Name+" has the revocation", func() (bool, error) {
			s, err := n.Client.Status(ctx, authority.Province, hex.EncodeToString(handle[:]))
			if err != nil {
				return false, err
			}

			if len(s.Statuses) == 0 {
				return false, nil
			}

			return true, expect(n, verdict.Invalid)
		})
	})

	return time.Since(acknowledgedAt), err
}

// pollAll calls poll for each node, and returns the first error. It starts with a few nodes at a
// time, and polls all remaining nodes at once after pollLimitPeriod. While the cores are saturated,
// a request can take most of a second. Polling 34 nodes in turn would then take over ten seconds,
// long after the revocation has arrived everywhere.
func pollAll(ctx context.Context, nodes []*localnet.Node, poll func(context.Context, *localnet.Node) error) error {
	group, ctx := errgroup.WithContext(ctx)
	limitCtx, cancel := context.WithTimeout(ctx, pollLimitPeriod)
	defer cancel()

	slots := semaphore.NewWeighted(maxConcurrentPolls)
	for _, n := range nodes {
		hasSlot := slots.Acquire(limitCtx, 1) == nil
		group.Go(func() error {
			if hasSlot {
				defer slots.Release(1)
			}

			return poll(ctx, n)
		})
	}

	return group.Wait()
}

// measureUnderLoad takes samples under load, and then measures the CPU time of the load alone,
// including its writers. It counts the bytes on the wire during both phases.
func (r *PropagationResult) measureUnderLoad(ctx context.Context, f *nodetest.Federation) error {
	bytesBefore, err := readWireBytes(ctx, f)
	if err != nil {
		return err
	}

	var load steadyLoad
	err = load.runDuring(ctx, f, func(ctx context.Context) (err error) {
		start := time.Now()
		if r.loadedLatencies, err = timeRevocations(ctx, f, r.Samples); err != nil {
			return err
		}

		cpuBefore := selfCPUTime()
		events := load.eventCount()
		r.Loaded = round(events/time.Since(start).Seconds(), 1)
		err = delay.Sleep(ctx, min(maxCPUWindow, cpuWindowPerSample*time.Duration(r.Samples)))
		if events = load.eventCount() - events; events > 0 {
			cpuPerEvent := float64((selfCPUTime() - cpuBefore).Microseconds()) / events
			r.CPUPerEvent = round(cpuPerEvent, 1)
			r.CPUPerProvince = round(cpuPerEvent/float64(r.Provinces), 1)
		}

		return err
	})
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	for _, home := range f.Clusters {
		if err := waitForLog(ctx, home, f.Nodes(), func() {}); err != nil {
			return err
		}
	}

	bytesAfter, err := readWireBytes(ctx, f)
	r.WirePerEvent = round((bytesAfter-bytesBefore)/load.eventCount()/float64(r.Provinces-1), 1)
	r.EncodedPerEvent = round(float64(load.encodedBytes.Load())/load.eventCount(), 1)
	return err
}

// readWireBytes waits for the counters to update and returns the bytes that all nodes have sent to
// each other.
func readWireBytes(ctx context.Context, f *nodetest.Federation) (sum float64, err error) {
	_ = delay.Sleep(ctx, counterLag) // readMetrics checks ctx
	values, err := readMetrics(ctx, f.Nodes(), `hutong_federation_wire_bytes_total{direction="sent"}`)
	for _, v := range values {
		sum += v
	}

	return sum, err
}

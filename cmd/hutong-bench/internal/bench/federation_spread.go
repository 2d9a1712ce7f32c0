package bench

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/nodetest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	sampleWithin = time.Minute // for one revocation to be everywhere
	askAgain     = 20 * time.Millisecond
	askedAtOnce  = 4                      // nodes; when one has it, the next is asked. The last to have it is found all the same, and asking costs what it is to measure
	counted      = 2 * time.Second        // until libp2p's counters, which it brings up to date every second, have all that was sent
	samplePause  = 700 * time.Millisecond // between two, so that each finds a quiet province
)

// The authorities of each province.
const (
	sampledIssuer = 0
	loadingIssuer = 1
)

// A Spread is what was measured with one number of provinces.
type Spread struct {
	Provinces int `json:"provinces"`
	Samples   int `json:"samples"`

	InStep float64 `json:"in_step_s"` // from the start of all nodes until each is connected with all and holds all lists

	IdleP50   float64 `json:"everywhere_p50_ms_idle"` // from the receipt of a revocation until the last node's verdict is invalid
	IdleP99   float64 `json:"everywhere_p99_ms_idle"`
	LoadedP50 float64 `json:"everywhere_p50_ms_loaded"`
	LoadedP99 float64 `json:"everywhere_p99_ms_loaded"`
	Loaded    float64 `json:"loaded_events_per_s"` // that were acknowledged nationwide meanwhile

	WirePerEvent    float64 `json:"wire_bytes_per_event"`    // of the loaded phase: sent by all nodes, an event and receiver
	EncodedPerEvent float64 `json:"encoded_bytes_per_event"` // of a leaf with a batch of 32, an event

	CPUPerEvent    float64 `json:"cpu_us_per_event"` // of the process, under load while nobody asks; 0 where the system does not say
	CPUPerProvince float64 `json:"cpu_us_per_event_and_province"`

	RSS        float64 `json:"rss_mib_per_node"` // after the loaded phase, of the process, by the number of nodes
	Goroutines float64 `json:"goroutines_per_node"`

	idle, loaded []time.Duration // of each sample, until the last node said invalid
}

// wire is what went over the wire in relation to the leaves, as encoded, times their receivers.
func (s *Spread) wire() float64 { return hundredths(s.WirePerEvent / s.EncodedPerEvent) }

// measureSpread starts n provinces, follows revocations to every node, idle and under load, and weighs the process.
func measureSpread(ctx context.Context, n int, o FederationOptions) (*Spread, error) {
	s := &Spread{Provinces: n, Samples: o.Samples}
	o.Progress(fmt.Sprintf("%d provinces get in step", n))
	begun := time.Now()
	return s, withFederation(ctx, n, 2, 0, func(f *nodetest.Federation) (err error) {
		s.InStep = tenths(time.Since(begun).Seconds())
		o.Progress(fmt.Sprintf("%d provinces, revocations, idle", n))
		if s.idle, err = sampleAll(ctx, f, o.Samples); err != nil {
			return err
		}
		s.IdleP50, s.IdleP99 = spread(s.idle)
		o.Progress(fmt.Sprintf("%d provinces, revocations under load", n))
		if err := s.underLoad(ctx, f); err != nil {
			return err
		}
		runtime.GC() // what the provinces before left behind is not these
		debug.FreeOSMemory()
		now, _ := memory(os.Getpid())
		s.RSS = mib(now / int64(n))
		s.Goroutines = tenths(float64(runtime.NumGoroutine()) / float64(n))
		return nil
	})
}

// spread returns median and 99th percentile in milliseconds.
func spread(took []time.Duration) (p50, p99 float64) {
	c := contender{workers: []*worker{{took: took}}}
	a, b := c.percentiles()
	return tenths(float64(a.Microseconds()) / 1000), tenths(float64(b.Microseconds()) / 1000)
}

// sampleAll revokes one credential after the other, of each province in turn.
func sampleAll(ctx context.Context, f *nodetest.Federation, samples int) (took []time.Duration, err error) {
	for i := range samples {
		c := f.Clusters[i%len(f.Clusters)]
		a := f.Jurisdiction(c.Province).Authorities[sampledIssuer]
		d, err := revoke(ctx, f, c, a)
		if err != nil {
			return nil, fmt.Errorf("following a revocation of %s: %w", c.Province, err)
		}
		took = append(took, d)
		if err := wait(ctx, samplePause); err != nil {
			return nil, err
		}
	}
	return took, nil
}

// wait lets d pass.
func wait(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// revoke revokes one credential and returns how long it took from the receipt until the last node called it invalid.
func revoke(ctx context.Context, f *nodetest.Federation, home *nodetest.Cluster, a *nodetest.Authority) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleWithin)
	defer cancel()
	claims := a.Claims()
	text, err := a.Issue(claims)
	if err != nil {
		return 0, err
	}
	v, err := home.Nodes[0].Client.Verify(ctx, verdict.Request{Credential: text})
	if err != nil {
		return 0, err
	}
	if v.Result != verdict.Valid {
		return 0, fmt.Errorf("%w: a fresh credential is %s at home: %v", errWrongAnswer, v.Result, v.Reasons)
	}
	signed, err := a.Batch(nodetest.Change(claims.Handle, statuslog.StatusRevoked))
	if err != nil {
		return 0, err
	}
	if _, err := home.Nodes[0].Client.PushBatch(ctx, a.Token, signed); err != nil {
		return 0, err
	}
	receipt := time.Now()
	took := make([]time.Duration, len(f.Clusters))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(askedAtOnce)
	for i, c := range f.Clusters {
		group.Go(func() error {
			err := untilInvalid(ctx, c.Nodes[0], a, claims, text)
			took[i] = time.Since(receipt)
			return err
		})
	}
	err = group.Wait()
	return slices.Max(took), err
}

// untilInvalid asks for the status, which costs the node little, until it has one, and then for the verdict.
func untilInvalid(ctx context.Context, n *nodetest.Node, a *nodetest.Authority, claims qrcode.Claims, text string) error {
	tick := time.NewTicker(askAgain)
	defer tick.Stop()
	for {
		s, err := n.Client.Status(ctx, a.Province, hex.EncodeToString(claims.Handle[:]))
		if err != nil {
			return err
		}
		if len(s.Statuses) > 0 {
			v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
			if err == nil && v.Result != verdict.Invalid {
				err = fmt.Errorf("%w: a revoked credential is %s at %s", errWrongAnswer, v.Result, n.Name)
			}
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// underLoad samples while every province's other authority pushes its part of the nationwide load, then lets the load go
// on alone for a while to see what it costs, and counts what goes over the wire in all that time.
func (s *Spread) underLoad(ctx context.Context, f *nodetest.Federation) (err error) {
	if err := wait(ctx, counted); err != nil {
		return err
	}
	before, err := wireBytes(ctx, f)
	if err != nil {
		return err
	}
	l := startLoad(ctx, f)
	begun := time.Now()
	s.loaded, err = sampleAll(l.ctx, f, s.Samples)
	took := time.Since(begun)
	events := float64(l.batches.Load() * loadBatch)
	if err == nil {
		err = s.weigh(l)
	}
	if err := errors.Join(l.stop(), err); err != nil {
		return err
	}
	s.LoadedP50, s.LoadedP99 = spread(s.loaded)
	s.Loaded = tenths(events / took.Seconds())
	if err := logsInStep(ctx, f); err != nil {
		return err
	}
	if err := wait(ctx, counted); err != nil {
		return err
	}
	after, err := wireBytes(ctx, f)
	if err != nil {
		return err
	}
	events = float64(l.batches.Load() * loadBatch)
	s.WirePerEvent = tenths((after - before) / events / float64(s.Provinces-1))
	s.EncodedPerEvent = tenths(float64(l.encoded.Load()) / events)
	return nil
}

// The process's CPU time is measured for so long for each sample, up to weighMost.
const (
	weighEach = 300 * time.Millisecond
	weighMost = 6 * time.Second
)

// weigh notes the CPU time that an event costs while nobody asks for verdicts: of the process, writers included.
func (s *Spread) weigh(l *load) error {
	cpu, events := cpuTime(), l.batches.Load()
	if err := wait(l.ctx, min(weighMost, weighEach*time.Duration(s.Samples))); err != nil {
		return err
	}
	if events = loadBatch * (l.batches.Load() - events); events > 0 {
		spent := float64((cpuTime() - cpu).Microseconds()) / float64(events)
		s.CPUPerEvent, s.CPUPerProvince = tenths(spent), tenths(spent/float64(s.Provinces))
	}
	return nil
}

func hundredths(x float64) float64 { return float64(int64(100*x+0.5)) / 100 }

// wireBytes is what all nodes have sent to each other so far.
func wireBytes(ctx context.Context, f *nodetest.Federation) (sum float64, err error) {
	for _, c := range f.Clusters {
		text, err := c.Nodes[0].Client.Raw(ctx, "/metrics")
		if err != nil {
			return 0, err
		}
		value, err := metric(string(text), `hutong_federation_wire_bytes_total{direction="sent"}`)
		if err != nil {
			return 0, err
		}
		sum += value
	}
	return sum, nil
}

// metric finds one value in the Prometheus text format.
func metric(text, name string) (float64, error) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(rest), 64)
		}
	}
	return 0, fmt.Errorf("the node shows no metric %s", name)
}

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// FederationOptions configures Federation.
type FederationOptions struct {
	Provinces []int              // federation sizes to measure, 2 to MaxProvinces
	Samples   int                // revocations timed per size, idle and again under load
	Events    []int              // catch-up sizes to measure
	Singles   int                // single-event batches in each catch-up
	CacheMiB  int                // per node during the catch-up; 0 means the default
	Progress  func(stage string) // also receives intermediate figures, in case a long run is interrupted
}

func (o FederationOptions) check() error {
	if len(o.Provinces) == 0 || len(o.Events) == 0 {
		return errors.New("--provinces and --events each need at least one number")
	}

	if err := inRange("provinces", 2, MaxProvinces, o.Provinces...); err != nil {
		return err
	}

	if err := inRange("events", smallBatch, MaxEvents, o.Events...); err != nil {
		return err
	}

	if err := inRange("samples", 1, 10_000, o.Samples); err != nil {
		return err
	}

	if err := inRange("singles", 1, MaxEvents, o.Singles); err != nil {
		return err
	}

	return inRange("cache-mib", 8, 1<<16, cmp.Or(o.CacheMiB, 8))
}

// MaxProvinces is the number of provinces in GB/T 2260.
const MaxProvinces = 34

const (
	auditShare    = 0.03 // of a core, for all nodes together
	loadPerSecond = 1000 // events nationwide
	loadBatch     = 32
	syncWithin    = 5 * time.Minute
)

// A FederationReport is the output of `hutong-bench federation`. Figures and Ratios repeat the last
// Spread and the last CatchUp.
type FederationReport struct {
	Bench    string            `json:"bench"`
	Figures  FederationFigures `json:"figures"`
	Ratios   FederationRatios  `json:"ratios"`
	Spreads  []*Spread         `json:"spreads"`
	CatchUps []*CatchUp        `json:"catchups"`
}

// FederationFigures are absolute results. All nodes and their HTTP clients share one process.
type FederationFigures struct {
	Spread
	CatchUp
	Cores int `json:"cores"`
}

// FederationRatios are results that depend less on the machine's speed.
type FederationRatios struct {
	Wire           float64 `json:"wire_over_encoded"`
	CatchUp        float64 `json:"catchup_over_local"`
	CatchUpSingles float64 `json:"catchup_singles_over_local"`
}

// Federation measures single-node provinces that run in this process, with real disks and TCP on
// loopback.
func Federation(ctx context.Context, o FederationOptions) (*FederationReport, error) {
	if err := o.check(); err != nil {
		return nil, err
	}

	r := &FederationReport{Bench: "federation"}
	r.Figures.Cores = cores()
	for _, n := range o.Provinces {
		s, err := measureSpread(ctx, n, o)
		if err != nil {
			return nil, fmt.Errorf("measuring propagation over %d provinces: %w", n, err)
		}

		o.Progress(fmt.Sprintf(
			"%d provinces: everywhere after %.0f ms (p99 %.0f) idle, %.0f ms (p99 %.0f) with %.0f events per second; wire × %.2f; "+
				"a national list after %.0f ms",
			s.Provinces,
			s.IdleP50,
			s.IdleP99,
			s.LoadedP50,
			s.LoadedP99,
			s.Loaded,
			s.wire(),
			s.National,
		))
		r.Spreads = append(r.Spreads, s)
		r.Figures.Spread = *s
		r.Ratios.Wire = s.wire()
	}

	for _, n := range o.Events {
		c, err := measureCatchUp(ctx, n, o)
		if err != nil {
			return nil, fmt.Errorf("measuring the catch-up with %d events: %w", n, err)
		}

		o.Progress(fmt.Sprintf("%d events: %.0f per second written locally, %.0f during catch-up",
			c.Events, c.LocalBulk, c.Bulk))
		r.CatchUps = append(r.CatchUps, c)
		r.Figures.CatchUp = *c
		r.Ratios.CatchUp = c.overLocal()
		r.Ratios.CatchUpSingles = c.singlesOverLocal()
	}

	return r, nil
}

// withProvinces calls use with the first n provinces, once every node is connected to all others
// and has all lists. cacheMiB is per node; 0 means the default.
func withProvinces(ctx context.Context, n, authorities, cacheMiB int, use func(*nodetest.Federation) error) error {
	return withConnected(ctx, planProvinces(n, authorities, cacheMiB), use)
}

func planProvinces(n, authorities, cacheMiB int) nodetest.Plan {
	configure := func(cfg *config.Config) {
		// The nodes split one node's audit budget. Otherwise 34 audits would use a whole core.
		cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
		cfg.Disk.CacheMiB = cacheMiB
		cfg.Disk.AuditCPUShare = auditShare / float64(n)
	}

	var plan nodetest.Plan
	for _, code := range provincesExcept("100000")[:n] {
		plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{
			Province:    code,
			Authorities: grants("issuer-", authorities),
			Configure:   configure,
		})
	}

	return plan
}

func withConnected(ctx context.Context, plan nodetest.Plan, use func(*nodetest.Federation) error) error {
	return withFederation(ctx, plan, func(f *nodetest.Federation) error {
		ctx, cancel := context.WithTimeout(ctx, syncWithin)
		defer cancel()

		for _, node := range f.Nodes() {
			connected := func() (bool, error) {
				state, err := node.Client.Node(ctx)
				return state.Connected == len(plan.Clusters)-1, err
			}

			if err := f.WaitForLists(ctx, node); err != nil {
				return err
			}

			if err := nodetest.WaitUntil(ctx, node.Name+" is connected to all peers", connected); err != nil {
				return err
			}
		}

		return use(f)
	})
}

func provincesExcept(code trust.Province) []trust.Province {
	return slices.DeleteFunc(identifier.Provinces(), func(p trust.Province) bool { return p == code })
}

// waitLog waits until the nodes have accepted the current log of home. observe is called after each
// poll.
func waitLog(ctx context.Context, home *localnet.Cluster, nodes []*localnet.Node, observe func()) error {
	want, _, err := home.Nodes[0].ProvinceState(ctx, home.Province)
	for i := 0; i < len(nodes) && err == nil; i++ {
		err = nodetest.WaitUntil(ctx, nodes[i].Name+" has the log of "+string(home.Province), func() (bool, error) {
			have, _, err := nodes[i].ProvinceState(ctx, home.Province)
			observe()
			return have.Log.Size >= want.Log.Size, err
		})
	}

	return err
}

// Print writes the report as two tables of at most 100 columns.
func (r *FederationReport) Print(w io.Writer) {
	fmt.Fprintf(w, "Single-node provinces, all in this process, on %d cores\n\n", r.Figures.Cores)
	fmt.Fprintf(w, "%-58s", "provinces")
	for _, s := range r.Spreads {
		fmt.Fprintf(w, " %9d", s.Provinces)
	}

	fmt.Fprintln(w)
	line := func(what, format string, of func(*Spread) float64) {
		fmt.Fprintf(w, "%-58s", what)
		for _, s := range r.Spreads {
			fmt.Fprintf(w, " %9s", fmt.Sprintf(format, of(s)))
		}

		fmt.Fprintln(w)
	}

	line("from the start until all are in sync, s", "%.1f", func(s *Spread) float64 { return s.InSync })
	line("from the receipt until invalid everywhere, idle, p50, ms", "%.0f", func(s *Spread) float64 {
		return s.IdleP50
	})

	line("  p99", "%.0f", func(s *Spread) float64 { return s.IdleP99 })
	line(fmt.Sprintf("  at %d events per second nationwide, p50, ms", loadPerSecond), "%.0f", func(s *Spread) float64 {
		return s.LoadedP50
	})

	line("  p99", "%.0f", func(s *Spread) float64 { return s.LoadedP99 })
	line("a national list, last signature to all, slowest of 3, ms", "%.0f", func(s *Spread) float64 {
		return s.National
	})

	line("events per second accepted under load", "%.0f", func(s *Spread) float64 { return s.Loaded })
	line("bytes on the wire per event and receiver", "%.1f", func(s *Spread) float64 { return s.WirePerEvent })
	line("  relative to the encoded event", "%.2f", (*Spread).wire)
	line("CPU per event, all provinces, µs", "%.0f", func(s *Spread) float64 { return s.CPUPerEvent })
	line("  per province, µs", "%.1f", func(s *Spread) float64 { return s.CPUPerProvince })
	line("memory per node, MiB", "%.1f", func(s *Spread) float64 { return s.RSS })
	line("goroutines per node", "%.0f", func(s *Spread) float64 { return s.Goroutines })

	fmt.Fprintf(w, "\n%-34s %10s %10s %6s %11s %9s %9s\n",
		"events per second", "own", "catch-up", "×", "before, MiB", "highest", "mapped")
	for _, c := range r.CatchUps {
		fmt.Fprintf(
			w,
			"%-34s %10.0f %10.0f %6.2f %11.0f %9.0f %9.0f\n",
			fmt.Sprintf("%d in batches of %d", c.Events, smallBatch),
			c.LocalBulk,
			c.Bulk,
			c.overLocal(),
			c.MemoryBefore,
			c.MemoryPeak,
			c.MappedPeak,
		)
		fmt.Fprintf(w, "%-34s %10.0f %10.0f %6.2f\n",
			fmt.Sprintf("%d single events", c.Singles), c.LocalSingles, c.BulkSingles, c.singlesOverLocal())
	}
}

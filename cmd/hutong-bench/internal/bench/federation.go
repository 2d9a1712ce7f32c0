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
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// FederationOptions configures Federation.
type FederationOptions struct {
	ProvinceCounts []int              // federation sizes to measure, 2 to MaxProvinces
	Samples        int                // revocations timed per size, idle and again under load
	EventCounts    []int              // catch-up sizes to measure
	SingleEvents   int                // single-event batches in each catch-up
	CacheMiB       int                // per node during the catch-up; 0 means the default
	LinkMbits      int                // speed of each province's link, in Mbit/s; 0 means no limit
	Latency        time.Duration      // one-way delay between two provinces
	Progress       func(stage string) // also receives intermediate figures, in case a long run is interrupted
}

func (o FederationOptions) validate() error {
	if len(o.ProvinceCounts) == 0 || len(o.EventCounts) == 0 {
		return errors.New("--provinces and --events each need at least one number")
	}

	if err := validateRange("provinces", 2, MaxProvinces, o.ProvinceCounts...); err != nil {
		return err
	}

	if err := validateRange("events", smallBatchSize, MaxEvents, o.EventCounts...); err != nil {
		return err
	}

	if err := validateRange("samples", 1, 10_000, o.Samples); err != nil {
		return err
	}

	if err := validateRange("singles", 1, MaxEvents, o.SingleEvents); err != nil {
		return err
	}

	if err := validateRange("link-mbits", 0, 100_000, o.LinkMbits); err != nil {
		return err
	}

	if o.Latency < 0 || o.Latency > time.Second {
		return fmt.Errorf("--latency is %v, must be between 0s and 1s", o.Latency)
	}

	return validateRange("cache-mib", 8, 1<<16, cmp.Or(o.CacheMiB, 8))
}

// link returns the link of each province. A path consists of two links.
func (o FederationOptions) link() memnet.Link {
	return memnet.Link{BitsPerSecond: int64(o.LinkMbits) * 1e6, Latency: o.Latency / 2}
}

// MaxProvinces is the number of provinces in GB/T 2260.
const MaxProvinces = 34

const (
	auditShare          = 0.03 // of a core, for all nodes together
	loadEventsPerSecond = 1000 // nationwide
	loadBatchSize       = 32
	syncTimeout         = 5 * time.Minute
)

// A FederationReport is the output of `hutong-bench federation`. Figures and Ratios repeat the last
// PropagationResult and the last CatchUp.
type FederationReport struct {
	Bench    string               `json:"bench"`
	Figures  FederationFigures    `json:"figures"`
	Ratios   FederationRatios     `json:"ratios"`
	Spreads  []*PropagationResult `json:"spreads"`
	CatchUps []*CatchUpResult     `json:"catchups"`
}

// FederationFigures are absolute results. All nodes and their HTTP clients share one process.
type FederationFigures struct {
	PropagationResult
	CatchUpResult
	Cores int `json:"cores"`
}

// FederationRatios are results that depend less on the machine's speed.
type FederationRatios struct {
	Wire           float64 `json:"wire_over_encoded"`
	CatchUp        float64 `json:"catchup_over_local"`
	CatchUpSingles float64 `json:"catchup_singles_over_local"`
}

// MeasureFederation measures single-node provinces that run in this process, with real disks. They
// use TCP on loopback, or an in-memory network if opts has a link speed or a latency.
func MeasureFederation(ctx context.Context, opts FederationOptions) (*FederationReport, error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}

	report := &FederationReport{Bench: "federation"}
	report.Figures.Cores = coreCount()
	for _, n := range opts.ProvinceCounts {
		propagation, err := measurePropagation(ctx, n, opts)
		if err != nil {
			return nil, fmt.Errorf("measuring propagation over %d provinces: %w", n, err)
		}

		opts.Progress(fmt.Sprintf(
			"%d provinces: everywhere after %.0f ms (p99 %.0f) idle, %.0f ms (p99 %.0f) with %.0f events per second; wire × %.2f; "+
				"a national list after %.0f ms",
			propagation.Provinces,
			propagation.IdleP50,
			propagation.IdleP99,
			propagation.LoadedP50,
			propagation.LoadedP99,
			propagation.Loaded,
			propagation.wireRatio(),
			propagation.National,
		))
		report.Spreads = append(report.Spreads, propagation)
		report.Figures.PropagationResult = *propagation
		report.Ratios.Wire = propagation.wireRatio()
	}

	for _, n := range opts.EventCounts {
		catchUp, err := measureCatchUp(ctx, n, opts)
		if err != nil {
			return nil, fmt.Errorf("measuring the catch-up with %d events: %w", n, err)
		}

		opts.Progress(fmt.Sprintf("%d events: %.0f per second written locally, %.0f during catch-up",
			catchUp.Events, catchUp.LocalBulk, catchUp.Bulk))
		report.CatchUps = append(report.CatchUps, catchUp)
		report.Figures.CatchUpResult = *catchUp
		report.Ratios.CatchUp = catchUp.ratioToLocal()
		report.Ratios.CatchUpSingles = catchUp.singlesRatioToLocal()
	}

	return report, nil
}

// withLinkedProvinces is like withConnectedFederation, but gives each node the link. The zero link
// means TCP on loopback.
func withLinkedProvinces(
	ctx context.Context,
	plan nodetest.Plan,
	link memnet.Link,
	use func(*nodetest.Federation) error,
) error {
	if link == (memnet.Link{}) {
		return withConnectedFederation(ctx, plan, use)
	}

	plan.Network = memnet.New()
	return withConnectedFederation(ctx, plan, func(f *nodetest.Federation) error {
		for _, node := range f.Nodes() {
			node.Host.SetLink(link)
		}

		return use(f)
	})
}

// planProvinces plans the first n provinces. cacheMiB is per node; 0 means the default.
func planProvinces(n, authorityCount, cacheMiB int) nodetest.Plan {
	configure := func(cfg *config.Config) {
		// The nodes split one node's audit budget. Otherwise 34 audits would use a whole core.
		cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
		cfg.Disk.CacheMiB = cacheMiB
		cfg.Disk.AuditCPUShare = auditShare / float64(n)
	}

	var plan nodetest.Plan
	for _, province := range provincesExcept("100000")[:n] {
		plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{
			Province:    province,
			Authorities: newGrants("issuer-", authorityCount),
			Configure:   configure,
		})
	}

	return plan
}

// withConnectedFederation calls use once every node is connected to all others and has all lists.
func withConnectedFederation(ctx context.Context, plan nodetest.Plan, use func(*nodetest.Federation) error) error {
	return withFederation(ctx, plan, func(f *nodetest.Federation) error {
		ctx, cancel := context.WithTimeout(ctx, syncTimeout)
		defer cancel()

		for _, node := range f.Nodes() {
			isConnected := func() (bool, error) {
				state, err := node.Client.Node(ctx)
				return state.Connected == len(plan.Clusters)-1, err
			}

			if err := f.WaitForLists(ctx, node); err != nil {
				return err
			}

			if err := nodetest.WaitFor(ctx, node.Name+" is connected to all peers", isConnected); err != nil {
				return err
			}
		}

		return use(f)
	})
}

func provincesExcept(excluded trust.Province) []trust.Province {
	return slices.DeleteFunc(identifier.Provinces(), func(p trust.Province) bool { return p == excluded })
}

// waitForLog waits until the nodes have accepted the current log of home. observe is called after
// each poll.
func waitForLog(ctx context.Context, home *localnet.Cluster, nodes []*localnet.Node, observe func()) error {
	want, _, err := home.Nodes[0].ProvinceState(ctx, home.Province)
	for i := 0; i < len(nodes) && err == nil; i++ {
		err = nodetest.WaitFor(ctx, nodes[i].Name+" has the log of "+string(home.Province), func() (bool, error) {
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
	printRow := func(label, format string, valueOf func(*PropagationResult) float64) {
		fmt.Fprintf(w, "%-58s", label)
		for _, s := range r.Spreads {
			fmt.Fprintf(w, " %9s", fmt.Sprintf(format, valueOf(s)))
		}

		fmt.Fprintln(w)
	}

	printRow("from the start until all are in sync, s", "%.1f", func(s *PropagationResult) float64 { return s.InSync })
	printRow("from the receipt until invalid everywhere, idle, p50, ms", "%.0f", func(s *PropagationResult) float64 {
		return s.IdleP50
	})

	printRow("  p99", "%.0f", func(s *PropagationResult) float64 { return s.IdleP99 })
	printRow(
		fmt.Sprintf("  at %d events per second nationwide, p50, ms", loadEventsPerSecond),
		"%.0f",
		func(s *PropagationResult) float64 {
			return s.LoadedP50
		},
	)

	printRow("  p99", "%.0f", func(s *PropagationResult) float64 { return s.LoadedP99 })
	printRow("a national list, last signature to all, slowest of 3, ms", "%.0f", func(s *PropagationResult) float64 {
		return s.National
	})

	printRow("events per second accepted under load", "%.0f", func(s *PropagationResult) float64 { return s.Loaded })
	printRow("bytes on the wire per event and receiver", "%.1f",
		func(s *PropagationResult) float64 { return s.WirePerEvent })
	printRow("  relative to the encoded event", "%.2f", (*PropagationResult).wireRatio)
	printRow("CPU per event, all provinces, µs", "%.0f", func(s *PropagationResult) float64 { return s.CPUPerEvent })
	printRow("  per province, µs", "%.1f", func(s *PropagationResult) float64 { return s.CPUPerProvince })
	printRow("memory per node, MiB", "%.1f", func(s *PropagationResult) float64 { return s.RSS })
	printRow("goroutines per node", "%.0f", func(s *PropagationResult) float64 { return s.Goroutines })

	fmt.Fprintf(w, "\n%-34s %10s %10s %6s %11s %9s %9s\n",
		"events per second", "own", "catch-up", "×", "before, MiB", "highest", "mapped")
	for _, catchUp := range r.CatchUps {
		fmt.Fprintf(w, "%-34s %10.0f %10.0f %6.2f %11.0f %9.0f %9.0f\n",
			fmt.Sprintf("%d in batches of %d", catchUp.Events, smallBatchSize), catchUp.LocalBulk, catchUp.Bulk,
			catchUp.ratioToLocal(), catchUp.MemoryBefore, catchUp.MemoryPeak, catchUp.MappedPeak)
		fmt.Fprintf(
			w,
			"%-34s %10.0f %10.0f %6.2f\n",
			fmt.Sprintf("%d single events", catchUp.Singles),
			catchUp.LocalSingles,
			catchUp.BulkSingles,
			catchUp.singlesRatioToLocal(),
		)
	}
}

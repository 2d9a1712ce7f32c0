package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/hutong-project/hutong/node/localnet/nodetest"
)

// TLCPOptions configures TLCP.
type TLCPOptions struct {
	Events   int // in each catch-up
	Rounds   int
	Progress func(stage string)
}

// A TLCPReport is the output of `hutong-bench tlcp`. The ratio is the median over the rounds of the figure with TLCP over that without.
type TLCPReport struct {
	Bench   string `json:"bench"`
	Figures struct {
		Events     float64 `json:"catchup_events_per_s"`
		TLCPEvents float64 `json:"catchup_tlcp_events_per_s"`
	} `json:"figures"`
	Ratios struct {
		Events float64 `json:"events_per_s"`
	} `json:"ratios"`
}

// TLCP measures the cost of TLCP between nodes.
func TLCP(ctx context.Context, o TLCPOptions) (*TLCPReport, error) {
	if err := cmp.Or(inRange("events", smallBatch, MaxEvents, o.Events), inRange("rounds", 1, 100, o.Rounds)); err != nil {
		return nil, err
	}
	r := &TLCPReport{Bench: "tlcp"}
	plan := planProvinces(2, bulkSenders, 0)
	plan.Clusters[0].TLCP, plan.Clusters[1].TLCP = true, true
	return r, withProvinces(ctx, 2, bulkSenders, 0, func(without *nodetest.Federation) error {
		return withConnected(ctx, plan, func(with *nodetest.Federation) error { return r.events(ctx, o, without, with) })
	})
}

// events measures catch-ups in turns. both are the federations without TLCP and with it.
func (r *TLCPReport) events(ctx context.Context, o TLCPOptions, both ...*nodetest.Federation) error {
	var writers [2]writer
	var measured [2]workload
	for turn := range o.Rounds {
		for i := range both {
			kind, c := (turn+i)%2, CatchUp{Events: o.Events / smallBatch * smallBatch}
			if err := c.catchUp(ctx, both[kind], &writers[kind], smallBatch); err != nil {
				return err
			}
			measured[kind].rates = append(measured[kind].rates, c.Bulk)
		}
		o.Progress(fmt.Sprintf("catch-up %d: %.0f events per second without TLCP, %.0f with", turn+1, measured[0].rates[turn], measured[1].rates[turn]))
	}
	r.Figures.Events, r.Figures.TLCPEvents, r.Ratios.Events = measured[0].rate(), measured[1].rate(), measured[1].over(&measured[0])
	return nil
}

// Print writes the report as a table.
func (r *TLCPReport) Print(w io.Writer) {
	const row = "%-40s %10.0f %10.0f %6.2f  %s\n"
	fmt.Fprintf(w, "%-40s %10s %10s %6s  %s\n", "", "without", "with TLCP", "×", "target")
	fmt.Fprintf(w, row, "events per second in a catch-up", r.Figures.Events, r.Figures.TLCPEvents, r.Ratios.Events, "≥ 0.95")
}

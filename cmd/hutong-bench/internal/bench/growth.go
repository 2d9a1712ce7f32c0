package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// GrowthOptions configures Growth.
type GrowthOptions struct {
	Issuers  []int         // numbers of issuers, measured with few events; 1 to MaxIssuers
	Events   []int         // numbers of status events, measured with 8 issuers; whole thousands up to MaxGrowth
	Duration time.Duration // for each number
	Progress func(stage string)
}

// Limits of GrowthOptions.
const (
	MaxIssuers = 1000
	MaxGrowth  = 1_000_000_000
)

// A GrowthReport is the output of `hutong-bench verify` with --issuers or --events.
type GrowthReport struct {
	Bench   string        `json:"bench"`
	Figures GrowthFigures `json:"figures"`
	Ratios  GrowthRatios  `json:"ratios"`
}

// GrowthFigures has one row for each measured number.
type GrowthFigures struct {
	Issuers []*IssuersRow `json:"issuers"`
	Events  []*EventsRow  `json:"events"`
	Cores   int           `json:"cores"`
	Seconds float64       `json:"seconds"` // for each row
}

// A Cost is the time of an in-process verdict.
type Cost struct {
	Microseconds float64 `json:"verdict_us"`      // of one core
	OverRaw      float64 `json:"verdict_per_raw"` // relative to one verification by the SM2 library in the same rounds
	P50          float64 `json:"p50_us"`
	P99          float64 `json:"p99_us"`
}

// An IssuersRow is the cost for one number of issuers, which are used in turn.
type IssuersRow struct {
	Issuers int `json:"issuers"`
	Cost
	Tables    int   `json:"tables"` // keys with a table, within the default budget
	AllTables *Cost `json:"all_tables,omitzero"`
}

// An EventsRow is the cost for one size of the status log.
type EventsRow struct {
	Events int `json:"events"`
	Cost
	FillSeconds float64 `json:"fill_s"`
	Disk        int64   `json:"disk_mib"`
	Memory      int64   `json:"memory_mib"` // growth of the process

	PresentP50 float64 `json:"present_p50_us"` // look-up of a random subject with an event
	PresentP99 float64 `json:"present_p99_us"`
	Peak       int64   `json:"peak_mib"` // of the whole process, until the look-ups in this log
}

// GrowthRatios divide the last row's OverRaw by the first row's. They are zero with fewer than two
// rows.
type GrowthRatios struct {
	Issuers float64 `json:"issuers_last_over_first,omitzero"`
	Events  float64 `json:"events_last_over_first,omitzero"`
}

// Growth measures how the cost of a verdict grows with the number of issuers and with the number of
// status events.
func Growth(ctx context.Context, o GrowthOptions) (*GrowthReport, error) {
	if err := inRange("issuers", 1, MaxIssuers, o.Issuers...); err != nil {
		return nil, err
	}

	if err := inRange("events", 1000, MaxGrowth, o.Events...); err != nil {
		return nil, err
	}

	r := &GrowthReport{Bench: "verify-growth", Figures: GrowthFigures{Cores: cores(), Seconds: o.Duration.Seconds()}}
	for _, n := range o.Issuers {
		o.Progress(fmt.Sprintf("%d issuers", n))
		err := withFixture(ctx, n, func(s *fixture) error { return r.measureIssuers(ctx, s, o.Duration) })
		if err != nil {
			return nil, fmt.Errorf("measuring %d issuers: %w", n, err)
		}
	}

	if len(o.Events) > 0 {
		if err := withFixture(ctx, issuers, func(s *fixture) error { return r.measureEvents(ctx, s, o) }); err != nil {
			return nil, fmt.Errorf("measuring status events: %w", err)
		}
	}

	if rows := r.Figures.Issuers; len(rows) > 1 {
		r.Ratios.Issuers = round(rows[len(rows)-1].OverRaw/rows[0].OverRaw, 3)
	}

	if rows := r.Figures.Events; len(rows) > 1 {
		r.Ratios.Events = round(rows[len(rows)-1].OverRaw/rows[0].OverRaw, 3)
	}

	return r, nil
}

// costs measures verdict workloads against raw verifications.
func (s *fixture) costs(ctx context.Context, d time.Duration, verdicts ...*workload) ([]Cost, error) {
	raw := onAllCores(s.signatures(), (*signature).reference)
	if err := s.waitTables(ctx); err != nil {
		return nil, err
	}

	if err := alternate(ctx, d, append([]*workload{raw}, verdicts...)...); err != nil {
		return nil, err
	}

	out := make([]Cost, len(verdicts))
	for i, l := range verdicts {
		out[i] = Cost{Microseconds: round(float64(cores())*1e6/median(l.rates), 3), OverRaw: raw.over(l)}
		out[i].P50, out[i].P99 = l.latencies().percentiles(time.Microsecond, 0)
	}

	return out, nil
}

// waitTables verifies codes until their issuers have as many key tables as fit into the budget.
func (s *fixture) waitTables(ctx context.Context) error {
	next := 0
	return nodetest.WaitUntil(ctx, "the key tables are built", func() (bool, error) {
		k := s.KnownKeys.Stats()
		if int64(k.Tables) >= min(int64(len(s.Issuers)), k.Budget/sm2sig.TableSize) {
			return true, nil
		}

		for range 16 * len(s.Issuers) {
			if err := s.verifyCode(s.good[next%len(s.good)]); err != nil {
				return false, err
			}

			next++
		}

		return false, nil
	})
}

// measureIssuers adds a row for the default table budget. If that does not cover all keys, it
// measures again with a table for each key.
func (r *GrowthReport) measureIssuers(ctx context.Context, s *fixture, d time.Duration) error {
	cost, err := s.costs(ctx, d, onAllCores(s.good, s.verifyCode))
	if err != nil {
		return err
	}

	row := &IssuersRow{Issuers: len(s.Issuers), Cost: cost[0], Tables: s.KnownKeys.Stats().Tables}
	r.Figures.Issuers = append(r.Figures.Issuers, row)
	if row.Tables < row.Issuers {
		s.KnownKeys.SetBudget(int64(s.KnownKeys.Stats().KnownKeys) * sm2sig.TableSize)
		if cost, err = s.costs(ctx, d, onAllCores(s.good, s.verifyCode)); err == nil {
			row.AllTables = &cost[0]
		}
	}

	return err
}

// measureEvents builds a synthetic log of each size and then measures all of them in alternating turns.
func (r *GrowthReport) measureEvents(ctx context.Context, s *fixture, o GrowthOptions) (err error) {
	if err := s.waitTables(ctx); err != nil { // keeps the tables out of the memory figures
		return err
	}

	var verdicts []*workload
	var logs []*syntheticLog
	for i, n := range o.Events {
		o.Progress(fmt.Sprintf("writing %d status events", n))
		dir := filepath.Join(s.dir, fmt.Sprint("synthetic-", i))
		start := time.Now()
		before := ownMemory().resident
		var g *syntheticLog
		if g, err = newSyntheticLog(ctx, s, dir, n); err != nil {
			return err
		}

		defer func() { err = errors.Join(err, g.view.Close(), g.store.Close()) }()

		logs = append(logs, g)
		row := &EventsRow{Events: int(g.leaves * leafEvents), FillSeconds: round(time.Since(start).Seconds(), 3)}
		if row.Disk, err = diskBytes(dir); err != nil {
			return err
		}

		for _, d := range s.good { // warms the caches, as in a serving node
			if err := g.verify(d); err != nil {
				return err
			}
		}

		row.Disk = row.Disk >> 20
		row.Memory = max(0, ownMemory().resident-before) >> 20
		r.Figures.Events = append(r.Figures.Events, row)
		verdicts = append(verdicts, onAllCores(s.good, g.verify))
	}

	o.Progress("verdicts")
	costs, err := s.costs(ctx, o.Duration, verdicts...)
	for i, cost := range costs {
		r.Figures.Events[i].Cost = cost
	}

	for i := 0; i < len(logs) && err == nil; i++ {
		err = r.Figures.Events[i].measureLookups(logs[i])
	}

	return err
}

// measureLookups times look-ups, which also fill the cache.
func (row *EventsRow) measureLookups(g *syntheticLog) error {
	took, err := g.ask()
	if err != nil {
		return err
	}

	row.PresentP50, row.PresentP99 = took.percentiles(time.Microsecond, 0)
	row.Peak = ownMemory().peak >> 20
	return nil
}

// Print writes the tables, of at most 80 columns.
func (r *GrowthReport) Print(w io.Writer) {
	if rows := r.Figures.Issuers; len(rows) > 0 {
		fmt.Fprintf(w, "%12s %12s %9s %9s %9s %9s %12s\n",
			"issuers", "verdict µs", "over raw", "p50 µs", "p99 µs", "tables", "all tables")
		for _, row := range rows {
			fmt.Fprintf(w, "%12d %12.1f %9.3f %9.0f %9.0f %9d",
				row.Issuers, row.Microseconds, row.OverRaw, row.P50, row.P99, row.Tables)
			if row.AllTables != nil {
				fmt.Fprintf(w, " %12.1f", row.AllTables.Microseconds)
			}

			fmt.Fprintln(w)
		}
	}

	if rows := r.Figures.Events; len(rows) > 0 {
		fmt.Fprintf(w, "%12s %12s %9s %9s %9s %9s %9s\n",
			"events", "verdict µs", "over raw", "p50 µs", "p99 µs", "disk MiB", "mem MiB")
		for _, row := range rows {
			fmt.Fprintf(w, "%12d %12.1f %9.3f %9.0f %9.0f %9d %9d\n",
				row.Events, row.Microseconds, row.OverRaw, row.P50, row.P99, row.Disk, row.Memory)
		}

		fmt.Fprintf(w, "%12s %12s %9s %9s %9s\n", "events", "look-up µs", "p99 µs", "fill s", "peak MiB")
		for _, row := range rows {
			fmt.Fprintf(w, "%12d %12.0f %9.0f %9.1f %9d\n",
				row.Events, row.PresentP50, row.PresentP99, row.FillSeconds, row.Peak)
		}
	}

	if r.Ratios.Events > 0 {
		fmt.Fprintf(w, "With the last number of events a verdict costs %.2f times the first.\n", r.Ratios.Events)
	}

	fmt.Fprintf(w, "In process, %d cores, %g s each; every result was checked.\n", r.Figures.Cores, r.Figures.Seconds)
}

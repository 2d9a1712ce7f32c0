package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hutong-project/hutong/trust/sm2sig"
)

// GrowthOptions say for how much the cost of a verdict is measured.
type GrowthOptions struct {
	Issuers  []int         // numbers of issuers, measured with few events; 1 to MaxIssuers
	Events   []int         // numbers of status events, measured with the usual issuers; 1,000 to MaxGrowth
	Duration time.Duration // for each number
	Progress func(stage string)
}

// The largest numbers that can be asked for.
const (
	MaxIssuers = 1000
	MaxGrowth  = 200_000_000
)

// A GrowthReport is what `hutong-bench verify` prints with --issuers or --events.
type GrowthReport struct {
	Bench   string        `json:"bench"`
	Figures GrowthFigures `json:"figures"`
	Ratios  GrowthRatios  `json:"ratios"`
}

// GrowthFigures are the rows.
type GrowthFigures struct {
	Issuers []*IssuersRow `json:"issuers"`
	Events  []*EventsRow  `json:"events"`
	Cores   int           `json:"cores"`
	Seconds float64       `json:"seconds"` // for each row
}

// A Cost is what a verdict takes inside the process.
type Cost struct {
	Microseconds float64 `json:"verdict_us"`      // of one core
	OverRaw      float64 `json:"verdict_per_raw"` // the same, over one verification by the SM2 library in the same turns
	P50          float64 `json:"p50_us"`
	P99          float64 `json:"p99_us"`
}

// An IssuersRow is the cost with so many issuers in turn.
type IssuersRow struct {
	Issuers int `json:"issuers"`
	Cost
	Tables    int   `json:"tables"` // keys with a table, within the default budget
	AllTables *Cost `json:"all_tables,omitzero"`
}

// An EventsRow is the cost with so many events in the status log.
type EventsRow struct {
	Events int `json:"events"`
	Cost
	FillSeconds float64 `json:"fill_s"`
	Disk        int64   `json:"disk_mib"`
	Memory      int64   `json:"memory_mib"` // by which the process grew
}

// GrowthRatios relate the last row to the first one, each over raw verifications of its own turns, or nothing where there is one row.
type GrowthRatios struct {
	Issuers float64 `json:"issuers_last_over_first,omitzero"`
	Events  float64 `json:"events_last_over_first,omitzero"`
}

// Growth measures verdicts with more and more issuers, and with more and more events in the status log.
func Growth(ctx context.Context, o GrowthOptions) (*GrowthReport, error) {
	r := &GrowthReport{Bench: "verify-growth"}
	r.Figures.Cores, r.Figures.Seconds = runtime.GOMAXPROCS(0), o.Duration.Seconds()
	for _, n := range o.Issuers {
		o.Progress(fmt.Sprintf("%d issuers", n))
		row, err := growIssuers(ctx, n, o.Duration)
		if err != nil {
			return nil, fmt.Errorf("measuring %d issuers: %w", n, err)
		}
		r.Figures.Issuers = append(r.Figures.Issuers, row)
	}
	if len(o.Events) > 0 {
		if err := r.growEvents(ctx, o); err != nil {
			return nil, fmt.Errorf("measuring status events: %w", err)
		}
	}
	if rows := r.Figures.Issuers; len(rows) > 1 {
		r.Ratios.Issuers = thousandths(rows[len(rows)-1].OverRaw / rows[0].OverRaw)
	}
	if rows := r.Figures.Events; len(rows) > 1 {
		r.Ratios.Events = thousandths(rows[len(rows)-1].OverRaw / rows[0].OverRaw)
	}
	return r, nil
}

// costs measures several kinds of verdicts in turns that alternate with raw verifications.
func costs(ctx context.Context, s *subject, d time.Duration, judges ...func(worker int) (func() error, error)) ([]Cost, error) {
	cores := runtime.GOMAXPROCS(0)
	raw, err := newContender("raw", cores, s.reference)
	if err != nil {
		return nil, err
	}
	contenders := []*contender{raw}
	for _, judge := range judges {
		c, err := newContender("verdicts", cores, judge)
		if err != nil {
			return nil, err
		}
		contenders = append(contenders, c)
	}
	measured, err := alternate(ctx, contenders, turnsEach, d/turnsEach)
	if err != nil {
		return nil, err
	}
	out := make([]Cost, len(judges))
	for i := range out {
		c := &out[i]
		c.Microseconds = thousandths(float64(cores) * 1e6 / median(measured[i+1]))
		c.OverRaw = thousandths(measured.ratio(0, i+1))
		c.P50, c.P99 = microseconds(contenders[i+1].percentiles())
	}
	return out, nil
}

// growIssuers measures a province of n issuers, with the tables that a node has by default and, where these are fewer than
// the keys, with one for each.
func growIssuers(ctx context.Context, n int, d time.Duration) (_ *IssuersRow, err error) {
	s, err := newSubjectOf(ctx, n)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	tables, err := s.tabled(ctx)
	if err != nil {
		return nil, err
	}
	cost, err := costs(ctx, s, d, s.inProcess)
	if err != nil {
		return nil, err
	}
	row := &IssuersRow{Issuers: n, Cost: cost[0], Tables: tables}
	if tables > n { // the CA's key has one, too
		return row, nil
	}
	s.Known.SetBudget(int64(n+1) * sm2sig.TableSize)
	if _, err = s.tabled(ctx); err != nil {
		return nil, err
	}
	if cost, err = costs(ctx, s, d, s.inProcess); err != nil {
		return nil, err
	}
	row.AllTables = &cost[0]
	return row, nil
}

// tabled waits until all tables are there that the budget has room for, and returns how many.
func (s *subject) tabled(ctx context.Context) (int, error) {
	for {
		k := s.Known.Stats()
		if k.Known > len(s.Issuers) && (k.Tables == k.Known || k.Bytes+sm2sig.TableSize > k.Budget && int64(k.Tables)*sm2sig.TableSize == k.Bytes) {
			return k.Tables, nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("waiting for the tables of known keys: %w", ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// growEvents fills one state after the other, and then measures all of them in turns.
func (r *GrowthReport) growEvents(ctx context.Context, o GrowthOptions) (err error) {
	s, err := newSubject(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if _, err := s.tabled(ctx); err != nil {
		return err
	}
	var judges []func(worker int) (func() error, error)
	for i, n := range o.Events {
		o.Progress(fmt.Sprintf("%d status events are written", n))
		begun := time.Now()
		before, _ := memory(os.Getpid())
		g, err := grow(ctx, s, filepath.Join(s.dir, fmt.Sprintf("grown-%d", i)), n)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, g.close()) }()
		row := &EventsRow{Events: n, FillSeconds: thousandths(time.Since(begun).Seconds())}
		if row.Disk, err = diskBytes(g.dir); err != nil {
			return err
		}
		if err := g.ask(); err != nil {
			return err
		}
		after, _ := memory(os.Getpid())
		row.Disk, row.Memory = row.Disk>>20, max(0, after-before)>>20
		judges = append(judges, g.verdicts)
		r.Figures.Events = append(r.Figures.Events, row)
	}
	o.Progress("verdicts")
	cost, err := costs(ctx, s, o.Duration, judges...)
	if err != nil {
		return err
	}
	for i, row := range r.Figures.Events {
		row.Cost = cost[i]
	}
	return nil
}

// Print writes both tables, of at most 80 columns.
func (r *GrowthReport) Print(w io.Writer) {
	if rows := r.Figures.Issuers; len(rows) > 0 {
		fmt.Fprintf(w, "%12s %12s %9s %9s %9s %9s %12s\n", "issuers", "verdict µs", "over raw", "p50 µs", "p99 µs", "tables", "all tables")
		for _, row := range rows {
			fmt.Fprintf(w, "%12d %12.1f %9.3f %9.0f %9.0f %9d", row.Issuers, row.Microseconds, row.OverRaw, row.P50, row.P99, row.Tables)
			if row.AllTables != nil {
				fmt.Fprintf(w, " %12.1f", row.AllTables.Microseconds)
			}
			fmt.Fprintln(w)
		}
	}
	if rows := r.Figures.Events; len(rows) > 0 {
		fmt.Fprintf(w, "%12s %12s %9s %9s %9s %9s %9s\n", "events", "verdict µs", "over raw", "p50 µs", "p99 µs", "disk MiB", "mem MiB")
		for _, row := range rows {
			fmt.Fprintf(w, "%12d %12.1f %9.3f %9.0f %9.0f %9d %9d\n", row.Events, row.Microseconds, row.OverRaw, row.P50, row.P99, row.Disk, row.Memory)
		}
	}
	if r.Ratios.Events > 0 {
		fmt.Fprintf(w, "With the last number of events a verdict costs %.2f times the first.\n", r.Ratios.Events)
	}
	fmt.Fprintf(w, "Inside the process, %d cores, %g s each; every answer was checked.\n", r.Figures.Cores, r.Figures.Seconds)
}

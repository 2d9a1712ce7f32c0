package soak

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// A Report is the result of a run in which every verdict was right and nothing expired.
type Report struct {
	Provinces int
	Days      int
	Seconds   int            // real time
	Verdicts  map[string]int // by result
	Done      map[string]int
	DaysLeft  map[string]int // the nearest that each kind of item came to its expiry
	Growth    []ResourceGrowth

	mu      sync.Mutex // guards Verdicts and Done during the run
	samples [4][][]int // by quarter, sample and gauge
}

// A ResourceGrowth is the use of one resource by a node that never restarted.
type ResourceGrowth struct {
	Name     string
	Quarters []int // the median of each quarter of the run
	Allowed  int   // from the second quarter to the fourth
	Limit    int   // for each quarter; it replaces Allowed
}

func newReport(opts Options) *Report {
	return &Report{
		Provinces: opts.Provinces,
		Days:      opts.Days,
		Verdicts:  map[string]int{},
		Done:      map[string]int{},
		DaysLeft:  map[string]int{},
	}
}

func (r *Report) addCount(counts map[string]int, name string, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts[name] += n
}

func (r *Report) recordTimeLeft(kind string, timeLeft time.Duration) {
	days := int(timeLeft.Round(day) / day)
	if minDays, ok := r.DaysLeft[kind]; !ok || days < minDays {
		r.DaysLeft[kind] = days
	}
}

func (r *Report) finish(elapsed time.Duration) {
	r.Seconds = int(elapsed.Seconds())
	for i, g := range gauges {
		growth := ResourceGrowth{Name: g.name, Allowed: g.allowedGrowth, Limit: g.limit}
		if g.source == stateDir { // half of the run lies between the second quarter and the fourth
			growth.Allowed += r.Done[statusEventsRow] / 2 * maxEventBytes / int(g.unit)
		}

		for _, quarter := range r.samples {
			slices.SortFunc(quarter, func(a, b []int) int { return a[i] - b[i] })
			growth.Quarters = append(growth.Quarters, quarter[(len(quarter)-1)/2][i])
		}

		r.Growth = append(r.Growth, growth)
	}
}

// Err returns an error for each resource that grew more than allowed.
func (r *Report) Err() (err error) {
	for _, g := range r.Growth {
		increase := g.Quarters[3] - g.Quarters[1]
		peak := slices.Max(g.Quarters)
		switch {
		case g.Limit > 0 && peak > g.Limit:
			err = errors.Join(err, fmt.Errorf("%s reached %d, must be at most %d", g.Name, peak, g.Limit))
		case g.Limit == 0 && increase > g.Allowed:
			err = errors.Join(err, fmt.Errorf("%s grew by %d, but at most %d is allowed", g.Name, increase, g.Allowed))
		}
	}

	return err
}

// Print writes the report as tables.
func (r *Report) Print(w io.Writer) {
	fmt.Fprintf(w, "%d provinces of three nodes, %d days in %s\n",
		r.Provinces, r.Days, time.Duration(r.Seconds)*time.Second)
	printTable := func(title string, rows map[string]int) {
		fmt.Fprintf(w, "\n%s\n", title)
		for _, name := range slices.Sorted(maps.Keys(rows)) {
			fmt.Fprintf(w, "  %-34s %8d\n", name, rows[name])
		}
	}

	printTable("verdicts, all of them right", r.Verdicts)
	printTable("done", r.Done)
	printTable("fewest days left", r.DaysLeft)
	const rowFormat = "%-24s %8v %8v %8v %8v %15v\n"
	fmt.Fprintf(w, "\n"+rowFormat, "per node, in quarter", 1, 2, 3, 4, "allowed 2 to 4")
	for _, g := range r.Growth {
		bound := fmt.Sprint("+", g.Allowed)
		if g.Limit > 0 {
			bound = fmt.Sprint("up to ", g.Limit)
		}

		fmt.Fprintf(w, rowFormat, "  "+g.Name, g.Quarters[0], g.Quarters[1], g.Quarters[2], g.Quarters[3], bound)
	}
}

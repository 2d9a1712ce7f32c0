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
	Provinces int            `json:"provinces"`
	Days      int            `json:"days"`
	Seconds   int            `json:"seconds"`  // real time
	Verdicts  map[string]int `json:"verdicts"` // by result
	Done      map[string]int `json:"done"`
	DaysLeft  map[string]int `json:"daysLeft"` // the nearest that each kind of item came to its expiry
	Growth    []Growth       `json:"growth"`

	mu      sync.Mutex // guards Verdicts and Done during the run
	samples [4][][]int // by quarter, sample and gauge
}

// A Growth is the use of one resource by a node that never restarted.
type Growth struct {
	Name     string `json:"name"`
	Quarters []int  `json:"quarters"`         // the median of each quarter of the run
	Allowed  int    `json:"allowed,omitzero"` // from the second quarter to the fourth
	Limit    int    `json:"limit,omitzero"`   // for each quarter; it replaces Allowed
}

func newReport(o Options) *Report {
	return &Report{
		Provinces: o.Provinces,
		Days:      o.Days,
		Verdicts:  map[string]int{},
		Done:      map[string]int{},
		DaysLeft:  map[string]int{},
	}
}

func (r *Report) count(in map[string]int, what string, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	in[what] += n
}

func (r *Report) margin(what string, left time.Duration) {
	days := int(left.Round(day) / day)
	if least, known := r.DaysLeft[what]; !known || days < least {
		r.DaysLeft[what] = days
	}
}

func (r *Report) finish(took time.Duration) {
	r.Seconds = int(took.Seconds())
	for i, g := range gauges {
		growth := Growth{Name: g.name, Allowed: g.allowed, Limit: g.limit}
		if g.source == stateDir { // half of the run lies between the second quarter and the fourth
			growth.Allowed += r.Done[doneEvents] / 2 * eventBytes / int(g.unit)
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
		grown := g.Quarters[3] - g.Quarters[1]
		most := slices.Max(g.Quarters)
		switch {
		case g.Limit > 0 && most > g.Limit:
			err = errors.Join(err, fmt.Errorf("%s reached %d, want at most %d", g.Name, most, g.Limit))
		case g.Limit == 0 && grown > g.Allowed:
			err = errors.Join(err, fmt.Errorf("%s grew by %d, want at most %d", g.Name, grown, g.Allowed))
		}
	}

	return err
}

// Print writes the report as tables.
func (r *Report) Print(w io.Writer) {
	fmt.Fprintf(w, "%d provinces of three nodes, %d days in %s\n",
		r.Provinces, r.Days, time.Duration(r.Seconds)*time.Second)
	table := func(title string, rows map[string]int) {
		fmt.Fprintf(w, "\n%s\n", title)
		for _, name := range slices.Sorted(maps.Keys(rows)) {
			fmt.Fprintf(w, "  %-34s %8d\n", name, rows[name])
		}
	}

	table("verdicts, all of them right", r.Verdicts)
	table("done", r.Done)
	table("fewest days left", r.DaysLeft)
	const row = "%-24s %8v %8v %8v %8v %15v\n"
	fmt.Fprintf(w, "\n"+row, "per node, in quarter", 1, 2, 3, 4, "allowed 2 to 4")
	for _, g := range r.Growth {
		bound := fmt.Sprint("+", g.Allowed)
		if g.Limit > 0 {
			bound = fmt.Sprint("up to ", g.Limit)
		}

		fmt.Fprintf(w, row, "  "+g.Name, g.Quarters[0], g.Quarters[1], g.Quarters[2], g.Quarters[3], bound)
	}
}

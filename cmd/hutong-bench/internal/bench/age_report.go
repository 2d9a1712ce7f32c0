package bench

import (
	"fmt"
	"io"
	"slices"
)

// An AgeReport is the result of MeasureAge.
type AgeReport struct {
	Logs       []AgedLog      `json:"logs"` // the shorter one first
	Operations []AgeOperation `json:"operations"`
}

// An AgeOperation is one operation in one process.
type AgeOperation struct {
	Name  string    `json:"name"`
	Costs []AgeCost `json:"costs"`          // one for each log
	Ratio float64   `json:"ratio,omitzero"` // CPU time with the longer log divided by that with the shorter log
}

// An AgeCost has the median times of the rounds, and the highest resident memory in any of them.
type AgeCost struct {
	Wall float64 `json:"wall_ms"`
	CPU  float64 `json:"cpu_ms"`
	Peak float64 `json:"peak_mib"`
}

func (c AgeCost) describe() string {
	return fmt.Sprintf("%9.3f s %9.3f CPU s %6.0f MiB", c.Wall/1000, c.CPU/1000, c.Peak)
}

func (l *AgedLog) describe() string {
	return fmt.Sprintf("%d events, %d of them single; bytes on disk for an affirmation: %.0f single, %.0f in bulk",
		l.Events, l.Singles, l.SingleBytes, l.BulkBytes)
}

func summarizeRounds(rounds []AgeCost) AgeCost {
	var wall, cpu []float64
	var peak float64
	for _, c := range rounds {
		wall = append(wall, c.Wall)
		cpu = append(cpu, c.CPU)
		peak = max(peak, c.Peak)
	}

	return AgeCost{Wall: median(wall), CPU: median(cpu), Peak: peak}
}

func (r *AgeReport) addRun(run *ageRun) {
	r.Logs = append(r.Logs, run.Log)
	for _, name := range run.operations {
		cost := summarizeRounds(run.costsByOperation[name])
		i := slices.IndexFunc(r.Operations, func(o AgeOperation) bool { return o.Name == name })
		if i < 0 {
			r.Operations = append(r.Operations, AgeOperation{Name: name, Costs: []AgeCost{cost}})
			continue
		}

		o := &r.Operations[i]
		o.Costs = append(o.Costs, cost)
		o.Ratio = ratio(cost.CPU, o.Costs[0].CPU)
	}
}

// Print writes the report as a table.
func (r *AgeReport) Print(w io.Writer) {
	for _, l := range r.Logs {
		fmt.Fprintln(w, l.describe())
	}

	if len(r.Logs) == 2 {
		fmt.Fprintf(w, "\n%-54s %10d %10d %7s\n", "CPU ms, by events", r.Logs[0].Events, r.Logs[1].Events, "ratio")
	}

	for _, o := range r.Operations {
		if len(o.Costs) == 2 {
			fmt.Fprintf(w, "%-54s %10.1f %10.1f %7.2f\n", o.Name, o.Costs[0].CPU, o.Costs[1].CPU, o.Ratio)
		} else {
			fmt.Fprintf(w, "%-54s %s\n", o.Name, o.Costs[0].describe())
		}
	}
}

package bench

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// CompareOptions configures Compare.
type CompareOptions struct {
	ThisProgram, OtherProgram string   // hutong-bench or etcd
	Benchmarks                []string // each is a benchmark with its flags, separated by spaces
	Rounds                    int      // 1 to 100
	Progress                  func(stage string)
}

// A CompareReport is the output of `hutong-bench compare`.
type CompareReport struct {
	Bench       string       `json:"bench"`
	Other       string       `json:"other"`
	Rounds      int          `json:"rounds"`
	Comparisons []Comparison `json:"comparisons"`
}

// A Comparison holds every figure of one benchmark, keyed by its path in the benchmark's JSON
// output without "figures.".
type Comparison struct {
	Command string                 `json:"command"`
	Figures map[string]*FigurePair `json:"figures"`
}

// A FigurePair holds the values of one figure for both programs, round by round.
type FigurePair struct {
	This  []float64     `json:"this,omitempty"`
	Other []float64     `json:"other,omitempty"`
	Ratio *RatioSummary `json:"ratio,omitempty"` // nil if a value is missing or a divisor is 0
}

// A RatioSummary summarises the per-round ratios of this program's figure to the other program's.
type RatioSummary struct {
	Median  float64 `json:"median"`
	Lowest  float64 `json:"lowest"`
	Highest float64 `json:"highest"`
}

type figures map[string]float64

// A benchmarkRunner runs a benchmark once.
type benchmarkRunner func(ctx context.Context, args []string) (figures, error)

// Compare runs benchmarks alternately with two programs. It fails if a run fails, and never because
// of a figure.
func Compare(ctx context.Context, opts CompareOptions) (*CompareReport, error) {
	if err := validateRange("rounds", 1, 100, opts.Rounds); err != nil {
		return nil, err
	}

	for _, command := range opts.Benchmarks {
		if strings.TrimSpace(command) == "" {
			return nil, fmt.Errorf("invalid --bench %q: expected a benchmark name and its flags", command)
		}
	}

	otherName, runOther, err := identifyProgram(ctx, opts.OtherProgram)
	if err != nil {
		return nil, err
	}

	r := &CompareReport{Bench: "compare", Other: otherName, Rounds: opts.Rounds}
	for _, command := range opts.Benchmarks {
		pairs, err := runRounds(ctx, command, [2]benchmarkRunner{runOther, benchProgram(opts.ThisProgram).run}, opts)
		if err != nil {
			return nil, err
		}

		r.Comparisons = append(r.Comparisons, Comparison{command, pairs})
	}

	return r, nil
}

// runRounds runs the other program and this one. Their order changes each round, so that a drift in
// the machine's speed favours neither.
func runRounds(
	ctx context.Context,
	command string,
	runners [2]benchmarkRunner,
	opts CompareOptions,
) (map[string]*FigurePair, error) {
	pairs := map[string]*FigurePair{}
	for turn := range 2 * opts.Rounds {
		side := (turn + turn/2) % 2
		stage := fmt.Sprintf("%s, round %d of %d, %s program",
			command, turn/2+1, opts.Rounds, [2]string{"the other", "this"}[side])
		opts.Progress(stage)
		results, err := runners[side](ctx, strings.Fields(command))
		if err != nil {
			return nil, fmt.Errorf("measuring %s: %w", stage, err)
		}

		for name, value := range results {
			if pairs[name] == nil {
				pairs[name] = new(FigurePair)
			}

			values := [2]*[]float64{&pairs[name].Other, &pairs[name].This}[side]
			*values = append(*values, value)
		}
	}

	for _, p := range pairs {
		p.computeRatio(opts.Rounds)
	}

	return pairs, nil
}

func (p *FigurePair) computeRatio(rounds int) {
	if len(p.This) != rounds || len(p.Other) != rounds || slices.Contains(p.Other, 0) {
		return
	}

	ratios := make([]float64, rounds)
	for i := range ratios {
		ratios[i] = p.This[i] / p.Other[i]
	}

	p.Ratio = &RatioSummary{round(median(ratios), 3), round(slices.Min(ratios), 3), round(slices.Max(ratios), 3)}
}

// Print writes a table for each benchmark.
func (r *CompareReport) Print(w io.Writer) {
	fmt.Fprintf(w, "This build relative to %s. Values are medians; rounds: %d.\n", r.Other, r.Rounds)
	formatMedian := func(values []float64) string {
		if len(values) == 0 {
			return "-"
		}

		return fmt.Sprintf("%.12g", round(median(values), 4))
	}

	for _, c := range r.Comparisons {
		fmt.Fprintf(w, "\n%s\n%-44s %12s %12s %8s %8s %8s\n",
			c.Command, "", "this", "other", "ratio", "lowest", "highest")
		for _, name := range slices.Sorted(maps.Keys(c.Figures)) {
			p := c.Figures[name]
			fmt.Fprintf(w, "%-44s %12s %12s", name, formatMedian(p.This), formatMedian(p.Other))
			if summary := p.Ratio; summary != nil {
				fmt.Fprintf(w, " %8.3f %8.3f %8.3f", summary.Median, summary.Lowest, summary.Highest)
			}

			fmt.Fprintln(w)
		}
	}
}

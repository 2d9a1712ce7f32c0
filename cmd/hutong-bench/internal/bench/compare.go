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
	This, Other string   // programs: hutong-bench or etcd
	Benches     []string // each a benchmark with its flags, separated by spaces
	Rounds      int      // 1 to 100
	Progress    func(stage string)
}

// A CompareReport is the output of `hutong-bench compare`.
type CompareReport struct {
	Bench       string       `json:"bench"`
	Other       string       `json:"other"`
	Rounds      int          `json:"rounds"`
	Comparisons []Comparison `json:"comparisons"`
}

// A Comparison has every figure of one benchmark, by its path in the benchmark's JSON output
// without "figures.".
type Comparison struct {
	Command string           `json:"command"`
	Figures map[string]*Pair `json:"figures"`
}

// A Pair is one figure of both programs, round by round.
type Pair struct {
	This  []float64 `json:"this,omitempty"`
	Other []float64 `json:"other,omitempty"`
	Ratio *Ratio    `json:"ratio,omitempty"` // nil if a value is missing or a divisor is 0
}

// A Ratio summarizes the quotients of this program's figure over the other's, one for each round.
type Ratio struct {
	Median  float64 `json:"median"`
	Lowest  float64 `json:"lowest"`
	Highest float64 `json:"highest"`
}

type figures map[string]float64

// A contender runs a benchmark once.
type contender func(ctx context.Context, args []string) (figures, error)

// Compare runs benchmarks with two programs in turns. It fails if a run fails, and never because of
// a figure.
func Compare(ctx context.Context, o CompareOptions) (*CompareReport, error) {
	if err := inRange("rounds", 1, 100, o.Rounds); err != nil {
		return nil, err
	}

	for _, command := range o.Benches {
		if strings.TrimSpace(command) == "" {
			return nil, fmt.Errorf("--bench %q, want a benchmark and its flags", command)
		}
	}

	name, other, err := identify(ctx, o.Other)
	if err != nil {
		return nil, err
	}

	r := &CompareReport{Bench: "compare", Other: name, Rounds: o.Rounds}
	for _, command := range o.Benches {
		pairs, err := runRounds(ctx, command, [2]contender{other, program(o.This).run}, o)
		if err != nil {
			return nil, err
		}

		r.Comparisons = append(r.Comparisons, Comparison{command, pairs})
	}

	return r, nil
}

// runRounds runs the other program and this one. Their order changes each round, so that a drift of
// the machine favors neither.
func runRounds(ctx context.Context, command string, sides [2]contender, o CompareOptions) (map[string]*Pair, error) {
	pairs := map[string]*Pair{}
	for turn := range 2 * o.Rounds {
		side := (turn + turn/2) % 2
		stage := fmt.Sprintf("%s, round %d of %d, %s program",
			command, turn/2+1, o.Rounds, [2]string{"the other", "this"}[side])
		o.Progress(stage)
		all, err := sides[side](ctx, strings.Fields(command))
		if err != nil {
			return nil, fmt.Errorf("measuring %s: %w", stage, err)
		}

		for name, value := range all {
			if pairs[name] == nil {
				pairs[name] = new(Pair)
			}

			values := [2]*[]float64{&pairs[name].Other, &pairs[name].This}[side]
			*values = append(*values, value)
		}
	}

	for _, p := range pairs {
		p.divide(o.Rounds)
	}

	return pairs, nil
}

func (p *Pair) divide(rounds int) {
	if len(p.This) != rounds || len(p.Other) != rounds || slices.Contains(p.Other, 0) {
		return
	}

	ratios := make([]float64, rounds)
	for i := range ratios {
		ratios[i] = p.This[i] / p.Other[i]
	}

	p.Ratio = &Ratio{round(median(ratios), 3), round(slices.Min(ratios), 3), round(slices.Max(ratios), 3)}
}

// Print writes a table for each benchmark.
func (r *CompareReport) Print(w io.Writer) {
	fmt.Fprintf(w, "This build over %s. Medians; rounds: %d.\n", r.Other, r.Rounds)
	text := func(values []float64) string {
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
			fmt.Fprintf(w, "%-44s %12s %12s", name, text(p.This), text(p.Other))
			if q := p.Ratio; q != nil {
				fmt.Fprintf(w, " %8.3f %8.3f %8.3f", q.Median, q.Lowest, q.Highest)
			}

			fmt.Fprintln(w)
		}
	}
}

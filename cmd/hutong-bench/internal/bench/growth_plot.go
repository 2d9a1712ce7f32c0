package bench

import (
	"io"
	"math"
)

// Plot writes one SVG: what a verdict costs against the numbers of issuers and of status events, both as powers of ten.
func (r *GrowthReport) Plot(w io.Writer) error {
	power := func(n int) float64 { return math.Log10(float64(n)) }
	var plots []plot
	if rows := r.Figures.Issuers; len(rows) > 0 {
		usual, all := curve{name: "tables by default"}, curve{name: "a table for each key"}
		for _, row := range rows {
			usual.points = append(usual.points, point{power(row.Issuers), row.OverRaw})
			cost := row.OverRaw
			if row.AllTables != nil {
				cost = row.AllTables.OverRaw
			}
			all.points = append(all.points, point{power(row.Issuers), cost})
		}
		plots = append(plots, plot{title: "A verdict with more issuers", x: "issuers, as a power of ten", y: "of one raw SM2 verification", curves: []curve{usual, all}})
	}
	if rows := r.Figures.Events; len(rows) > 0 {
		var cost, memory curve
		for _, row := range rows {
			cost.points = append(cost.points, point{power(row.Events), row.OverRaw})
			memory.points = append(memory.points, point{power(row.Events), float64(row.Memory)})
		}
		plots = append(plots,
			plot{title: "A verdict with more status events", x: "events, as a power of ten", y: "of one raw SM2 verification", curves: []curve{cost}},
			plot{title: "Memory by which the process grew", x: "events, as a power of ten", y: "MiB", curves: []curve{memory}})
	}
	return writePlots(w, plots)
}

package bench

import (
	"fmt"
	"io"
)

// Print writes the report as two tables of at most 100 columns.
func (r *FederationReport) Print(w io.Writer) {
	fmt.Fprintf(w, "Provinces of one node, all in this process, on %d cores\n\n", r.Figures.Cores)
	fmt.Fprintf(w, "%-58s", "provinces")
	for _, s := range r.Spreads {
		fmt.Fprintf(w, " %9d", s.Provinces)
	}
	fmt.Fprintln(w)
	line := func(what, format string, of func(*Spread) float64) {
		fmt.Fprintf(w, "%-58s", what)
		for _, s := range r.Spreads {
			fmt.Fprintf(w, " %9s", fmt.Sprintf(format, of(s)))
		}
		fmt.Fprintln(w)
	}
	line("from the start until all are in step, s", "%.1f", func(s *Spread) float64 { return s.InStep })
	line("from the receipt until invalid everywhere, idle, p50, ms", "%.0f", func(s *Spread) float64 { return s.IdleP50 })
	line("  p99", "%.0f", func(s *Spread) float64 { return s.IdleP99 })
	line(fmt.Sprintf("  under a load of %d events a second nationwide, p50, ms", loadPerSecond), "%.0f", func(s *Spread) float64 { return s.LoadedP50 })
	line("  p99", "%.0f", func(s *Spread) float64 { return s.LoadedP99 })
	line("events a second that were taken under load", "%.0f", func(s *Spread) float64 { return s.Loaded })
	line("bytes on the wire an event and receiver", "%.1f", func(s *Spread) float64 { return s.WirePerEvent })
	line("  over the encoded event", "%.2f", (*Spread).wire)
	line("CPU an event, all provinces, µs", "%.0f", func(s *Spread) float64 { return s.CPUPerEvent })
	line("  a province, µs", "%.1f", func(s *Spread) float64 { return s.CPUPerProvince })
	line("memory a node, MiB", "%.1f", func(s *Spread) float64 { return s.RSS })
	line("goroutines a node", "%.0f", func(s *Spread) float64 { return s.Goroutines })

	fmt.Fprintf(w, "\n%-34s %10s %10s %6s %11s %9s %9s\n", "events a second", "own", "catch-up", "×", "before, MiB", "highest", "mapped")
	for _, c := range r.CatchUps {
		fmt.Fprintf(w, "%-34s %10.0f %10.0f %6.2f %11.0f %9.0f %9.0f\n", fmt.Sprintf("%d in batches of %d", c.Events, smallBatch),
			c.LocalBulk, c.Bulk, c.overLocal(), c.MemoryBefore, c.MemoryPeak, c.MappedPeak)
		fmt.Fprintf(w, "%-34s %10.0f %10.0f %6.2f\n", fmt.Sprintf("%d single ones", c.Singles), c.LocalSingles, c.BulkSingles, c.singlesOverLocal())
	}
}

// told is the row of the first table in short.
func (s *Spread) told() string {
	return fmt.Sprintf("%d provinces: everywhere after %.0f ms (p99 %.0f) idle, %.0f ms (p99 %.0f) with %.0f events a second; wire × %.2f",
		s.Provinces, s.IdleP50, s.IdleP99, s.LoadedP50, s.LoadedP99, s.Loaded, s.wire())
}

// told is the row of the second table in short.
func (c *CatchUp) told() string {
	return fmt.Sprintf("%d events: %.0f a second of its own, %.0f in catching up", c.Events, c.LocalBulk, c.Bulk)
}

package bench

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

type point struct{ x, y float64 }

// A plot is one diagram of curves.
type plot struct {
	title, x, y string
	curves      []curve
}

type curve struct {
	name   string
	points []point
}

const (
	plotWidth, plotHeight = 640, 320
	plotLeft, plotBottom  = 70, 45
	plotRight, plotTop    = 20, 35

	fewPoints = 10 // shorter curves get a marker for each point
)

var plotColours = []string{"#1b6ca8", "#c0392b", "#27802b", "#8e44ad"}

// Plot writes an SVG with four diagrams: propagation time and CPU time by number of provinces, the distribution of propagation times in
// the last federation, and the progress of each catch-up.
func (r *FederationReport) Plot(w io.Writer) error {
	against := func(of func(*Spread) float64) (points []point) {
		for _, s := range r.Spreads {
			points = append(points, point{float64(s.Provinces), of(s)})
		}
		return points
	}
	last := r.Spreads[len(r.Spreads)-1]
	loaded := fmt.Sprintf("%d events per second", loadPerSecond)
	plots := []plot{
		{
			title: "From a revocation's receipt until invalid everywhere", x: "provinces", y: "milliseconds",
			curves: []curve{
				{"idle, p50", against(func(s *Spread) float64 { return s.IdleP50 })},
				{"idle, p99", against(func(s *Spread) float64 { return s.IdleP99 })},
				{loaded + ", p50", against(func(s *Spread) float64 { return s.LoadedP50 })},
				{loaded + ", p99", against(func(s *Spread) float64 { return s.LoadedP99 })},
			},
		},
		{
			title: "CPU time of one event", x: "provinces", y: "microseconds per province",
			curves: []curve{{"all work of a province", against(func(s *Spread) float64 { return s.CPUPerProvince })}},
		},
		{
			title: fmt.Sprintf("From a revocation's receipt until invalid at all %d provinces", last.Provinces), x: "milliseconds", y: "share, %",
			curves: []curve{{"idle", shares(last.idle)}, {fmt.Sprintf("%.0f events per second", last.Loaded), shares(last.loaded)}},
		},
		{title: fmt.Sprintf("Catching up, in batches of %d", smallBatch), x: "seconds", y: "leaves accepted or staged"},
	}
	for _, c := range r.CatchUps {
		p := &plots[len(plots)-1]
		p.curves = append(p.curves, curve{fmt.Sprintf("%d events", c.Events), c.curve})
	}
	return writePlots(w, plots)
}

// writePlots stacks the diagrams in one SVG.
func writePlots(w io.Writer, plots []plot) error {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">`+"\n", plotWidth, plotHeight*len(plots))
	fmt.Fprintf(&b, `<rect width="%d" height="%d" fill="white"/>`+"\n", plotWidth, plotHeight*len(plots))
	for i, p := range plots {
		fmt.Fprintf(&b, `<g transform="translate(0 %d)">`+"\n", i*plotHeight)
		p.draw(&b)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// shares returns the cumulative distribution of the durations, in percent.
func shares(took []time.Duration) (points []point) {
	sorted := slices.Sorted(slices.Values(took))
	for i, d := range sorted {
		points = append(points, point{milliseconds(d), 100 * float64(i+1) / float64(len(sorted))})
	}
	return points
}

// draw writes one diagram with axes from zero to the largest values.
func (p plot) draw(b *strings.Builder) {
	most := point{1, 1}
	for _, c := range p.curves {
		for _, at := range c.points {
			most.x, most.y = max(most.x, at.x), max(most.y, at.y)
		}
	}
	const width, height = plotWidth - plotLeft - plotRight, plotHeight - plotTop - plotBottom
	place := func(at point) (x, y float64) {
		return plotLeft + width*at.x/most.x, plotTop + height*(1-at.y/most.y)
	}
	fmt.Fprintf(b, `<text x="%d" y="20" font-weight="bold">%s</text>`+"\n", plotLeft, p.title)
	for i := range 5 {
		part := float64(i) / 4
		x, y := place(point{most.x * part, most.y * part})
		fmt.Fprintf(b, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1f" stroke="#ddd"/>`+"\n", plotLeft, plotLeft+width, y, y)
		fmt.Fprintf(b, `<text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n", plotLeft-6, y+4, label(most.y*part))
		fmt.Fprintf(b, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n", x, plotTop+height+18, label(most.x*part))
	}
	fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle">%s</text>`+"\n", plotLeft+width/2, plotHeight-8, p.x)
	fmt.Fprintf(b, `<text transform="translate(14 %d) rotate(-90)" text-anchor="middle">%s</text>`+"\n", plotTop+height/2, p.y)
	for i, c := range p.curves {
		colour := plotColours[i%len(plotColours)]
		fmt.Fprintf(b, `<polyline fill="none" stroke="%s" stroke-width="2" points="`, colour)
		for _, at := range c.points {
			x, y := place(at)
			fmt.Fprintf(b, "%.1f,%.1f ", x, y)
		}
		b.WriteString(`"/>` + "\n")
		if len(c.points) < fewPoints {
			for _, at := range c.points {
				x, y := place(at)
				fmt.Fprintf(b, `<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`+"\n", x, y, colour)
			}
		}
		fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="end" fill="%s">%s</text>`+"\n",
			plotLeft+width-8, plotTop+height-10-16*i, colour, c.name)
	}
}

// label formats an axis value without an exponent.
func label(v float64) string {
	if v >= 1000 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}

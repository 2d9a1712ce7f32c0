package photos

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"text/tabwriter"
)

// The names of readers in a report. The older build has the name of its commit.
const thisBuild, zxing = "hutong", "ZXingReader"

// A Report is the output of `hutong-bench photos`.
type Report struct {
	Seed    uint64            `json:"seed"`
	PerKind int               `json:"photosPerKind"`
	Readers []*Score          `json:"readers"` // this build first
	Missing map[string]string `json:"missing"` // why a reader was left out
	Aims    Aims              `json:"aims"`
}

// A Score is what one reader made of the photos.
type Score struct {
	Name    string         `json:"name"`
	ByKind  map[string]int `json:"readByKind"` // with the right text
	Read    int            `json:"read"`
	Percent float64        `json:"readPercent"`
	Wrong   int            `json:"wrong"`
	SmallMs float64        `json:"cpuMs2MP,omitzero"` // the mean for a photo, read or not
	LargeMs float64        `json:"cpuMs12MP,omitzero"`

	// This build's CPU time over this reader's.
	SmallRatio float64 `json:"cpuRatio2MP,omitzero"`
	LargeRatio float64 `json:"cpuRatio12MP,omitzero"`
}

// Aims says which aims this build meets. An aim is nil if it was not measured.
type Aims struct {
	Reads   bool  `json:"reads97Percent"`
	NoFewer *bool `json:"noFewerThanZXingInAnyKind"`
	HalfCPU *bool `json:"halfOfBaselineCPUAt12MP"`
}

// count compares a reader's texts, by file, with the true ones.
func (s *Score) count(shots []shot, texts map[string]string) {
	for _, shot := range shots {
		right := 0
		if text, ok := texts[shot.file]; text == shot.text {
			right = 1
		} else if ok {
			s.Wrong++
		}
		s.ByKind[shot.kind] += right
		s.Read += right
	}
}

// judge fills in the ratios and the aims.
func (r *Report) judge(baseline string) {
	ratio := func(a, b float64) float64 {
		if b <= 0 {
			return 0
		}
		return math.Round(1000*a/b) / 1000
	}
	this, all := r.Readers[0], r.PerKind*len(kinds)
	r.Aims.Reads = 100*this.Read >= 97*all
	for _, s := range r.Readers {
		s.Percent = math.Round(1000*float64(s.Read)/float64(all)) / 10
		s.SmallRatio, s.LargeRatio = ratio(this.SmallMs, s.SmallMs), ratio(this.LargeMs, s.LargeMs)
		switch {
		case s.Name == zxing:
			r.Aims.NoFewer = new(!slices.ContainsFunc(kinds, func(k kind) bool { return this.ByKind[k.name] < s.ByKind[k.name] }))
		case s.Name == baseline && s.LargeMs > 0:
			r.Aims.HalfCPU = new(s.LargeRatio <= 0.5)
		}
	}
}

// Print writes the report as text.
func (r *Report) Print(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	row := func(title string, cell func(*Score) any) {
		fmt.Fprint(table, title)
		for _, s := range r.Readers {
			fmt.Fprint(table, "\t", cell(s))
		}
		fmt.Fprintln(table)
	}
	cpu := func(ms, ratio float64) string {
		if ms == 0 {
			return "-"
		}
		return fmt.Sprintf("%.0f (%.2f)", ms, ratio)
	}
	row(fmt.Sprintf("seed %d: read of %d", r.Seed, r.PerKind), func(s *Score) any { return s.Name })
	for _, k := range kinds {
		row(k.name, func(s *Score) any { return s.ByKind[k.name] })
	}
	row("all", func(s *Score) any { return fmt.Sprintf("%d (%.1f %%)", s.Read, s.Percent) })
	row("wrong texts", func(s *Score) any { return s.Wrong })
	row("CPU ms at 2 megapixels (hutong over it)", func(s *Score) any { return cpu(s.SmallMs, s.SmallRatio) })
	row("CPU ms at 12 megapixels (hutong over it)", func(s *Score) any { return cpu(s.LargeMs, s.LargeRatio) })
	_ = table.Flush() // like the Fprints
	fmt.Fprintf(w, "\nat least 97 %% are read: %s\n", outcome(&r.Aims.Reads))
	fmt.Fprintf(w, "no fewer than ZXingReader in any kind: %s\n", outcome(r.Aims.NoFewer))
	fmt.Fprintf(w, "at most half of the older build's CPU time at 12 megapixels: %s\n", outcome(r.Aims.HalfCPU))
	for _, name := range slices.Sorted(maps.Keys(r.Missing)) {
		fmt.Fprintf(w, "%s was left out: %s\n", name, r.Missing[name])
	}
}

func outcome(met *bool) string {
	switch {
	case met == nil:
		return "NOT MEASURED"
	case *met:
		return "met"
	}
	return "MISSED"
}

// Package patrol is `hutong-bench patrol`: what the offline page downloads, and how long it takes to open, beside commit ef91f5c3.
//
// The page's WebAssembly runs in Node.js, which has the engine of Chromium. Files stand in for the browser's storage.
package patrol

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Options are the settings of Measure.
type Options struct {
	Provinces   int
	Anchors     int // of each province
	Revocations int // of each province, before the first download
	Changes     int // further ones, before the update
	Progress    func(stage string)
}

// A Report is the output of `hutong-bench patrol`.
type Report struct {
	Bench       string `json:"bench"`
	Provinces   int    `json:"provinces"`
	Anchors     int    `json:"anchors"`
	Revocations int    `json:"revocations"`
	Changes     int    `json:"changes"`

	This     Figures  `json:"this"`
	Baseline *Figures `json:"baseline,omitzero"` // absent if its pack cannot hold the data
	Ratios   *Ratios  `json:"ratios,omitzero"`
}

// Figures are the results of one build. Bytes are those of the bodies of requests and answers. Times are CPU time.
type Figures struct {
	Download int `json:"download_bytes"`
	Update   int `json:"update_bytes"`
	Times
}

// Times are what the WebAssembly takes.
type Times struct {
	Install float64 `json:"install_ms"` // verifying the first download
	Open    float64 `json:"open_ms"`    // from starting the WebAssembly to the first verdict
	Other   float64 `json:"other_ms"`   // then a code of the last province
	Search  float64 `json:"search_ms"`  // then a code of an unlisted issuer, for which all provinces are searched
	Memory  int     `json:"memory_mib"` // of the WebAssembly after that
}

// Ratios are this build's figures over the baseline's.
type Ratios struct {
	Open     float64 `json:"open"`
	Download float64 `json:"download"`
	Update   float64 `json:"update"`
}

// Measure makes the data, and runs both builds on it. It fails if a build gives a wrong verdict.
func Measure(ctx context.Context, o Options) (_ *Report, err error) {
	dir, err := os.MkdirTemp("", "hutong-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := &Report{Bench: "patrol", Provinces: o.Provinces, Anchors: o.Anchors, Revocations: o.Revocations, Changes: o.Changes}
	o.Progress("building the WebAssembly")
	this, old := engine{filepath.Join(dir, "this")}, engine{filepath.Join(dir, baseline)}
	if err := errors.Join(this.build(ctx), old.checkOut(ctx)); err != nil {
		return nil, err
	}
	t, err := measureTraffic(ctx, o, filepath.Join(dir, "node"))
	if err != nil {
		return nil, err
	}
	o.Progress("running this build")
	r.This = Figures{Download: t.download, Update: t.update}
	if r.This.Times, err = this.measure(ctx, t.answers, t.checks, false); err != nil || len(t.oldUpdate) > oldMaxBytes {
		return r, err
	}
	o.Progress("running " + baseline)
	b := &Figures{Download: len(t.oldDownload), Update: len(t.oldUpdate)}
	if b.Times, err = old.measure(ctx, [][]byte{t.oldUpdate}, t.checks, true); err != nil {
		return nil, err
	}
	r.Baseline = b
	r.Ratios = &Ratios{r.This.Open / b.Open, float64(r.This.Download) / float64(b.Download), float64(r.This.Update) / float64(b.Update)}
	return r, nil
}

// Print writes the report as a table.
func (r *Report) Print(w io.Writer) {
	fmt.Fprintf(w, "%d provinces, each with %d anchors and %d revocations, and %d more at the update\n\n", r.Provinces, r.Anchors, r.Revocations, r.Changes)
	fmt.Fprintf(w, "%-42s %10s %10s %7s  %s\n", "", "this build", baseline, "ratio", "aim")
	for _, row := range []struct {
		what string
		of   func(*Figures) float64
		aim  float64
	}{
		{"open to first verdict, CPU ms", func(f *Figures) float64 { return f.Open }, 0.1},
		{"first download, KB", func(f *Figures) float64 { return float64(f.Download) / 1000 }, 0.25},
		{"update with unchanged lists, KB", func(f *Figures) float64 { return float64(f.Update) / 1000 }, 0.01},
		{"verifying the first download, CPU ms", func(f *Figures) float64 { return f.Install }, 0},
		{"first code of another province, CPU ms", func(f *Figures) float64 { return f.Other }, 0},
		{"first code of an unlisted issuer, CPU ms", func(f *Figures) float64 { return f.Search }, 0},
		{"memory of the WebAssembly, MiB", func(f *Figures) float64 { return float64(f.Memory) }, 0},
	} {
		fmt.Fprintf(w, "%-42s %10.0f", row.what, row.of(&r.This))
		if r.Baseline != nil {
			fmt.Fprintf(w, " %10.0f", row.of(r.Baseline))
		}
		if r.Baseline != nil && row.aim > 0 {
			ratio := row.of(&r.This) / row.of(r.Baseline)
			fmt.Fprintf(w, " %7.4f  at most %g: %s", ratio, row.aim, map[bool]string{true: "met", false: "missed"}[ratio <= row.aim])
		}
		fmt.Fprintln(w)
	}
	if r.Baseline == nil {
		fmt.Fprintf(w, "\nA pack of %s cannot hold this much.\n", baseline)
	}
}

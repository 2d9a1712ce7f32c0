// Package records is `hutong-bench records`: it measures what a node keeps of each check, beside an older build.
package records

import (
	"context"
	"fmt"
	"io"
)

// Options are the settings of Measure.
type Options struct {
	Baseline string             // the commit of the older build, with the packages of ef91f5c3; empty for none
	Progress func(stage string) // required
}

// Figures are what both builds measure.
type Figures struct {
	AuditBytes           float64 `json:"audit_bytes,omitzero"`            // of a verdict's audit entry, at 200 a second
	AuditIdentifierBytes float64 `json:"audit_identifier_bytes,omitzero"` // the same if the credential states its identifier
}

// Ratios compare figures of one run. Those that were not measured are zero.
type Ratios struct {
	Figures // this build over the older one
}

// A Report is the output of `hutong-bench records`.
type Report struct {
	Figures
	Baseline string  `json:"baseline,omitzero"`
	Old      Figures `json:"old,omitzero"` // of the baseline
	Ratios   Ratios  `json:"ratios"`
}

// Measure runs the measurements in turn. It fails if the baseline cannot be built. A missed aim is no error.
func Measure(ctx context.Context, o Options) (*Report, error) {
	r := &Report{Baseline: o.Baseline}
	if err := r.measureAudit(ctx, o); err != nil {
		return nil, err
	}
	return r, nil
}

// compare returns both figures and their ratio, which is zero if old is.
func compare(this, old float64) (_, _, ratio float64) {
	if old > 0 {
		ratio = this / old
	}
	return this, old, ratio
}

// Print writes a line for each figure.
func (r *Report) Print(w io.Writer) {
	row := func(name string, this, old, ratio float64, aim string) {
		fmt.Fprintf(w, "%-42s %7.1f", name, this)
		if old > 0 {
			fmt.Fprintf(w, "   %s: %7.1f   ratio %.3f (%s)", r.Baseline, old, ratio, aim)
		}
		fmt.Fprintln(w)
	}
	row("bytes of an audit entry at 200 a second", r.AuditBytes, r.Old.AuditBytes, r.Ratios.AuditBytes, "aim: at most 0.2")
	row("the same with an identifier", r.AuditIdentifierBytes, r.Old.AuditIdentifierBytes, r.Ratios.AuditIdentifierBytes, "aim: at most 0.2")
}

// Package records is `hutong-bench records`: it measures what a node keeps of each check, beside an older build.
package records

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// Options are the settings of Measure.
type Options struct {
	Rounds   int                // of the measurements that take turns; at least 1
	Baseline string             // the commit of the older build, with the packages of ef91f5c3; empty for none
	Progress func(stage string) // required
}

// Figures are what both builds measure.
type Figures struct {
	QueryCPU             float64 `json:"query_cpu_ms,omitzero"`           // of one node, for 180 days and 31 provinces
	RecordBytes          float64 `json:"record_bytes,omitzero"`           // of each copy
	Verdict              float64 `json:"verdict_us,omitzero"`             // the inverse of the rate of three nodes with records and audit logs
	AuditBytes           float64 `json:"audit_bytes,omitzero"`            // of a verdict's audit entry, at 200 a second
	AuditIdentifierBytes float64 `json:"audit_identifier_bytes,omitzero"` // the same if the credential states its identifier
}

// Ratios compare figures of one run. Those that were not measured are zero.
type Ratios struct {
	Figures                  // this build over the older one
	PostgresOverCopy float64 `json:"postgres_over_copy,omitzero"`
}

// A Report is the output of `hutong-bench records`.
type Report struct {
	Figures
	PostgresRate  float64 `json:"postgres_per_s,omitzero"`
	CopyRate      float64 `json:"copy_per_s,omitzero"`
	PostgresBytes float64 `json:"postgres_bytes,omitzero"` // of a row and its index
	Baseline      string  `json:"baseline,omitzero"`
	Old           Figures `json:"old,omitzero"` // of the baseline
	Ratios        Ratios  `json:"ratios"`
}

// Measure runs the measurements in turn. It fails if the baseline cannot be built. A missed aim is no error.
func Measure(ctx context.Context, o Options) (*Report, error) {
	r := &Report{Baseline: o.Baseline}
	if o.Rounds < 1 {
		return nil, errors.New("--rounds: want at least 1")
	}
	for _, measure := range []func(context.Context, Options) error{r.measureAudit, r.measureStore, r.measurePostgres, r.measureVerdicts} {
		if err := measure(ctx, o); err != nil {
			return nil, err
		}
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
	row("bytes of a record, each copy", r.RecordBytes, r.Old.RecordBytes, r.Ratios.RecordBytes, "aim: at most 0.3")
	row("CPU of a query over 180 days, ms", r.QueryCPU, r.Old.QueryCPU, r.Ratios.QueryCPU, "aim: at most 0.05")
	row("a verdict with records and audit log, µs", r.Verdict, r.Old.Verdict, r.Ratios.Verdict, "aim: level")
	if r.CopyRate > 0 {
		fmt.Fprintf(w, "PostgreSQL: %.0f records a second, of %.0f bytes; psql: %.0f; ratio %.2f (aim: at least 0.5)\n", r.PostgresRate, r.PostgresBytes, r.CopyRate, r.Ratios.PostgresOverCopy)
	}
}

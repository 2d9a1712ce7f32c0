// Package records is `hutong-bench records`. A node writes a record of use, and possibly an audit
// entry, for each check of a credential. This package measures what that costs in time and in disk
// space, so that an operator can size a machine.
package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// Options are the settings of Measure.
type Options struct {
	Rounds   int                // of the verdicts and of PostgreSQL; at least 1
	Progress func(stage string) // required
}

// A Report is the output of `hutong-bench records`. The figures of PostgreSQL are zero if it is not
// installed.
type Report struct {
	// the median of one node, for 180 days and 31 provinces
	QueryCPU float64 `json:"query_cpu_ms"`
	// of all files, for each record
	RecordBytes float64 `json:"record_bytes"`
	// the inverse of the rate of three nodes with records and audit logs
	Verdict float64 `json:"verdict_us"`
	// of a verdict's audit entry that names a subject, at 200 a second
	AuditBytes float64 `json:"audit_bytes"`
	// the same if the credential also states its identifier
	AuditIdentifierBytes float64 `json:"audit_identifier_bytes"`

	PostgresRate     float64 `json:"postgres_per_s,omitzero"`
	CopyRate         float64 `json:"copy_per_s,omitzero"`
	PostgresOverCopy float64 `json:"postgres_over_copy,omitzero"`
	PostgresBytes    float64 `json:"postgres_bytes,omitzero"` // of a row and its index
}

// Measure runs the measurements in turn, each in an empty directory that it removes afterwards. A
// missed aim is no error.
func Measure(ctx context.Context, o Options) (*Report, error) {
	if o.Rounds < 1 {
		return nil, errors.New("--rounds: want at least 1")
	}

	r := new(Report)
	for _, measure := range []func(context.Context, Options, string) error{
		r.measureAudit,
		r.measureStore,
		r.measurePostgres,
		r.measureVerdicts,
	} {
		dir, err := os.MkdirTemp("", "hutong-bench-records-")
		if err != nil {
			return nil, err
		}

		if err := errors.Join(measure(ctx, o, dir), os.RemoveAll(dir)); err != nil {
			return nil, err
		}
	}

	return r, nil
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

// Print writes a line for each figure.
func (r *Report) Print(w io.Writer) {
	row := func(name string, value float64) { fmt.Fprintf(w, "%-42s %7.1f\n", name, value) }
	row("bytes of an audit entry at 200 a second", r.AuditBytes)
	row("the same with an identifier", r.AuditIdentifierBytes)
	row("bytes of a record", r.RecordBytes)
	row("CPU of a query over 180 days, ms", r.QueryCPU)
	row("a verdict with records and audit log, µs", r.Verdict)
	if r.CopyRate > 0 {
		fmt.Fprintf(w, "PostgreSQL: %.0f records a second, of %.0f bytes; psql: %.0f; ratio %.2f (aim: at least 0.5)\n",
			r.PostgresRate, r.PostgresBytes, r.CopyRate, r.PostgresOverCopy)
	}
}

// Package records implements `hutong-bench records`. A node writes a usage record, and possibly an
// audit entry, for each check of a credential. This package measures what that costs in time and in
// disk space, so that an operator can size a machine.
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
	Rounds   int                // runs of the verdict and PostgreSQL measurements; at least 1
	Progress func(stage string) // required
}

// A Report is the output of `hutong-bench records`. The figures of PostgreSQL are zero if it is not
// installed.
type Report struct {
	// QueryCPU is the median CPU time of a query on one node, over 180 days and 31 provinces.
	QueryCPU float64 `json:"query_cpu_ms"`
	// RecordBytes is the size of all files divided by the number of records.
	RecordBytes float64 `json:"record_bytes"`
	// Verdict is the inverse of the verdict rate of three nodes that keep usage records and audit
	// logs.
	Verdict float64 `json:"verdict_us"`
	// AuditBytes is the size of a verdict's audit entry that names a subject, at 200 entries per
	// second.
	AuditBytes float64 `json:"audit_bytes"`
	// AuditIdentifierBytes is the size of such an entry if the credential also states its
	// identifier.
	AuditIdentifierBytes float64 `json:"audit_identifier_bytes"`

	PostgresRate     float64 `json:"postgres_per_s,omitzero"`
	CopyRate         float64 `json:"copy_per_s,omitzero"`
	PostgresOverCopy float64 `json:"postgres_over_copy,omitzero"`
	PostgresBytes    float64 `json:"postgres_bytes,omitzero"` // of a row and its index
}

// Measure runs the measurements in turn, each in an empty directory that it removes afterwards.
// Missing an aim is not an error.
func Measure(ctx context.Context, opts Options) (*Report, error) {
	if opts.Rounds < 1 {
		return nil, errors.New("--rounds must be at least 1")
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

		if err := errors.Join(measure(ctx, opts, dir), os.RemoveAll(dir)); err != nil {
			return nil, err
		}
	}

	return r, nil
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// Print writes a line for each figure.
func (r *Report) Print(w io.Writer) {
	printRow := func(name string, value float64) { fmt.Fprintf(w, "%-42s %7.1f\n", name, value) }
	printRow("bytes of an audit entry at 200 a second", r.AuditBytes)
	printRow("the same with an identifier", r.AuditIdentifierBytes)
	printRow("bytes of a record", r.RecordBytes)
	printRow("CPU of a query over 180 days, ms", r.QueryCPU)
	printRow("a verdict with records and audit log, µs", r.Verdict)
	if r.CopyRate > 0 {
		fmt.Fprintf(w, "PostgreSQL: %.0f records a second, of %.0f bytes; psql: %.0f; ratio %.2f (aim: at least 0.5)\n",
			r.PostgresRate, r.PostgresBytes, r.CopyRate, r.PostgresOverCopy)
	}
}

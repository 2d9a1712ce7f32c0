package records

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records/auditprobe"
	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records/storeprobe"
	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records/verdictprobe"
)

//go:embed auditprobe/probe.go
var auditSource string

func (r *Report) measureAudit(ctx context.Context, o Options) error {
	this, old, err := probe[auditprobe.Result]{"the audit log", auditprobe.Run, auditSource}.measure(ctx, o)
	r.AuditBytes, r.Old.AuditBytes, r.Ratios.AuditBytes = compare(this.Bytes, old.Bytes)
	r.AuditIdentifierBytes, r.Old.AuditIdentifierBytes, r.Ratios.AuditIdentifierBytes = compare(this.IdentifierBytes, old.IdentifierBytes)
	return err
}

//go:embed storeprobe/probe.go
var storeSource string

// oldStore adapts the probe to commit ef91f5c3, which has no day files.
var oldStore = strings.NewReplacer("k.Find(", "k.Held(", "found.Uses", "found", ", k.Cleanup(ctx)", "")

func (r *Report) measureStore(ctx context.Context, o Options) error {
	this, old, err := probe[storeprobe.Result]{"180 days of records", storeprobe.Run, oldStore.Replace(storeSource)}.measure(ctx, o)
	r.RecordBytes, r.Old.RecordBytes, r.Ratios.RecordBytes = compare(this.Bytes, old.Bytes)
	r.QueryCPU, r.Old.QueryCPU, r.Ratios.QueryCPU = compare(this.QueryMS, old.QueryMS)
	return err
}

//go:embed verdictprobe/probe.go
var verdictSource string

func (r *Report) measureVerdicts(ctx context.Context, o Options) (err error) {
	this, old := make([]float64, o.Rounds), make([]float64, o.Rounds)
	for i := 0; i < o.Rounds && err == nil; i++ {
		this[i], old[i], err = probe[float64]{"verdicts", verdictprobe.Run, verdictSource}.measure(ctx, o)
		o.Progress(fmt.Sprintf("%.0f µs against %.0f", this[i], old[i]))
	}
	r.Verdict, r.Old.Verdict, r.Ratios.Verdict = compare(median(this), median(old))
	return err
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

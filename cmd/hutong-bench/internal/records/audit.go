package records

import (
	"context"
	_ "embed"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records/auditprobe"
)

//go:embed auditprobe/probe.go
var auditSource string

func (r *Report) measureAudit(ctx context.Context, o Options) error {
	this, old, err := probe[auditprobe.Result]{"the audit log", auditprobe.Run, auditSource}.measure(ctx, o)
	r.AuditBytes, r.Old.AuditBytes, r.Ratios.AuditBytes = compare(this.Bytes, old.Bytes)
	r.AuditIdentifierBytes, r.Old.AuditIdentifierBytes, r.Ratios.AuditIdentifierBytes = compare(this.IdentifierBytes, old.IdentifierBytes)
	return err
}

package home

import (
	"context"

	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/relay"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/trust/query"
)

// An auditedHome writes queries from other provinces to the audit log. The relay has already
// verified their signatures.
type auditedHome struct {
	relay.Home
	auditLog *auditlog.Log
}

// WithAuditLog returns h as the relay must call it. auditLog may be nil.
func (h *Home) WithAuditLog(auditLog *auditlog.Log) relay.Home {
	if auditLog == nil {
		return h
	}

	return auditedHome{h, auditLog}
}

func (h auditedHome) Ask(ctx context.Context, q query.Query) query.Answer {
	entry := auditlog.Entry{
		Action:  "query",
		Request: q.ID,
		Who:     string(q.From),
		Role:    "province",
		Office:  string(q.Authority),
	}
	normalized := q
	_ = validate.Normalize(&normalized) // Home.Ask reports the error
	entry.NoteQuery(&normalized)
	tryLater := query.Answer{ID: q.ID, Outcome: query.TryLater}
	if auditlog.IsChange(&q) && h.auditLog.BeginChange(entry) != nil {
		return tryLater
	}

	a := h.Home.Ask(ctx, q)
	entry.NoteAnswer(&a)
	if !auditlog.IsChange(&q) {
		h.auditLog.Add(entry)
	} else if h.auditLog.Commit(entry) != nil {
		return tryLater
	}

	return a
}

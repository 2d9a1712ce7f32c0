package queries

import (
	"context"

	"github.com/hutong-project/hutong/node/query/relay"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/trust/query"
)

// An auditedHome records the queries of other provinces, whose signatures the relay has verified.
type auditedHome struct {
	relay.Home
	log *auditlog.Log
}

func (h auditedHome) Ask(ctx context.Context, q query.Query) query.Answer {
	e := auditlog.Entry{
		Action:  "query",
		Request: q.ID,
		Who:     string(q.From),
		Role:    "province",
		Office:  string(q.Authority),
	}
	asked := q
	_ = Normalize(&asked) // the home reports the fault
	e.NoteQuery(&asked)
	later := query.Answer{ID: q.ID, Outcome: query.TryLater}
	if auditlog.Changes(&q) && h.log.Begin(e) != nil {
		return later
	}

	a := h.Home.Ask(ctx, q)
	e.NoteAnswer(&a)
	if !auditlog.Changes(&q) {
		h.log.Add(e)
	} else if h.log.Commit(e) != nil {
		return later
	}

	return a
}

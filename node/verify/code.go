package verify

import (
	"context"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Sender sends a query to its home, at most once. It reports failures as outcomes.
type Sender interface {
	Ask(context.Context, query.Query) query.Answer
}

var (
	errOnlyNow   = trust.Refuse(trust.Malformed, "validAt does not apply to a province's own code")
	errStrayScan = trust.Refuse(trust.Malformed, "a parameter contains a live code; remove it and scan again")
)

// askHome sends a province's own code to its home in the name of an authority, and returns the verdict
// on the answer. The home writes the record of use. After an error the code has gone nowhere.
func (h *Handler) askHome(
	ctx context.Context,
	audit *route.AuditEntry,
	authority string,
	in verdict.Request,
	scan *verdict.ScannedCode,
) (*verdict.Verdict, error) {
	start := time.Now()
	view := h.Source.View()
	code := scan.Code.Text()
	p := scan.Home.Pattern
	holder := in.Holder()

	// These parameters are kept in logs, so none may contain a live code.
	logged := strings.Join([]string{
		in.Purpose, in.Clerk, in.Matter, in.MatterName, in.Case, holder.Name, holder.Number,
	}, "\n")
	switch {
	case !in.ValidAt.IsZero():
		return nil, errOnlyNow
	case view.CodePatterns().ContainsLiveCode(logged) || (p.Kind == pattern.Live && strings.Contains(logged, code)):
		return nil, errStrayScan
	}

	q := query.CodeRequest{Code: []byte(code), Pattern: p.ID, Disclose: in.Disclose}.ToQuery(query.Query{
		Home:      scan.Home.Province,
		Authority: identifier.USCC(authority),
		Purpose:   strings.TrimSpace(in.Purpose),
		Clerk:     in.Clerk,
		Matter:    query.Matter{Code: in.Matter, Name: in.MatterName},
		Case:      in.Case,
		Type:      in.Type,
		Holder:    holder,
	})

	// Check a completed copy before sending: the client's fault must not look like the home's.
	checked := q
	checked.ID = query.NewID()
	checked.Time = h.Now()
	checked.From = q.Home
	if err := checked.Check(); err != nil {
		return nil, err
	}

	answer := audit.RunQuery(&q, func() query.Answer { return h.sender.Ask(ctx, q) })
	about := verdict.HomeAnswer{Pattern: p.ID, Name: p.Name, Printed: p.Kind != pattern.Live}
	v := verdict.JudgeHomeAnswer(view, verdict.Input{Request: in, Now: h.Now()}, about, &q, &answer)
	h.Metrics.ObserveVerdict(v.Result, "code", time.Since(start))
	return v, nil
}

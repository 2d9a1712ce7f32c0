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

// A QuerySender sends a query to the home province, at most once. It reports failures as outcomes.
type QuerySender interface {
	Ask(context.Context, query.Query) query.Answer
}

var (
	errValidAtUnsupported  = trust.Refuse(trust.Malformed, "validAt does not apply to a province's own code")
	errLiveCodeInParameter = trust.Refuse(trust.Malformed, "a parameter contains a live code; remove it and scan again")
)

// queryHomeProvince sends a province's own code to its home province on behalf of an authority, and
// returns a verdict based on the response. The home province writes the usage record. If
// queryHomeProvince returns an error, the code has not been sent.
func (h *Handler) queryHomeProvince(
	ctx context.Context,
	audit *route.AuditRecorder,
	requester string,
	req verdict.Request,
	scannedCode *verdict.ScannedCode,
) (*verdict.Verdict, error) {
	start := time.Now()
	view := h.Registry.View()
	code := scannedCode.Code.Text()
	codePattern := scannedCode.Home.Pattern
	holder := req.Holder()

	// These parameters are kept in logs, so none may contain a live code.
	loggedText := strings.Join([]string{
		req.Purpose, req.Clerk, req.Matter, req.MatterName, req.Case, holder.Name, holder.Number,
	}, "\n")
	switch {
	case !req.ValidAt.IsZero():
		return nil, errValidAtUnsupported
	case view.CodePatterns().ContainsLiveCode(loggedText) ||
		(codePattern.Kind == pattern.Live && strings.Contains(loggedText, code)):
		return nil, errLiveCodeInParameter
	}

	q := query.CodeRequest{Code: []byte(code), Pattern: codePattern.ID, Disclose: req.Disclose}.ToQuery(query.Query{
		Home:      scannedCode.Home.Province,
		Authority: identifier.USCC(requester),
		Purpose:   strings.TrimSpace(req.Purpose),
		Clerk:     req.Clerk,
		Matter:    query.Matter{Code: req.Matter, Name: req.MatterName},
		Case:      req.Case,
		Type:      req.Type,
		Holder:    holder,
	})

	// Validate a completed copy before sending, so that the client's mistake is not blamed on the
	// home province.
	completeQuery := q
	completeQuery.ID = query.NewID()
	completeQuery.Time = h.Now()
	completeQuery.From = q.Home
	if err := completeQuery.Check(); err != nil {
		return nil, err
	}

	answer := audit.RunQuery(&q, func() query.Answer { return h.querySender.Ask(ctx, q) })
	homeAnswer := verdict.HomeAnswer{
		Pattern: codePattern.ID,
		Name:    codePattern.Name,
		Printed: codePattern.Kind != pattern.Live,
	}
	v := verdict.JudgeHomeAnswer(view, verdict.Input{Request: req, Now: h.Now()}, homeAnswer, &q, &answer)
	h.Metrics.ObserveVerdict(v, "code", time.Since(start), false)
	return v, nil
}

package offline

import (
	"context"
	"io"
	"log/slog"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/ndjson"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// JudgeLines answers one credential a line, as a node does on POST /v1/verify/batch. now is the clock. It ends with
// questions; the error is that of writing the answers.
func (c *Copy) JudgeLines(ctx context.Context, asked httpapi.Verify, questions io.Reader, answers io.Writer, now func() trust.Time) error {
	return ndjson.Process(ctx, questions, answers, &httpapi.LineJudge{
		Asked: asked, Logger: slog.New(slog.DiscardHandler),
		Leave: func(context.Context, int) error { return nil },
		Moment: func(context.Context) httpapi.Moment {
			return httpapi.Moment{View: c.View, Status: c, Close: func() {}}
		},
		Conclude: func(a *httpapi.Asked) *verdict.Verdict {
			in := a.Question
			q := verdict.Input{
				Now: now(), ValidAt: in.ValidAt, AcceptStale: in.AcceptStale, Nonce: in.Nonce, Audience: in.Audience, Disclose: in.Disclose, Signature: a.Signature, Budget: a.Budget,
				SubjectKeys: c.SubjectKeys,
			}
			if a.Unread != nil {
				return verdict.Unreadable(c.View, a.Unread, q)
			}
			return verdict.Judge(c.View, c, a.Credential, q)
		},
	})
}

package offline

import (
	"context"
	"io"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Judge returns the verdict on a credential, given as text or file content. Unreadable input also gets a verdict.
func (c *Copy) Judge(credential string, q verdict.Input) *verdict.Verdict {
	q.SubjectKeys = c.SubjectKeys
	read, err := formats.ReadAs(credential, q.As, q.Budget)
	if err != nil {
		return verdict.Unreadable(c.View, err, q)
	}
	return verdict.Judge(c.View, c, read, q)
}

// JudgeLines verifies one credential per line, like POST /v1/verify/batch. It fails only if writing to out fails.
func (c *Copy) JudgeLines(ctx context.Context, defaults verdict.Request, in io.Reader, out io.Writer, now func() trust.Time) error {
	return httpapi.Verifier{View: c.View, Status: c, SubjectKeys: c.SubjectKeys, Now: now}.VerifyLines(ctx, defaults, in, out)
}

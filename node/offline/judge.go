package offline

import (
	"context"
	"io"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Judge answers q about a credential: its text, or the bytes of a file. What cannot be read is a verdict, too.
func (c *Copy) Judge(credential string, q verdict.Input) *verdict.Verdict {
	q.SubjectKeys = c.SubjectKeys
	read, err := formats.Read(credential, q.Budget)
	if err != nil {
		return verdict.Unreadable(c.View, err, q)
	}
	return verdict.Judge(c.View, c, read, q)
}

// JudgeLines verifies one credential per line, as a node does for POST /v1/verify/batch. The error is that of writing to out.
func (c *Copy) JudgeLines(ctx context.Context, defaults verdict.Request, in io.Reader, out io.Writer, now func() trust.Time) error {
	return httpapi.Verifier{View: c.View, Status: c, SubjectKeys: c.SubjectKeys, Now: now}.VerifyLines(ctx, defaults, in, out)
}

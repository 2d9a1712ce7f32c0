package verify

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// WithFile reads a request whose body is a credential, and calls f with it and its parameter as. f
// runs in one of the slots that limit the work on files. The errors are those of POST /v1/verify, and
// that of f.
func (h *Handler) WithFile(c *route.Call, f func(verdict.Request) error) error {
	query := url.Values{"as": c.R.URL.Query()["as"]}
	in, err := h.readRequest(c, query.Encode())
	if err != nil {
		return err
	}

	if err := h.awaitFileSlot(c.R); err != nil {
		return err
	}

	defer h.files.Release()

	return f(verdict.Request{Credential: in.Credential, As: in.As})
}

// JudgeUnrecorded returns the verdict of POST /v1/verify in the state tx, and the credential unless
// it is unreadable. It sends no code to its home, and leaves the record of use to the caller.
func (h *Handler) JudgeUnrecorded(
	c *route.Call,
	tx *consensus.ReadTx,
	in verdict.Request,
) (*verdict.Verdict, *credential.Credential) {
	ctx, cancel := context.WithTimeout(c.R.Context(), maxJudging)
	defer cancel()

	work := budget.New(verdict.MaxWork, ctx.Done())
	parsed, parseErr := formats.ReadAs(in.Credential, in.As, work)

	v := h.verifier(tx, "", c.Audit)
	v.Records = nil
	v.usage = nil // it is no check at a counter
	out := v.Conclude(verdict.Input{Request: in, Budget: work}, parsed, parseErr)
	if parseErr != nil {
		return out, nil
	}

	return out, parsed
}

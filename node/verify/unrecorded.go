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

// WithUploadedFile reads a request whose body is a credential, and calls f with the credential and
// the "as" parameter. f runs in one of the slots that limit the work on files. WithUploadedFile
// returns the same errors as POST /v1/verify, or the error from f.
func (h *Handler) WithUploadedFile(c *route.Call, f func(verdict.Request) error) error {
	query := url.Values{"as": c.R.URL.Query()["as"]}
	req, err := h.readRequest(c, query.Encode())
	if err != nil {
		return err
	}

	if err := h.awaitFileSlot(c.R); err != nil {
		return err
	}

	defer h.fileQueue.Release()

	return f(verdict.Request{Credential: req.Credential, As: req.As})
}

// JudgeWithoutUsageRecord returns the verdict that POST /v1/verify would give in the state tx, and
// the credential if it is readable. It never sends a code to its home province, and leaves the
// usage record to the caller.
func (h *Handler) JudgeWithoutUsageRecord(
	c *route.Call,
	tx *consensus.ReadTx,
	req verdict.Request,
) (*verdict.Verdict, *credential.Credential) {
	ctx, cancel := context.WithTimeout(c.R.Context(), judgeTimeout)
	defer cancel()

	workBudget := budget.New(verdict.MaxWork, ctx.Done())
	cred, parseErr := formats.ReadAs(req.Credential, req.As, workBudget)

	verifier := h.newVerifier(tx, "", c.Audit)
	verifier.UsageRecorder = nil
	verifier.metrics = nil // this is not a check at a service counter
	result := verifier.JudgeAndRecord(verdict.Input{Request: req, Budget: workBudget}, cred, parseErr)
	if parseErr != nil {
		return result, nil
	}

	return result, cred
}

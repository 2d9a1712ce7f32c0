package verify

import (
	"context"
	"errors"
	"net/http"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// A receiptSigner is the identity under which a node signs receipts.
type receiptSigner struct {
	province trust.Province
	nodeID   string
	headKeys []*sm2sig.PrivateKey
	queue    *limit.FairQueue // separate from the file queue, which a slow key server would block
}

// maxConcurrentSignings limits how many receipts are signed at a time. Anybody can request a
// receipt, and the key server is also needed to sign heads.
const maxConcurrentSignings = 2

var errNoReceiptKey = route.Unavailable("not-ready", "This node has no key that may sign receipts")

// handleReceipt verifies one credential and signs the verdict.
func (h *Handler) handleReceipt(c *route.Call) error {
	v, err := h.readAndJudge(c)
	if err != nil {
		return err
	}

	signedVerdict := api.SignedVerdict{Verdict: v, Province: h.receiptSigner.province, Node: h.receiptSigner.nodeID}
	signedVerdict.Envelope, signedVerdict.PNG, err = h.signReceipt(c.R, v)
	if err != nil {
		if v.Home == nil {
			return err
		}

		// The code was sent to its home province and may now be used up, so the client must get the
		// verdict instead of retrying.
		c.Log.Warn("cannot sign the receipt for a code", "error", err)
	}

	return c.WritePrivateJSON(signedVerdict)
}

func (h *Handler) signReceipt(r *http.Request, v *verdict.Verdict) (envelopeText string, png []byte, err error) {
	view := h.Registry.View()
	if view.National == nil {
		return "", nil, errNoReceiptKey
	}

	if err := view.CheckCanVouch(); err != nil {
		return "", nil, err
	}

	envelope, err := h.receiptSigner.sign(r, &view.National.List, v)
	if errors.Is(err, receipt.ErrNoHeadKey) {
		return "", nil, errNoReceiptKey
	} else if err != nil {
		return "", nil, err
	}

	// Drawing the code costs far more than judging one, so receipts share the cores that files may use.
	if err := h.awaitFileSlot(r); err != nil {
		return "", nil, err
	}

	defer h.fileQueue.Release()

	png, err = receipt.RenderPNG(envelope)
	return string(envelope), png, err
}

func (s receiptSigner) sign(r *http.Request, nationalList *national.List, v *verdict.Verdict) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.Context(), route.QueueTimeout)
	defer cancel()

	if s.queue.Acquire(ctx, limit.AddressGroup(r.RemoteAddr)) != nil {
		return nil, consensus.ErrBusy
	}

	defer s.queue.Release()

	return receipt.New(s.province, s.nodeID, v).Sign(nationalList, s.headKeys)
}

var errNoNationalList = route.Unavailable("not-ready", "No national list has been accepted yet")

// handleCheckReceipt reports whether a receipt from any province is genuine.
func (h *Handler) handleCheckReceipt(c *route.Call) error {
	req, err := h.readRequest(c, c.R.URL.RawQuery)
	if err != nil {
		return err
	}

	if req != (verdict.Request{Credential: req.Credential, As: req.As}) {
		return trust.Refuse(trust.Malformed, "a request to check a receipt must not have parameters")
	}

	finding, err := h.verifyReceipt(c.R, req.Credential)
	if err != nil {
		return err
	}

	return c.WritePrivateJSON(finding)
}

// verifyReceipt checks the receipt in input. It releases the file slot before the response is
// written, so that a slow client does not hold the slot.
func (h *Handler) verifyReceipt(r *http.Request, input string) (zero receipt.Finding, _ error) {
	if formats.IsFile(input) {
		if err := h.awaitFileSlot(r); err != nil {
			return zero, err
		}

		defer h.fileQueue.Release()
	}

	view := h.Registry.View()
	if view.National == nil {
		return zero, errNoNationalList
	}

	if err := view.CheckNationalListFresh(h.Now()); err != nil {
		return zero, err
	}

	ctx, cancel := context.WithTimeout(r.Context(), judgeTimeout)
	defer cancel()

	return receipt.Check([]byte(input), &view.National.List, budget.New(verdict.MaxWork, ctx.Done())), nil
}

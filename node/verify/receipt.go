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
	node     string
	keys     []*sm2sig.PrivateKey
	turns    *limit.Queue // not the files' queue, which a slow key server would block
}

// maxSigning bounds the receipts being signed. Anybody can ask for one, and heads need the key
// server too.
const maxSigning = 2

var errNoReceiptKey = route.Unavailable("not-ready", "This node has no key that may sign receipts")

// receipt verifies one credential and signs the verdict.
func (h *Handler) receipt(c *route.Call) error {
	v, err := h.answer(c)
	if err != nil {
		return err
	}

	signed := api.SignedVerdict{Verdict: v, Province: h.signer.province, Node: h.signer.node}
	signed.Envelope, signed.PNG, err = h.signReceipt(c.R, v)
	if err != nil {
		if v.Home == nil {
			return err
		}

		// The code went home and may be spent, so the client must get the verdict and not try again.
		c.Log.Warn("cannot sign the receipt for a code", "error", err)
	}

	return c.WritePrivateJSON(signed)
}

func (h *Handler) signReceipt(r *http.Request, v *verdict.Verdict) (text string, png []byte, err error) {
	view := h.Source.View()
	if view.National == nil {
		return "", nil, errNoReceiptKey
	}

	if err := view.CheckState(); err != nil {
		return "", nil, err
	}

	envelope, err := h.signer.sign(r, &view.National.List, v)
	if errors.Is(err, receipt.ErrNoHeadKey) {
		return "", nil, errNoReceiptKey
	} else if err != nil {
		return "", nil, err
	}

	// Drawing the code costs far more than judging one, so receipts share the cores that files may use.
	if err := h.awaitFileSlot(r); err != nil {
		return "", nil, err
	}

	defer h.files.Release()

	png, err = receipt.PNG(envelope)
	return string(envelope), png, err
}

func (s receiptSigner) sign(r *http.Request, l *national.List, v *verdict.Verdict) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.Context(), route.QueueTimeout)
	defer cancel()

	if s.turns.Acquire(ctx, limit.AddressGroup(r.RemoteAddr)) != nil {
		return nil, consensus.ErrBusy
	}

	defer s.turns.Release()

	return receipt.New(s.province, s.node, v).Sign(l, s.keys)
}

var errNoNational = route.Unavailable("not-ready", "No national list has been accepted yet")

// checkReceipt says whether a receipt of any province is genuine.
func (h *Handler) checkReceipt(c *route.Call) error {
	in, err := h.readRequest(c, c.R.URL.RawQuery)
	if err != nil {
		return err
	}

	if in != (verdict.Request{Credential: in.Credential, As: in.As}) {
		return trust.Refuse(trust.Malformed, "the check of a receipt has no parameters")
	}

	found, err := h.examine(c.R, in.Credential)
	if err != nil {
		return err
	}

	return c.WritePrivateJSON(found)
}

// examine releases a file's slot before the response, so that a slow client does not hold it.
func (h *Handler) examine(r *http.Request, input string) (none receipt.Finding, _ error) {
	if formats.IsFile(input) {
		if err := h.awaitFileSlot(r); err != nil {
			return none, err
		}

		defer h.files.Release()
	}

	view := h.Source.View()
	if view.National == nil {
		return none, errNoNational
	}

	if err := view.CheckNationalListFresh(h.Now()); err != nil {
		return none, err
	}

	ctx, cancel := context.WithTimeout(r.Context(), maxJudging)
	defer cancel()

	return receipt.Check([]byte(input), &view.National.List, budget.New(verdict.MaxWork, ctx.Done())), nil
}

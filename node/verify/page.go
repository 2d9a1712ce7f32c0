package verify

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// maxPageBytes bounds the pages that accompany a verdict. They delay it by up to 8 s at 2 Mbit/s.
const maxPageBytes = 2 << 20

// maxReceiptWait bounds how long a verdict waits in the queues for a receipt that it can do without.
const maxReceiptWait = 2 * time.Second

// pageOptions are the parameters that only the route of pages has.
type pageOptions struct {
	// also sign the verdict
	receipt bool
	// leave out even the page that was asked for if it exceeds maxPageBytes, so that it cannot hold
	// up the verdict
	ifSmall bool
}

// readPageOptions returns the options in a URL query, and the rest of that query.
func readPageOptions(rawQuery string) (o pageOptions, rest string, err error) {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return o, "", trust.Refuse(trust.Malformed, "the query cannot be read")
	}

	for name, option := range map[string]*bool{"receipt": &o.receipt, "ifSmall": &o.ifSmall} {
		if query.Has(name) {
			if *option, err = parseBool(name, query.Get(name)); err != nil {
				return o, "", err
			}
		}

		query.Del(name)
	}

	return o, query.Encode(), nil
}

// page verifies one credential with disclose and draws its pages, in the same slot and budget.
// Verdict, pages and receipt come from one judgment, which leaves one record, so a client on a slow
// line need send a file only once. It sends no code to its home.
func (h *Handler) page(c *route.Call) error {
	number, err := strconv.ParseUint(c.R.PathValue("number"), 10, 16)
	if err != nil || number == 0 {
		return trust.Refuse(trust.Malformed, "number: want a page from 1 to 65535")
	}

	options, query, err := readPageOptions(c.R.URL.RawQuery)
	if err != nil {
		return err
	}

	q, err := inquiryOf(h.readRequest(c, query))
	if err != nil {
		return err
	}

	var shown *disclosure.Showing
	q.requester, _ = requester(c)
	q.Disclose = true
	q.then = func(v *verdict.Verdict) { shown = disclosure.Show(v, int(number), maxPageBytes) }
	if _, _, err := h.judgeHere(c.R, c.Audit, q); err != nil {
		return err
	}

	if len(shown.Pages) > 0 {
		first := &shown.Pages[0]
		if formats.MediaType(q.Credential) == formats.PDFType { // not wrapped, so the client has the signed revision
			first.PDF = nil
		}

		if options.ifSmall && first.Size() > maxPageBytes {
			shown.Pages = nil
		}
	}

	if options.receipt {
		shown.Receipt = h.optionalReceipt(c, shown.Verdict)
	}

	body, err := strictjson.Marshal(shown)
	if err != nil {
		return err
	}

	if c.Claim == nil {
		c.Claim = h.VerifyBodies.Claim(c.R)
	}

	c.W.Header().Set("Cache-Control", "no-store")
	c.W.Header().Set("Content-Type", route.JSONType)

	// A small file can have a large page, and a slow client keeps it in memory.
	if err := c.Claim.Send(c.W, body); err == nil {
		return nil
	}

	// The check is on record, so an error would make the client repeat it. It gets the verdict, and
	// asks for a page when it needs one.
	shown.Pages = nil
	return c.WriteJSON(shown)
}

// optionalReceipt returns the receipt for v, or nil if it cannot be signed now. A mirror never has
// a key.
func (h *Handler) optionalReceipt(c *route.Call, v *verdict.Verdict) *disclosure.SignedReceipt {
	ctx, cancel := context.WithTimeout(c.R.Context(), maxReceiptWait)
	defer cancel()

	envelope, png, err := h.signReceipt(c.R.WithContext(ctx), v)
	if err != nil {
		if !errors.Is(err, errNoReceiptKey) {
			c.Log.Warn("cannot sign the receipt for a file", "error", err)
		}

		return nil
	}

	return &disclosure.SignedReceipt{Province: h.signer.province, Node: h.signer.node, Envelope: envelope, PNG: png}
}

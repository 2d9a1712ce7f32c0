package verify

import (
	"strconv"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// page verifies one credential with disclose and draws one page, in the same slot and budget. It sends no code to its home.
func (h *Handler) page(c *route.Call) error {
	number, err := strconv.ParseUint(c.R.PathValue("number"), 10, 16)
	if err != nil || number == 0 {
		return trust.Refuse(trust.Malformed, "number: want a page from 1 to 65535")
	}
	q, err := inquiryOf(h.readRequest(c))
	if err != nil {
		return err
	}
	var shown *disclosure.Showing
	q.requester, _ = requester(c)
	q.Disclose, q.then = true, func(v *verdict.Verdict) { shown = disclosure.Show(v, int(number)) }
	if _, _, err := h.judgeHere(c.R, c.Audit, q); err != nil {
		return err
	}
	body, err := strictjson.Marshal(shown)
	if err != nil {
		return err
	}
	if c.Claim == nil {
		c.Claim = h.VerifyBodies.Claim(c.R)
	}
	if err := c.Claim.Add(len(body)); err != nil { // a small file can have a large page, and a slow client keeps it in memory
		return err
	}
	c.W.Header().Set("Cache-Control", "no-store")
	c.W.Header().Set("Content-Length", strconv.Itoa(len(body)))
	return c.Write(route.JSONType, body)
}

package relay

import (
	"context"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
)

// Receive handles an untrusted query from another province, and returns the signed and encrypted
// answer. An error is sent to the peer as an unsigned refusal.
//
// Config.Home has effects: it may spend a holder's code, and it writes a record of use. So
// everything that could refuse the query comes first: the trust lists of both provinces, the keys
// that the answer will need, the signature, and the check for a replay.
func (c *Relay) Receive(ctx context.Context, request *query.Message) (*query.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()

	view := c.cfg.View()
	reply, err := c.answer(ctx, view, request)
	result := resultOK
	if refusal, ok := trust.AsRefusal(err); ok {
		result = string(refusal.Code)
	} else if err != nil {
		result = ReasonUnreachable
	}

	c.count(view, "received", request.Sender, result, err)
	return reply, err
}

func (c *Relay) answer(ctx context.Context, view *registry.View, request *query.Message) (*query.Message, error) {
	if request.Recipient != c.cfg.Own {
		return nil, trust.Refuse(trust.ForeignProvince, "query for %s at a node of %s", request.Recipient, c.cfg.Own)
	}

	requester, own, err := c.lists(view, request.Sender, request.Recipient)
	switch { // Home has effects, so the keys for the answer are checked first
	case err != nil:
		return nil, err
	case !c.cfg.Cipher.HasListedKeys(own):
		return nil, errUnlisted
	case requester.EncryptionKey == nil:
		return nil, trust.Refuse(trust.Incomplete, "the trust list of %s has no encryption key", request.Sender)
	}

	q, err := c.cfg.Cipher.OpenQuery(request, requester)
	if err != nil {
		return nil, err
	}

	if err := c.seen.add(&q, trust.TimeOf(c.cfg.Clock()), view.National.Policy.Skew); err != nil {
		return nil, err
	}

	a := c.cfg.Home.Ask(ctx, q)
	a.ID = q.ID
	reply, err := c.cfg.Cipher.EncryptAnswer(&a, request, requester)
	if err != nil {
		c.cfg.Logger.Warn("an answer cannot be sent", "error", err)
		return c.cfg.Cipher.EncryptAnswer(
			&query.Answer{ID: q.ID, Outcome: query.NotProvided, Reason: ReasonUnusableAnswer},
			request,
			requester,
		)
	}

	return reply, nil
}

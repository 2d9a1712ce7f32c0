package courier

import (
	"context"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/registry"
)

// Receive returns the encrypted answer to an untrusted question.
func (c *Courier) Receive(ctx context.Context, question *ask.Message) (*ask.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	view := c.cfg.View()
	reply, err := c.answer(ctx, view, question)
	result := resultOK
	if refusal, ok := trust.AsRefusal(err); ok {
		result = string(refusal.Code)
	} else if err != nil {
		result = ReasonUnreachable
	}
	c.count(view, "received", question.From, result, err)
	return reply, err
}

func (c *Courier) answer(ctx context.Context, view *registry.View, question *ask.Message) (*ask.Message, error) {
	if question.To != c.cfg.Own {
		return nil, trust.Refuse(trust.ForeignProvince, "question for %s at a node of %s", question.To, c.cfg.Own)
	}
	asker, own, err := c.lists(view, question.From, question.To)
	switch { // Home has effects, so the keys for the answer are checked first
	case err != nil:
		return nil, err
	case !c.cfg.Cipher.Listed(own):
		return nil, errUnlisted
	case asker.EncryptionKey == nil:
		return nil, trust.Refuse(trust.Incomplete, "the trust list of %s has no encryption key", question.From)
	}
	q, err := c.cfg.Cipher.OpenQuestion(question, asker)
	if err != nil {
		return nil, err
	}
	if err := c.seen.add(&q, trust.TimeOf(c.cfg.Clock()), view.National.Policy.Skew); err != nil {
		return nil, err
	}
	a := c.cfg.Home.Ask(ctx, q)
	a.ID = q.ID
	reply, err := c.cfg.Cipher.EncryptAnswer(&a, question, asker)
	if err != nil {
		c.cfg.Logger.Warn("an answer cannot be sent", "error", err)
		return c.cfg.Cipher.EncryptAnswer(&ask.Answer{ID: q.ID, Outcome: ask.NotProvided, Reason: ReasonUnusableAnswer}, question, asker)
	}
	return reply, nil
}

package courier

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/registry"
)

// Receive returns the sealed answer to an untrusted question. It forwards a question for a hosted jurisdiction unopened.
func (c *Courier) Receive(ctx context.Context, question *ask.Message) (*ask.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	view, direction, handle := c.cfg.View(), "received", c.answer
	if question.To != c.cfg.Own {
		direction, handle = "forwarded", c.forward
	}
	reply, err := handle(ctx, view, question)
	result := resultOK
	if refusal, ok := trust.AsRefusal(err); ok {
		result = string(refusal.Code)
	} else if err != nil {
		result = ReasonUnreachable
	}
	c.count(view, direction, question.From, result, err)
	return reply, err
}

func (c *Courier) answer(ctx context.Context, view *registry.View, question *ask.Message) (*ask.Message, error) {
	asker, own, err := c.lists(view, question.From, question.To)
	switch { // Home has effects, so the keys for the answer are checked first
	case err != nil:
		return nil, err
	case !c.cfg.Sealer.Listed(own):
		return nil, errUnlisted
	case asker.EncryptionKey == nil:
		return nil, trust.Refuse(trust.Incomplete, "the trust list of %s has no encryption key", question.From)
	}
	q, err := c.cfg.Sealer.OpenQuestion(question, asker)
	if err != nil {
		return nil, err
	}
	if err := c.seen.add(&q, trust.TimeOf(c.cfg.Clock()), view.National.Policy.Skew); err != nil {
		return nil, err
	}
	a := c.cfg.Home.Ask(ctx, q)
	a.ID = q.ID
	reply, err := c.cfg.Sealer.SealAnswer(&a, question, asker)
	if err != nil {
		c.cfg.Logger.Warn("an answer cannot be sent", "error", err)
		return c.cfg.Sealer.SealAnswer(&ask.Answer{ID: q.ID, Outcome: ask.NotProvided, Reason: ReasonUnusableAnswer}, question, asker)
	}
	return reply, nil
}

func (c *Courier) forward(ctx context.Context, view *registry.View, question *ask.Message) (*ask.Message, error) {
	asker, _, err := c.lists(view, question.From, question.To)
	if err != nil {
		return nil, err
	}
	guest := view.Provinces[question.To].Entry
	if guest.Host != c.cfg.Own || c.cfg.Guests[guest.Code] == "" {
		return nil, trust.Refuse(trust.ForeignProvince, "%s is not a hosted jurisdiction in federation.guests", guest.Code)
	}
	if err := question.CheckSigned(asker); err != nil {
		return nil, err
	}
	leave := c.enter(ctx, guest)
	if leave == nil {
		return nil, trust.Refuse(trust.TooCostly, "too many open questions to %s", guest.Code)
	}
	defer leave()
	return c.postToGuest(ctx, question)
}

func (c *Courier) postToGuest(ctx context.Context, question *ask.Message) (*ask.Message, error) {
	raw, err := post(ctx, c.toGuests, c.cfg.Guests[question.To], "application/octet-stream", question.Raw)
	if err != nil {
		return nil, fmt.Errorf("calling the gateway of %s: %w", question.To, err)
	}
	return ask.ReadMessage(raw)
}

// direct uses no proxy and follows no redirect.
var direct = &http.Transport{MaxIdleConnsPerHost: maxOpenGuest, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 16 << 10}

func guestTransport(config *tlcp.Config) *http.Transport {
	if config == nil {
		return direct
	}
	t := direct.Clone()
	tlcp.ConfigureTransport(t, config)
	return t
}

// post returns the body of a response with status 200.
func post(ctx context.Context, via *http.Transport, url, contentType string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", contentType)
	response, err := via.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %d", response.StatusCode)
	}
	return io.ReadAll(http.MaxBytesReader(nil, response.Body, ask.MaxAnswerBytes))
}

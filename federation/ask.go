package federation

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
)

// ServeQuestions passes encrypted questions to answer, concurrently. The peer speaks for the question's sender; answer checks everything
// else. If answer fails, the peer receives only the code of the refusal, or NotReady.
func (n *Node) ServeQuestions(answer func(context.Context, *ask.Message) (*ask.Message, error)) {
	transport.Handle(n.net, wire.AskProtocol, func(ctx context.Context, from transport.Caller, r *wire.AskRequest) (wire.Message, error) {
		question, err := ask.ReadMessage(r.Question)
		if err != nil {
			return nil, err
		}
		if !n.net.Admitted().SpeaksFor(from.ID, question.From) {
			return nil, trust.Refuse(trust.ForeignProvince, "question from %s, which does not list the peer", question.From)
		}
		reply, err := answer(ctx, question)
		if err == nil {
			return &wire.AskResponse{Answer: reply.Raw}, wire.Reserve(from.Scope, len(reply.Raw))
		}
		if refusal, ok := trust.AsRefusal(err); ok {
			return &wire.AskResponse{Refusal: refusal.Code}, nil
		}
		return &wire.AskResponse{Refusal: trust.NotReady}, nil
	})
}

// SendQuestion sends a question to one node of its home province, and returns the unverified answer. turn
// selects the first node to try. A question can spend a holder's code, so the next node is tried only if no stream could be opened.
func (n *Node) SendQuestion(ctx context.Context, question *ask.Message, turn uint32) (*ask.Message, error) {
	if entry, _ := lookup(n.cfg.Registry, question.To); entry == nil {
		return nil, trust.Refuse(trust.UnknownProvince, "the national list has no province %s", question.To)
	}
	var response wire.AskResponse
	err := fmt.Errorf("%s has no admitted peer", question.To)
	for _, id := range n.net.InTurn(question.To, turn) {
		err = n.net.Request(ctx, id, wire.AskProtocol, &wire.AskRequest{Question: question.Raw}, &response)
		if !errors.Is(err, transport.ErrNoStream) || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", question.To, err)
	}
	if response.Refusal != "" {
		return nil, trust.Refuse(response.Refusal, "a node of %s refused the question", question.To)
	}
	return ask.ReadMessage(response.Answer)
}

package federation

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

// ServeQueries passes encrypted queries to handler, concurrently. It checks that the peer belongs
// to the province that sent the query; handler must check everything else. If handler fails, the
// peer receives only the refusal code, or NotReady. The handler's context is done once the answer
// has arrived or is lost.
func (n *Node) ServeQueries(handler func(context.Context, *query.Message) (*query.Message, error)) {
	transport.Handle(
		n.net,
		wire.QueryProtocol,
		func(ctx context.Context, caller transport.Caller, r *wire.QueryRequest) (wire.Message, error) {
			request, err := query.ReadMessage(r.Query)
			if err != nil {
				return nil, err
			}

			if !n.net.AdmittedSet().IsPeerOf(caller.ID, request.Sender) {
				return nil, trust.Refuse(trust.ForeignProvince,
					"the query claims to be from %s, which does not list the sending peer", request.Sender)
			}

			response, err := handler(ctx, request)
			if refusal, ok := trust.AsRefusal(err); ok {
				return &wire.QueryResponse{Refusal: refusal.Code}, nil
			}

			if err != nil {
				return &wire.QueryResponse{Refusal: trust.NotReady}, nil
			}

			return &wire.QueryResponse{Answer: response.Raw}, wire.ReserveMemory(caller.Scope, len(response.Raw))
		},
	)
}

// SendQuery sends a query to one node of its home province, and returns the unverified response.
// rotation selects the first node to try. A query can use up a holder's code, so the next node is
// tried only if no stream could be opened.
func (n *Node) SendQuery(ctx context.Context, request *query.Message, rotation uint32) (*query.Message, error) {
	if entry, _ := lookupProvince(n.cfg.Registry, request.Recipient); entry == nil {
		return nil, trust.Refuse(trust.UnknownProvince, "the national list has no province %s", request.Recipient)
	}

	var response wire.QueryResponse
	err := fmt.Errorf("%s has no admitted peer", request.Recipient)
	for _, id := range n.net.RotatedPeersOf(request.Recipient, rotation) {
		err = n.net.Request(ctx, id, wire.QueryProtocol, &wire.QueryRequest{Query: request.Raw}, &response)
		if !errors.Is(err, transport.ErrNoStream) || ctx.Err() != nil {
			break
		}
	}

	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", request.Recipient, err)
	}

	if response.Refusal != "" {
		return nil, trust.Refuse(response.Refusal, "a node of %s refused the query", request.Recipient)
	}

	return query.ReadMessage(response.Answer)
}

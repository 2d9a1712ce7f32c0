package issuer

import (
	"cmp"
	"context"
	"errors"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// pushOrPropose appends events as one batch, or proposes them if their previews say so.
func (s *sender) pushOrPropose(
	ctx context.Context,
	events []statuslog.Event,
	previews []api.EventPreview,
) (*pushedOutput, error) {
	if s.needsApproval(previews) {
		return s.propose(ctx, events)
	}

	return s.pushDirectly(ctx, events)
}

// propose is the sendFunc for events that need a second officer.
func (s *sender) propose(ctx context.Context, events []statuslog.Event) (*pushedOutput, error) {
	key := client.NewIdempotencyKey()
	proposal, err := whileBusy(ctx, s.notices, func() (api.Proposal, error) {
		return s.node.Propose(ctx, s.token, key, s.withDigests(s.request(events)))
	})
	if err != nil {
		return nil, err
	}

	return &pushedOutput{Proposal: &proposal.ID}, nil
}

// pushDirectly is the sendFunc for events that need no second officer. The cluster's requests do
// not enter the outbox, so it needs no key directory.
func (s *sender) pushDirectly(ctx context.Context, events []statuslog.Event) (*pushedOutput, error) {
	if !s.operator {
		return s.pushSigned(ctx, events)
	}

	return s.postAndWait(ctx, client.NewIdempotencyKey(), s.request(events))
}

// postAndWait is postEvents, followed by the wait for replication if the command asks for that.
func (s *sender) postAndWait(ctx context.Context, key string, in api.Events) (*pushedOutput, error) {
	receipt, err := s.postEvents(ctx, key, in)
	if err != nil {
		return nil, err
	}

	out := &pushedOutput{Receipt: receipt}
	if !s.waitReplicated {
		return out, nil
	}

	// The key is the same, so the request only waits.
	if _, err := s.node.PushEventsPublished(ctx, s.token, key, s.withDigests(in)); err != nil {
		s.unreplicated = err
	} else {
		out.Published = true
	}

	return out, nil
}

// pushSigned is the sendFunc of an authority that signs.
func (s *sender) pushSigned(ctx context.Context, events []statuslog.Event) (*pushedOutput, error) {
	var out pushedOutput
	send := s.post(ctx, &out.Receipt)
	if s.waitReplicated {
		send = func(signed []byte) (err error) {
			out.Receipt, err = s.node.PushPublished(ctx, s.token, signed)
			out.Published = err == nil
			s.unreplicated = nil // a province that has this batch has the earlier ones too
			if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Receipt != nil {
				out.Receipt = *problem.Receipt
				s.unreplicated = err
				err = nil
			}

			if err == nil {
				s.keep(ctx, &out.Receipt, signed)
			}

			return authority.ToSendError(err)
		}
	}

	now := cli.Now()
	for i := range events {
		events[i].Effective = cmp.Or(events[i].Effective, now)
	}

	done, err := s.push(events, send)
	if err != nil {
		return nil, err
	}

	out.Resent = done.ResentNumber
	return &out, nil
}

// pushUnsigned is the sendFunc that asks the cluster to sign, through the outbox. The cluster fills
// in a zero effective time, so a repeated command makes the same request.
func (s *sender) pushUnsigned(ctx context.Context, events []statuslog.Event) (*pushedOutput, error) {
	var out *pushedOutput
	var nodeErr error
	resent, err := s.authority.PushEvents(s.request(events).Events, func(key string, in api.Events) error {
		out, nodeErr = s.postAndWait(ctx, key, in)
		return authority.ToSendError(nodeErr)
	})

	if _, refused := trust.AsRefusal(err); refused && nodeErr != nil {
		return nil, nodeErr
	}

	if err != nil {
		return nil, err
	}

	out.ResentEvents = resent
	return out, nil
}

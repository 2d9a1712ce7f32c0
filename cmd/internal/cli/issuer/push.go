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
) (*pushResult, error) {
	if s.needsApproval(previews) {
		return s.propose(ctx, events)
	}

	return s.pushDirectly(ctx, events)
}

// propose is the sendFunc for events that need a second officer.
func (s *sender) propose(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	key := client.NewIdempotencyKey()
	proposal, err := retryWhileBusy(ctx, s.notices, func() (api.Proposal, error) {
		return s.node.Propose(ctx, s.token, key, s.withDigests(s.newRequest(events)))
	})
	if err != nil {
		return nil, err
	}

	return &pushResult{Proposal: &proposal.ID}, nil
}

// pushDirectly is the sendFunc for events that need no second officer. Requests that the cluster
// signs bypass the outbox, so they do not need a key directory.
func (s *sender) pushDirectly(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	if !s.clusterSigns {
		return s.pushSigned(ctx, events)
	}

	return s.postAndWait(ctx, client.NewIdempotencyKey(), s.newRequest(events))
}

// postAndWait is postEvents, followed by the wait for replication if the command asks for that.
func (s *sender) postAndWait(ctx context.Context, idempotencyKey string, request api.Events) (*pushResult, error) {
	receipt, err := s.postEvents(ctx, idempotencyKey, request)
	if err != nil {
		return nil, err
	}

	out := &pushResult{Receipt: receipt}
	if !s.waitReplicated {
		return out, nil
	}

	// The idempotency key is the same, so this request only waits.
	if _, err := s.node.PushEventsAndWait(ctx, s.token, idempotencyKey, s.withDigests(request)); err != nil {
		s.replicationErr = err
	} else {
		out.Published = true
	}

	return out, nil
}

// pushSigned is the sendFunc of an authority that signs for itself.
func (s *sender) pushSigned(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	var out pushResult
	send := s.batchPoster(ctx, &out.Receipt)
	if s.waitReplicated {
		send = func(signedBatch []byte) (err error) {
			out.Receipt, err = s.node.PushBatchAndWait(ctx, s.token, signedBatch)
			out.Published = err == nil
			s.replicationErr = nil // a province that has this batch has the earlier ones too
			if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Receipt != nil {
				out.Receipt = *problem.Receipt
				s.replicationErr = err
				err = nil
			}

			if err == nil {
				s.storeReceipt(ctx, &out.Receipt, signedBatch)
			}

			return authority.ToSendError(err)
		}
	}

	now := cli.Now()
	for i := range events {
		events[i].Effective = cmp.Or(events[i].Effective, now)
	}

	result, err := s.signAndPush(events, send)
	if err != nil {
		return nil, err
	}

	out.Resent = result.ResentBatchNumber
	return &out, nil
}

// pushUnsigned is the sendFunc that asks the cluster to sign, through the outbox. The cluster fills
// in a zero effective time, so a repeated command makes the same request.
func (s *sender) pushUnsigned(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	var out *pushResult
	var nodeErr error
	resent, err := s.authority.PushEvents(s.newRequest(events).Events, func(key string, request api.Events) error {
		out, nodeErr = s.postAndWait(ctx, key, request)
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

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
		return s.proposeEvents(ctx, events)
	}

	return s.pushWithoutApproval(ctx, events)
}

// proposeEvents is the sendFunc for events that need a second officer.
func (s *sender) proposeEvents(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	idempotencyKey := client.NewIdempotencyKey()
	proposal, err := retryWhileBusy(ctx, s.notices, func() (api.Proposal, error) {
		return s.nodeClient.Propose(ctx, s.token, idempotencyKey, s.withFileDigests(s.newEventsRequest(events)))
	})
	if err != nil {
		return nil, err
	}

	return &pushResult{Proposal: &proposal.ID}, nil
}

// pushWithoutApproval is the sendFunc for events that need no second officer. Requests that the
// cluster signs bypass the outbox, so they do not need a key directory.
func (s *sender) pushWithoutApproval(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	if !s.clusterSigns {
		return s.pushSelfSigned(ctx, events)
	}

	return s.postAndAwaitReplication(ctx, client.NewIdempotencyKey(), s.newEventsRequest(events))
}

// postAndAwaitReplication is postAndArchiveEvents, followed by the wait for replication if the
// command asks for that.
func (s *sender) postAndAwaitReplication(
	ctx context.Context,
	idempotencyKey string,
	request api.Events,
) (*pushResult, error) {
	receipt, err := s.postAndArchiveEvents(ctx, idempotencyKey, request)
	if err != nil {
		return nil, err
	}

	result := &pushResult{Receipt: receipt}
	if !s.waitForReplication {
		return result, nil
	}

	// The idempotency key is the same, so this request only waits.
	if _, err := s.nodeClient.PushEventsAndWait(ctx, s.token, idempotencyKey, s.withFileDigests(request)); err != nil {
		s.replicationErr = err
	} else {
		result.Published = true
	}

	return result, nil
}

// pushSelfSigned is the sendFunc of an authority that signs for itself.
func (s *sender) pushSelfSigned(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	var out pushResult
	send := s.newBatchPoster(ctx, &out.Receipt)
	if s.waitForReplication {
		send = func(signedBatch []byte) (err error) {
			out.Receipt, err = s.nodeClient.PushBatchAndWait(ctx, s.token, signedBatch)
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

	batchResult, err := s.signAndPush(events, send)
	if err != nil {
		return nil, err
	}

	out.Resent = batchResult.ResentBatchNumber
	return &out, nil
}

// pushUnsignedViaOutbox is the sendFunc that asks the cluster to sign, through the outbox. The
// cluster fills in a zero effective time, so a repeated command makes the same request.
func (s *sender) pushUnsignedViaOutbox(ctx context.Context, events []statuslog.Event) (*pushResult, error) {
	var result *pushResult
	var nodeErr error
	resent, err := s.authority.PushEvents(
		s.newEventsRequest(events).Events,
		func(idempotencyKey string, request api.Events) error {
			result, nodeErr = s.postAndAwaitReplication(ctx, idempotencyKey, request)
			return authority.ToSendError(nodeErr)
		},
	)

	if _, refused := trust.AsRefusal(err); refused && nodeErr != nil {
		return nil, nodeErr
	}

	if err != nil {
		return nil, err
	}

	result.ResentEvents = resent
	return result, nil
}

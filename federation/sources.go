package federation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// sourceRetryDelay is the pause before a source is asked again after a network error.
const sourceRetryDelay = 500 * time.Millisecond

// firstRelayTurn is how long a relay may take for one response while other sources remain. A relay that
// sends just enough to avoid the timeout could otherwise withhold the trust list of an unreachable
// province for hours. The turn doubles whenever it runs out, so an honest transfer on a slow link
// still completes.
const firstRelayTurn = 5 * time.Minute

var errRelayTurnOver = errors.New("the relay's turn is over")

// A fetchFunc requests data from one source and verifies the response.
type fetchFunc func(ctx context.Context, source peer.ID) error

// A sourceQueue holds the peers to ask for the data that a province's head pins, in order. It is
// not safe for concurrent use.
type sourceQueue struct {
	fetcher   *fetcher
	province  trust.Province
	sender    peer.ID // of the head; may be empty
	ids       []peer.ID
	failedAt  map[peer.ID]time.Time // for sources whose latest request had a network error
	failures  fetchError
	relayTurn time.Duration // see firstRelayTurn
}

func (f *fetcher) newSourceQueue(dataKind string, province trust.Province, sender peer.ID) *sourceQueue {
	return &sourceQueue{
		fetcher:   f,
		province:  province,
		sender:    sender,
		ids:       f.net.FetchSourcesFor(province, sender),
		failedAt:  make(map[peer.ID]time.Time),
		failures:  fetchError{dataKind: dataKind, province: province},
		relayTurn: firstRelayTurn,
	}
}

// tryEach calls fetch for one source after another, until it succeeds. That source stays at the
// front of the queue. If no source is left, tryEach returns a *fetchError.
func (q *sourceQueue) tryEach(ctx context.Context, fetch fetchFunc) error {
	for len(q.ids) > 0 {
		source := q.ids[0]
		if failedAt, ok := q.failedAt[source]; ok {
			_ = delay.Sleep(ctx, sourceRetryDelay-time.Since(failedAt)) // fetch checks ctx
		}

		err := q.fetchWithinTurn(ctx, source, fetch)
		if err == nil {
			delete(q.failedAt, source)
			return nil
		}

		if ctx.Err() != nil {
			return ctx.Err()
		}

		if interruption, ok := errors.AsType[*relayInterruption](err); ok {
			q.moveToBack()
			q.moveToFront(interruption.pusher)
			continue
		}

		if errors.Is(err, errRelayTurnOver) {
			q.relayTurn *= 2
			q.moveToBack()
			continue
		}

		q.recordFailure(source, err)
	}

	return &q.failures
}

// fetchWithinTurn calls fetch. It returns errRelayTurnOver if source is a relay that takes too long.
func (q *sourceQueue) fetchWithinTurn(ctx context.Context, source peer.ID, fetch fetchFunc) error {
	if len(q.ids) == 1 || !q.fetcher.isRelay(source, q.province) {
		return fetch(ctx, source)
	}

	ctx, cancel := context.WithTimeout(ctx, q.relayTurn)
	defer cancel()

	turnEndsAt, _ := ctx.Deadline()
	err := fetch(ctx, source)
	if err != nil && !time.Now().Before(turnEndsAt) { // the stream's deadline may expire before ctx is done
		return errRelayTurnOver
	}

	return err
}

// recordFailure drops the current source. After a single network error the source only moves to the
// back, because it may be the only one with the data.
func (q *sourceQueue) recordFailure(source peer.ID, err error) {
	// Only the sender has claimed to hold the data: other peers may not have received the head yet.
	isNotHeld := errors.Is(err, ErrNotHeld)
	isFaulty := source == q.sender || !isNotHeld
	// An unreachable peer is not at fault. If it were blamed, it could not interrupt a slow relay when
	// it comes back.
	isUnreachable := refusalCode(err) == "" && !q.fetcher.net.IsConnected(source)
	if isFaulty && !isUnreachable {
		q.fetcher.reporter.blameSource(source, q.province, err)
	}

	_, hasFailedBefore := q.failedAt[source]
	isNetworkErr := !isNotHeld && refusalCode(err) == ""
	if isNetworkErr && !hasFailedBefore {
		q.failedAt[source] = time.Now()
		q.moveToBack()
		return
	}

	q.failures.lastErr = err
	q.failures.sourceCount++
	q.ids = q.ids[1:]
}

// moveToBack makes the current source the last choice.
func (q *sourceQueue) moveToBack() { q.ids = append(q.ids[1:], q.ids[0]) }

func (q *sourceQueue) moveToFront(source peer.ID) {
	others := slices.DeleteFunc(q.ids, func(id peer.ID) bool { return id == source })
	q.ids = slices.Insert(others, 0, source)
}

// A fetchError reports that no source had the data that a head pins. It deliberately does not wrap
// lastErr: a faulty source is not a reason to refuse the head, because another source may supply
// the data later.
type fetchError struct {
	dataKind    string
	province    trust.Province
	lastErr     error
	sourceCount int
}

func (e *fetchError) Error() string {
	if e.lastErr == nil {
		return fmt.Sprintf("fetching the %s of %s: no peer to ask", e.dataKind, e.province)
	}

	return fmt.Sprintf("fetching the %s of %s: tried %d sources, last error: %v",
		e.dataKind, e.province, e.sourceCount, e.lastErr)
}

// A relayInterruption is the error of a request to a relay that was cancelled because the province
// itself pushed a head.
type relayInterruption struct{ pusher peer.ID }

func (*relayInterruption) Error() string { return "the province itself is reachable again" }

// isRelay reports whether source belongs to a different province.
func (f *fetcher) isRelay(source peer.ID, province trust.Province) bool {
	return !f.net.AdmittedSet().IsPeerOf(source, province)
}

// requestData requests data of a province from a source. If the source is a relay, interruptRelay
// may end the request with a *relayInterruption. Calls for one province must not overlap.
func (f *fetcher) requestData(
	ctx context.Context,
	source peer.ID,
	province trust.Province,
	proto wire.Protocol,
	request, response wire.Message,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	if f.isRelay(source, province) {
		f.relayRequests.withValue(province, func(c *context.CancelCauseFunc) { *c = cancel })
	}

	err := f.net.Request(ctx, source, proto, request, response)
	if interruption, ok := errors.AsType[*relayInterruption](context.Cause(ctx)); ok && err != nil {
		return interruption
	}

	return err
}

// interruptRelay is called when a peer pushes a head of its province. It cancels a running request
// to a relay for that province's data, so that the fetch continues with the pusher. Otherwise a
// relay that sends just enough to avoid the timeout could delay the province for hours.
//
// A pusher that has recently failed as a source interrupts nothing. A province that pushes but
// cannot serve would otherwise stop every relay from finishing.
func (f *fetcher) interruptRelay(province trust.Province, pusher peer.ID) {
	if f.net.IsBlamed(pusher) {
		return
	}

	f.relayRequests.withValue(province, func(cancel *context.CancelCauseFunc) {
		if *cancel != nil {
			(*cancel)(&relayInterruption{pusher})
		}
	})
}

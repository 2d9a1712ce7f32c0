package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// selfTest returns ErrInconclusive unless the nodes understand the liar, because a lie that is
// rejected as malformed tests nothing. It must run before any fault is injected. It retries,
// because a busy machine has elections and timeouts even without faults.
func (l *liar) selfTest(ctx context.Context) error {
	honestHello, err := l.honestHello()
	if err != nil {
		return err
	}

	err = localnet.Retry(ctx, "the nodes to understand the liar", warmUpTimeout, func(context.Context) error {
		leader := l.findLeader(ctx) // Do not use the attempt's context, whose expiry would hide the last error.
		if leader == nil {
			return state.ErrNoLeader
		}

		if err := l.checkHonestCalls(leader, honestHello); err != nil {
			return err
		}

		otherNode := l.nodes[(l.node.index+1)%clusterSize]
		if err := l.checkLiesRejected(otherNode, l.sendFalseHandshakes(otherNode, honestHello)); err != nil {
			return err
		}

		return l.checkLiesRejected(leader, l.sendFalseRequests(leader, honestHello))
	}, l.Nodes()...)
	if err != nil && !errors.Is(err, ErrViolation) {
		return fmt.Errorf("%w: %w", ErrInconclusive, err)
	}

	return err
}

// checkHonestCalls checks that the leader accepts a harmless request, and that the proxy relays
// responses that it can falsify.
func (l *liar) checkHonestCalls(leader *node, honestHello hello) error {
	if err := l.forward(leader, honestHello, requestCommitIndex, []any{}); err != nil {
		return fmt.Errorf("asking node %s for its commit index: %w", leader.Name, err)
	}

	for path, request := range map[string][]any{"/clock": {}, "/decided": {uint64(math.MaxInt64), state.Digest{}}} {
		body, err := l.call(l.node, honestHello, path, request)
		if err != nil {
			return fmt.Errorf("calling %s through the proxy: %w", path, err)
		}

		if bytes.Equal(l.falsify(path, body), body) {
			return fmt.Errorf("the response to %s was not falsified: %x", path, body)
		}
	}

	return nil
}

// checkLiesRejected checks that n rejected each lie for the expected reason.
func (l *liar) checkLiesRejected(n *node, attempts []lieAttempt) (err error) {
	if acceptedErr := l.judgeAttempts(n, attempts); acceptedErr != nil {
		return localnet.Permanent(fmt.Errorf("%w: %w", ErrViolation, acceptedErr))
	}

	for _, a := range attempts {
		if !a.wasDetected {
			err = errors.Join(
				err,
				fmt.Errorf("node %s rejected %s for an unexpected reason: %w", n.Name, a.description, a.responseErr),
			)
		}
	}

	return err
}

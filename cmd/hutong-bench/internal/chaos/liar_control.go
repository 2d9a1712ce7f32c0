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

// control returns ErrVoid unless the nodes understand the liar: a lie that is rejected for its form
// tests nothing. It must precede the faults. It retries, because a busy machine has elections and
// timeouts even then.
func (l *liar) control(ctx context.Context) error {
	honest, err := l.hello()
	if err != nil {
		return err
	}

	err = localnet.Retry(ctx, "the nodes to understand the liar", warmWithin, func(context.Context) error {
		leader := l.leader(ctx) // not the context of the attempt, whose expiry would hide the last reason
		if leader == nil {
			return state.ErrNoLeader
		}

		if err := l.controlHonesty(leader, honest); err != nil {
			return err
		}

		other := l.nodes[(l.node.number+1)%nodes]
		if err := l.controlLies(other, l.falseHandshakes(other, honest)); err != nil {
			return err
		}

		return l.controlLies(leader, l.falseRequests(leader, honest))
	}, l.Nodes()...)
	if err != nil && !errors.Is(err, ErrWrong) {
		return fmt.Errorf("%w: %w", ErrVoid, err)
	}

	return err
}

// controlHonesty checks that the leader accepts a harmless request, and that the proxy relays
// responses that it can falsify.
func (l *liar) controlHonesty(leader *node, honest hello) error {
	if err := l.forward(leader, honest, askCommitIndex, []any{}); err != nil {
		return fmt.Errorf("requesting node %s for its commit index: %w", leader.Name, err)
	}

	for path, request := range map[string][]any{"/clock": {}, "/decided": {uint64(math.MaxInt64), state.Digest{}}} {
		body, err := l.call(l.node, honest, path, request)
		if err != nil {
			return fmt.Errorf("calling %s through the proxy: %w", path, err)
		}

		if bytes.Equal(l.falsify(path, body), body) {
			return fmt.Errorf("the response to %s was not falsified: %x", path, body)
		}
	}

	return nil
}

// controlLies checks that n rejected each lie for what is false in it.
func (l *liar) controlLies(n *node, attempts []attempt) (err error) {
	if wrong := l.judge(n, attempts); wrong != nil {
		return localnet.Permanent(fmt.Errorf("%w: %w", ErrWrong, wrong))
	}

	for _, a := range attempts {
		if !a.seen {
			err = errors.Join(
				err,
				fmt.Errorf("node %s rejected %s for an unexpected reason: %w", n.Name, a.what, a.got),
			)
		}
	}

	return err
}

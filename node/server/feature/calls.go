package feature

import (
	"context"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/delay"
)

// callTimeout bounds a call to another node.
const callTimeout = 4 * time.Second

// A Call is a kind of request that a node answers to the other nodes of its cluster.
type Call struct {
	register func(t *transport.HandlerTable, admit func(from string) error)
}

// Serve returns the Call that handle answers. Only members reach it. Requests and responses are
// CBOR; see transport.Handle.
func Serve[Q, A any](kind string, handle func(context.Context, Q) (A, error)) Call {
	return Call{func(t *transport.HandlerTable, admit func(string) error) {
		transport.Handle(t, kind, func(ctx context.Context, from string, q Q) (none A, _ error) {
			if err := admit(from); err != nil {
				return none, err
			}

			return handle(ctx, q)
		})
	}}
}

// Table returns the calls of all features. It asks admit before each call.
func Table(features []Feature, admit func(from string) error) (t transport.HandlerTable) {
	for _, f := range features {
		for _, c := range f.Calls {
			c.register(&t, admit)
		}
	}

	return t
}

// Members are the other nodes of the cluster.
type Members struct{ Registry *consensus.Registry }

// Others returns their ids.
func (m Members) Others() []string {
	_, ids := m.Registry.Cluster().OtherMembers()
	return ids
}

// Gone reports whether a node is no member any more. It is false until this node has caught up with
// a leader, and so knows the members.
func (m Members) Gone(id string) bool {
	return m.Registry.CaughtUp() && !m.Registry.Cluster().HasMember(id)
}

// Call implements transport.Link. It waits for at most 4 seconds.
func (m Members) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	link, _ := m.Registry.Cluster().OtherMembers()
	return link.Call(ctx, to, kind, request)
}

// Ask sends a call to one member and returns its response. It returns the errors of transport.Ask.
func Ask[A any](ctx context.Context, m Members, to, kind string, request any) (A, error) {
	return transport.Invoke[A](ctx, m, to, kind, request)
}

// AskAll sends a call to all other members at once, and returns when each has responded or failed.
// It passes each result to take as soon as it arrives, one at a time, so a member that hangs does
// not delay the results of the others.
func AskAll[A any](
	ctx context.Context,
	m Members,
	kind string,
	request any,
	take func(from string, response A, err error),
) {
	var group sync.WaitGroup
	var taking sync.Mutex
	for _, id := range m.Others() {
		group.Go(func() {
			response, err := Ask[A](ctx, m, id, kind, request)
			taking.Lock()
			defer taking.Unlock()

			take(id, response, err)
		})
	}

	group.Wait()
}

// Poll calls round at once and then after each interval, until ctx ends. It returns nil. With
// AskAll it shares a little state between the nodes without Raft, and so without a leader. round
// reports whether it has all that it wants; while it has not, the pauses start short and grow to
// the interval.
func Poll(ctx context.Context, interval time.Duration, round func(context.Context) (complete bool)) error {
	for pauses := delay.NewBackoff(interval/256, interval); ; {
		wait := pauses.NextBackOff()
		if round(ctx) {
			wait = interval
		}

		if delay.Sleep(ctx, wait) != nil {
			return nil
		}
	}
}

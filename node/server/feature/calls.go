package feature

import (
	"context"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust/progress"
)

// callTimeout bounds a call to another node.
const callTimeout = 4 * time.Second

// A CallHandler handles one kind of call from the other nodes of the cluster.
type CallHandler struct {
	register func(t *transport.HandlerTable, admit func(senderID string) error)
}

// NewCallHandler returns a CallHandler that serves calls of the given kind with handle. Only
// cluster members can make the call. Requests and responses are CBOR; see transport.Handle.
func NewCallHandler[Request, Response any](
	kind string,
	handle func(context.Context, Request) (Response, error),
) CallHandler {
	return CallHandler{func(t *transport.HandlerTable, admit func(string) error) {
		transport.Handle(t, kind, func(ctx context.Context, senderID string, request Request) (zero Response, _ error) {
			if err := admit(senderID); err != nil {
				return zero, err
			}

			return handle(ctx, request)
		})
	}}
}

// CallTable returns the calls of all features. Each incoming call is first checked with admit.
func CallTable(features []Feature, admit func(senderID string) error) (t transport.HandlerTable) {
	for _, f := range features {
		for _, c := range f.Calls {
			c.register(&t, admit)
		}
	}

	return t
}

// Members are the other nodes of the cluster.
type Members struct{ Registry *consensus.Registry }

// OtherMembers returns the ids of the other members.
func (m Members) OtherMembers() []string {
	_, ids := m.Registry.Cluster().OtherMembers()
	return ids
}

// IsRemoved reports whether a node is no longer a member. It is false until this node has caught up
// with a leader, and so knows the members.
func (m Members) IsRemoved(id string) bool {
	return m.Registry.HasCaughtUp() && !m.Registry.Cluster().HasMember(id)
}

// Call implements transport.Link. It waits for at most 4 seconds without progress.
func (m Members) Call(ctx context.Context, nodeID, kind string, request []byte) ([]byte, error) {
	ctx, _, cancel := progress.WithTimeout(ctx, callTimeout)
	defer cancel()

	link, _ := m.Registry.Cluster().OtherMembers()
	return link.Call(ctx, nodeID, kind, request)
}

// CallMember sends a call to one member and returns its response. It returns the errors of
// transport.Invoke.
func CallMember[Response any](ctx context.Context, m Members, nodeID, kind string, request any) (Response, error) {
	return transport.Invoke[Response](ctx, m, nodeID, kind, request)
}

// CallAllMembers sends a call to all other members at once, and returns when each has responded or
// failed. It passes each result to onResult as soon as it arrives, one at a time, so a member that
// hangs does not delay the results of the others.
func CallAllMembers[Response any](
	ctx context.Context,
	m Members,
	kind string,
	request any,
	onResult func(nodeID string, response Response, err error),
) {
	var wg sync.WaitGroup
	var resultMu sync.Mutex
	for _, id := range m.OtherMembers() {
		wg.Go(func() {
			response, err := CallMember[Response](ctx, m, id, kind, request)
			resultMu.Lock()
			defer resultMu.Unlock()

			onResult(id, response, err)
		})
	}

	wg.Wait()
}

// Poll calls pollOnce immediately and then after each interval, until ctx is done. It returns nil.
// Together with CallAllMembers, it lets the nodes share a small amount of state without Raft, and
// so without a leader. pollOnce reports whether it has everything that it needs; until it does, the
// pauses start short and grow to the interval.
func Poll(ctx context.Context, interval time.Duration, pollOnce func(context.Context) (complete bool)) error {
	for backoff := delay.NewBackoff(interval/256, interval); ; {
		wait := backoff.NextBackOff()
		if pollOnce(ctx) {
			wait = interval
		}

		if delay.Sleep(ctx, wait) != nil {
			return nil
		}
	}
}

package consensus

import (
	"context"
	"fmt"
	"reflect"

	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// requests lists everything that a node may ask of its leader. A row has:
//   - the request's type, and its number between the nodes, which must never be reused;
//   - who may send it (senders.go). The leader checks this for forwarded requests; a node
//     authenticates its own callers;
//   - whether a node sends it again after an unknown outcome;
//   - what the leader runs.
var requests = []request{
	// Signed documents. Their handlers verify the signatures.
	define[accept.National](1, anyMember, idempotent, onVerifier((*accept.Verifier).AcceptNational)),
	define[accept.List](2, anyMember, idempotent, onVerifier((*accept.Verifier).PublishList)),
	define[accept.Batch](3, anyMember, idempotent, onVerifier((*accept.Verifier).AppendBatch)),
	define[accept.Update](5, anyMember, idempotent, onVerifier((*accept.Verifier).AcceptUpdate)),
	define[accept.Leaves](6, anyMember, idempotent, onVerifier((*accept.Verifier).StageLeaves)),
	define[evidence.Proof](8, anyMember, idempotent, onVerifier((*accept.Verifier).AcceptProof)),
	define[accept.SignedHeartbeat](15, anyMember, idempotent, onVerifier((*accept.Verifier).RecordSignedHeartbeat)),

	// Unsigned requests in the name of an authority.
	define[leader.Events](20, authorityOfEvents, idempotentWithKey, signEvents),
	define[state.OpenProposal](22, proposingOfficer, idempotent, onVerifier((*accept.Verifier).OpenProposal)),
	define[state.DecideProposal](23, decidingOfficer, idempotent, onVerifier((*accept.Verifier).DecideProposal)),
	define[statuslog.Heartbeat](25, authorityOfHeartbeat, idempotent, onVerifier((*accept.Verifier).RecordHeartbeat)),

	// Queries of other provinces cause these, so there is no access token. A repeated CountNotes
	// counts twice, which is accepted.
	define[state.ClaimNote](30, anyMember, idempotent, onVerifier((*accept.Verifier).ClaimNote)),
	define[state.CountNotes](31, anyMember, idempotent, onVerifier((*accept.Verifier).CountNotes)),
	define[state.PutObjection](32, anyMember, idempotent, onVerifier((*accept.Verifier).PutObjection)),

	// The sending node has verified the document or the operator's token, and every node verifies a
	// document again before it uses it.
	define[state.PutSettings](35, anyMember, idempotent, onVerifier((*accept.Verifier).PutSettings)),

	// Changes of the cluster. The handler of Join checks its join token.
	define[members.Join](40, anyMember, notIdempotent, onManager((*members.Manager).Join)),
	define[members.Promote](41, clusterOperator, notIdempotent, onManager((*members.Manager).Promote)),
	define[members.Demote](42, clusterOperator, notIdempotent, onManager((*members.Manager).Demote)),
	define[members.Remove](43, clusterOperator, notIdempotent, onManager((*members.Manager).Remove)),
	define[members.Transfer](44, clusterOperator, notIdempotent, onManager((*members.Manager).Transfer)),
	define[members.AddToken](45, clusterOperator, notIdempotent, onManager((*members.Manager).AddToken)),
	define[members.Move](46, clusterOperator, notIdempotent, onManager((*members.Manager).Move)),
	define[members.Finalize](47, clusterOperator, notIdempotent, onManager((*members.Manager).Finalize)),
	define[members.GiveUp](48, clusterOperator, notIdempotent, onManager((*members.Manager).GiveUp)),
	define[state.AcknowledgeLoss](49, clusterOperator, idempotent, onManager((*members.Manager).AcknowledgeLoss)),

	// What nodes ask for themselves.
	define[members.Register](60, confirmedByItsNode, idempotent, registerDirectory),
	define[commitIndex](61, anyMember, idempotent, readCommitIndex),
}

// A request is one row of the table. Its functions take a value of the type body.
type request struct {
	number     uint8
	body       reflect.Type
	decode     func(raw []byte) (any, error)
	authorize  sender[any]
	idempotent func(any) bool
	execute    handler[any]
}

// A handler executes a request on the leader. It may return a refusal as a reply or as an error.
type handler[Q any] func(ctx context.Context, r *Registry, q Q) (state.Reply, error)

func define[Q any](number uint8, who sender[Q], idempotent func(Q) bool, execute handler[Q]) request {
	return request{
		number: number,
		body:   reflect.TypeFor[Q](),
		decode: func(raw []byte) (any, error) {
			var q Q
			err := transport.Unmarshal(raw, &q)
			return q, err
		},
		authorize:  func(r *Registry, token string, q any) error { return who(r, token, q.(Q)) },
		idempotent: func(q any) bool { return idempotent(q.(Q)) },
		execute: func(ctx context.Context, r *Registry, q any) (state.Reply, error) {
			return execute(ctx, r, q.(Q))
		},
	}
}

// rowOf returns the row of a request. A type without a row is a mistake in this package.
func rowOf(q any) (*request, error) {
	body := reflect.TypeOf(q)
	for i := range requests {
		if requests[i].body == body {
			return &requests[i], nil
		}
	}

	return nil, fmt.Errorf("%T has no row in the table of requests", q)
}

// rowNumbered returns the row with a number, or a Malformed refusal.
func rowNumbered(number uint8) (*request, error) {
	for i := range requests {
		if requests[i].number == number {
			return &requests[i], nil
		}
	}

	return nil, trust.Refuse(trust.Malformed, "there is no request %d", number)
}

func idempotent[Q any](Q) bool               { return true }
func notIdempotent[Q any](Q) bool            { return false }
func idempotentWithKey(q leader.Events) bool { return q.Key != "" }

// onVerifier runs a method of the verifier once the leader's clock is confirmed, because that clock
// judges signed times. A node sees the result once it has applied the reply's index.
func onVerifier[Q any](method func(*accept.Verifier, context.Context, Q) (state.Reply, error)) handler[Q] {
	return func(ctx context.Context, r *Registry, q Q) (state.Reply, error) {
		if err := r.leader.Clocks.Check(ctx); err != nil {
			return state.Refusal(err)
		}

		reply, err := method(r.verifier, ctx, q)
		switch {
		case reply.Outcome != state.Applied: // the reply already describes err
			return reply, nil
		case err != nil:
			return state.Refusal(err)
		case reply.Index == 0: // no entry was written, or several were
			reply.Index = r.View().AppliedIndex
		}

		return reply, nil
	}
}

// onManager runs a change of the membership.
func onManager[Q any](method func(*members.Manager, context.Context, Q) error) handler[Q] {
	return func(ctx context.Context, r *Registry, q Q) (state.Reply, error) {
		return state.Refusal(method(r.manager, ctx, q))
	}
}

func signEvents(ctx context.Context, r *Registry, q leader.Events) (state.Reply, error) {
	return r.leader.Operator.Append(ctx, q)
}

func registerDirectory(ctx context.Context, r *Registry, q members.Register) (state.Reply, error) {
	return state.Reply{}, r.manager.Register(ctx, q)
}

// commitIndex asks for an index at or above every write that was acknowledged before.
type commitIndex struct {
	_ struct{} `cbor:",toarray"`
}

// readCommitIndex is the leader's side of Linearize. The commit index may name one of Raft's own
// entries, such as a new leader's no-op. Those never reach the state machine, so on an idle cluster
// the caller would wait for it in vain. The reply therefore names the last entry up to that index
// that does.
func readCommitIndex(ctx context.Context, r *Registry, _ commitIndex) (reply state.Reply, err error) {
	if reply.Index, err = r.core.CommitIndex(ctx); err == nil {
		reply.Index, err = r.core.Log().LastApplicable(reply.Index, r.View().AppliedIndex)
	}

	return reply, err
}

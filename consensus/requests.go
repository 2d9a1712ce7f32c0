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

// requestSpecs lists every request that a node may send to its leader. Each entry specifies:
//   - the request's type, and its number on the wire, which must never be reused;
//   - who may send it (authorize.go). The leader checks this for forwarded requests; a node
//     authenticates its own callers;
//   - whether a node sends it again after an unknown outcome;
//   - what the leader runs.
var requestSpecs = []requestSpec{
	// Signed documents. Their handlers verify the signatures.
	newSpec[accept.NationalListsRequest](1, allowAnyMember, idempotent, acceptNationalLists),
	newSpec[accept.TrustListRequest](
		2,
		allowAnyMember,
		idempotent,
		verifierHandler((*accept.Verifier).PublishTrustList),
	),
	newSpec[accept.BatchRequest](3, allowAnyMember, idempotent, appendSignedBatch),
	newSpec[accept.UpdateRequest](5, allowAnyMember, idempotent, verifierHandler((*accept.Verifier).AcceptUpdate)),
	newSpec[accept.StageLeavesRequest](6, allowAnyMember, idempotent, verifierHandler((*accept.Verifier).StageLeaves)),
	newSpec[evidence.Proof](8, allowAnyMember, idempotent, verifierHandler((*accept.Verifier).AcceptProof)),
	newSpec[accept.HeartbeatRequest](
		15,
		allowAnyMember,
		idempotent,
		verifierHandler((*accept.Verifier).RecordSignedHeartbeat),
	),

	// Unsigned requests on behalf of an authority.
	newSpec[leader.EventsRequest](20, authorizeEvents, idempotentWithKey, signAndAppendEvents),
	newSpec[state.OpenProposal](22, authorizeProposal, idempotent, verifierHandler((*accept.Verifier).OpenProposal)),
	newSpec[state.DecideProposal](
		23,
		authorizeDecision,
		idempotent,
		verifierHandler((*accept.Verifier).DecideProposal),
	),
	newSpec[statuslog.Heartbeat](
		25,
		authorizeHeartbeat,
		idempotent,
		verifierHandler((*accept.Verifier).RecordHeartbeat),
	),

	// These are triggered by queries from other provinces, so there is no access token. A retried
	// IncrementCounters counts twice, which is tolerated.
	newSpec[state.ClaimTTLKey](30, allowAnyMember, idempotent, verifierHandler((*accept.Verifier).ClaimTTLKey)),
	newSpec[state.IncrementCounters](
		31,
		allowAnyMember,
		idempotent,
		verifierHandler((*accept.Verifier).IncrementCounters),
	),
	newSpec[state.PutObjection](32, allowAnyMember, idempotent, verifierHandler((*accept.Verifier).PutObjection)),

	// The sending node has verified the document or the operator's token, and every node verifies a
	// document again before it uses it.
	newSpec[state.PutSettings](35, allowAnyMember, idempotent, verifierHandler((*accept.Verifier).PutSettings)),

	// Changes to the cluster. The handler of Join checks its join token.
	newSpec[members.JoinRequest](40, allowAnyMember, notIdempotent, managerHandler((*members.Manager).Join)),
	newSpec[members.PromoteRequest](41, requireOperator, notIdempotent, managerHandler((*members.Manager).Promote)),
	newSpec[members.DemoteRequest](42, requireOperator, notIdempotent, managerHandler((*members.Manager).Demote)),
	newSpec[members.RemoveRequest](43, requireOperator, notIdempotent, managerHandler((*members.Manager).Remove)),
	newSpec[members.TransferLeadershipRequest](
		44,
		requireOperator,
		notIdempotent,
		managerHandler((*members.Manager).TransferLeadership),
	),
	newSpec[members.AddJoinTokenRequest](
		45,
		requireOperator,
		notIdempotent,
		managerHandler((*members.Manager).AddJoinToken),
	),
	newSpec[members.MoveRequest](46, requireOperator, notIdempotent, managerHandler((*members.Manager).Move)),
	newSpec[members.FinalizeUpgradeRequest](
		47,
		requireOperator,
		notIdempotent,
		managerHandler((*members.Manager).FinalizeUpgrade),
	),
	newSpec[members.GiveUpRequest](
		48,
		requireOperator,
		notIdempotent,
		managerHandler((*members.Manager).GiveUpOnProvince),
	),
	newSpec[state.AcknowledgeLoss](49, requireOperator, idempotent, managerHandler((*members.Manager).AcknowledgeLoss)),

	// Requests that nodes send on their own behalf.
	newSpec[members.RegisterDataDirRequest](60, authorizeRegistration, idempotent, registerDataDir),
	newSpec[commitIndexRequest](61, allowAnyMember, idempotent, readCommitIndex),
}

// A requestSpec describes one type of request. Its functions take a value of type bodyType.
type requestSpec struct {
	number       uint8
	bodyType     reflect.Type
	decode       func(raw []byte) (any, error)
	authorize    authorizer[any]
	isIdempotent func(any) bool
	execute      requestHandler[any]
}

// A requestHandler executes a request on the leader. It may return a refusal as a reply or as an
// error.
type requestHandler[Q any] func(ctx context.Context, r *Registry, req Q) (state.Reply, error)

func newSpec[Q any](
	number uint8,
	authorize authorizer[Q],
	isIdempotent func(Q) bool,
	execute requestHandler[Q],
) requestSpec {
	return requestSpec{
		number:   number,
		bodyType: reflect.TypeFor[Q](),
		decode: func(raw []byte) (any, error) {
			var req Q
			err := transport.Unmarshal(raw, &req)
			return req, err
		},
		authorize:    func(r *Registry, token string, req any) error { return authorize(r, token, req.(Q)) },
		isIdempotent: func(req any) bool { return isIdempotent(req.(Q)) },
		execute: func(ctx context.Context, r *Registry, req any) (state.Reply, error) {
			return execute(ctx, r, req.(Q))
		},
	}
}

// specFor returns the spec for the type of req. A type without a spec is a bug in this package.
func specFor(req any) (*requestSpec, error) {
	bodyType := reflect.TypeOf(req)
	for i := range requestSpecs {
		if requestSpecs[i].bodyType == bodyType {
			return &requestSpecs[i], nil
		}
	}

	return nil, fmt.Errorf("unknown request type %T", req)
}

// specByNumber returns the spec with the given number, or a Malformed refusal.
func specByNumber(number uint8) (*requestSpec, error) {
	for i := range requestSpecs {
		if requestSpecs[i].number == number {
			return &requestSpecs[i], nil
		}
	}

	return nil, trust.Refuse(trust.Malformed, "unknown request number %d", number)
}

func idempotent[Q any](Q) bool    { return true }
func notIdempotent[Q any](Q) bool { return false }
func idempotentWithKey(req leader.EventsRequest) bool {
	return req.IdempotencyKey != "" && req.Number == 0
}

// verifierHandler returns a handler that runs a method of the verifier. The handler first checks
// the leader's clock, because signed times are judged by that clock. A node sees the result once it
// has applied the reply's index.
func verifierHandler[Q any](method func(*accept.Verifier, context.Context, Q) (state.Reply, error)) requestHandler[Q] {
	return func(ctx context.Context, r *Registry, req Q) (state.Reply, error) {
		if err := r.leader.ClockMonitor.CheckLeaderClock(ctx); err != nil {
			return state.ReplyFromRefusal(err)
		}

		reply, err := method(r.verifier, ctx, req)
		switch {
		case reply.Outcome != state.Applied: // the reply already describes err
			return reply, nil
		case err != nil:
			return state.ReplyFromRefusal(err)
		case reply.Index == 0: // no entry was written, or several were
			reply.Index = r.View().AppliedIndex
		}

		return reply, nil
	}
}

// managerHandler returns a handler that runs a membership change.
func managerHandler[Q any](method func(*members.Manager, context.Context, Q) error) requestHandler[Q] {
	return func(ctx context.Context, r *Registry, req Q) (state.Reply, error) {
		return state.ReplyFromRefusal(method(r.memberManager, ctx, req))
	}
}

// acceptNationalLists first gives a new cluster its version, because every other write needs a
// national list.
func acceptNationalLists(ctx context.Context, r *Registry, req accept.NationalListsRequest) (state.Reply, error) {
	if r.View().National == nil {
		if err := r.memberManager.SetVersionOfNewCluster(ctx); err != nil {
			return state.ReplyFromRefusal(err)
		}
	}

	return verifierHandler((*accept.Verifier).AcceptNationalLists)(ctx, r, req)
}

func appendSignedBatch(ctx context.Context, r *Registry, req accept.BatchRequest) (state.Reply, error) {
	req.Submitter = r.submitterOf(ctx)
	return verifierHandler((*accept.Verifier).AppendBatch)(ctx, r, req)
}

func signAndAppendEvents(ctx context.Context, r *Registry, req leader.EventsRequest) (state.Reply, error) {
	req.Submitter = r.submitterOf(ctx)
	return r.leader.EventSigner.Append(ctx, req)
}

func registerDataDir(ctx context.Context, r *Registry, req members.RegisterDataDirRequest) (state.Reply, error) {
	return state.Reply{}, r.memberManager.Register(ctx, req)
}

// commitIndexRequest asks for an index at or above every write that has been acknowledged so far.
type commitIndexRequest struct {
	_ struct{} `cbor:",toarray"`
}

// readCommitIndex is the leader's side of Linearize. The commit index may name one of Raft's own
// entries, such as a new leader's no-op. Those never reach the state machine, so on an idle cluster
// the caller would wait for it in vain. The reply therefore names the last entry up to that index
// that does reach the state machine.
func readCommitIndex(ctx context.Context, r *Registry, _ commitIndexRequest) (reply state.Reply, err error) {
	reply.Index, err = r.replica.CommitIndex(ctx)
	if err != nil {
		return reply, err
	}

	reply.Index, err = r.replica.Log().LastApplicableIndex(reply.Index, r.View().AppliedIndex)
	return reply, err
}

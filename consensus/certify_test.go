package consensus

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/adopt"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/wire"
	"github.com/hutong-project/hutong/trust"
)

// A member that lies gets nothing from the leader that it could not have got from outside: the leader verifies signatures
// itself, and asks for the access token of whoever wants something that carries none.
func TestLeaderBelievesNoForwardingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.Permit = func(token, authority string) error {
				if token == "token of "+authority {
					return nil
				}
				return errors.New("unknown")
			}
		})
		c.begin()
		c.settle()
		liar, leader := c.follower(), c.leader()
		p := c.world.Provinces[own]
		forged := slices.Clone(p.Batch(1, consensustest.Revoked("a")))
		forged[len(forged)-1] ^= 1
		foreignHead := c.world.Provinces[foreign]
		forgedList := foreignHead.NextList(nil).Raw
		events := revokedNow("b")
		for _, test := range []struct {
			name string
			q    request
			want trust.RefusalCode
		}{
			{"events for the operator to sign, without a token", request{Authority: consensustest.Labour, Events: events}, trust.BadToken},
			{"events of one authority with the token of another", request{Authority: consensustest.Labour, Events: events, Access: "token of " + consensustest.Police}, trust.BadToken},
			{"a join token", request{Change: &change{Op: opToken, Token: trust.Digest{1}, Until: now() + 60}}, trust.BadToken},
			{"the removal of a node", request{Change: &change{Op: opRemove, Member: NewMember{ID: leader.id}, Force: true}}, trust.BadToken},
			{"the removal of a node, with an authority's token", request{Change: &change{Op: opRemove, Member: NewMember{ID: leader.id}, Force: true}, Access: "token of " + consensustest.Labour}, trust.BadToken},
			{"a node that joins without a join token", request{Change: &change{Op: opJoin, Member: NewMember{ID: "n9", Address: "n9:1"}}}, trust.BadToken},
			{"a batch that its authority did not sign", request{Input: &adopt.Input{Kind: adopt.KindBatch, Raws: [][]byte{forged}}}, trust.BadSignature},
			{"a trust list of another province", request{Input: &adopt.Input{Kind: adopt.KindList, Raws: [][]byte{forgedList}}}, trust.ForeignProvince},
			{"leaves of another province, without its head", request{Input: &adopt.Input{Kind: adopt.KindLeaves, Update: &adopt.Update{Province: foreign, Leaves: [][]byte{{1}}}}}, trust.Malformed},
			{"an input without documents", request{Input: &adopt.Input{Kind: adopt.KindList}}, trust.Malformed},
			{"an unknown input", request{Input: &adopt.Input{Kind: 99, Raws: [][]byte{{1}}}}, trust.Malformed},
			{"nothing at all", request{}, trust.Malformed},
		} {
			reply, err := liar.forward(t.Context(), leader.id, test.q)
			if err == nil {
				err = reply.Err()
			}
			if codeOf(err) != test.want {
				t.Errorf("the leader was handed %s: %+v, %v, want %s", test.name, reply, err, test.want)
			}
		}
		// A command that a node says it has verified is no request.
		command := consensustest.Must(state.Encode(&state.AppendBatches{Now: now(), Batches: [][]byte{forged}}))
		raw := consensustest.Must(wire.Marshal([]any{command, false, "", nil, nil, "", nil, ""}))
		if _, err := leader.calls.Answer(t.Context(), liar.id, callForward, raw); codeOf(err) != trust.Malformed {
			t.Errorf("the leader was handed a command: %v, want %s", err, trust.Malformed)
		}
		if got := sizeOf(leader.Registry); got != 0 {
			t.Errorf("the log has %d batches, want none", got)
		}
		// Who shows the token gets what it is good for, through any node.
		ctx := WithAccess(t.Context(), "token of "+consensustest.Labour)
		if _, err := liar.AppendEvents(ctx, consensustest.Labour, events); err != nil {
			t.Errorf("AppendEvents() with the authority's token = %v", err)
		}
		if err := liar.AddJoinToken(WithAccess(t.Context(), "token of "), trust.Digest{1}, now()+60); err != nil {
			t.Errorf("AddJoinToken() with an operator's token = %v", err)
		}
	})
}

// A founding node that is removed is recorded with what others know it by, so that nobody takes it for the one that comes to its
// old address.
func TestRemovedFoundingNodeIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		gone := c.follower()
		if err := c.leader().Remove(t.Context(), gone.id, false); err != nil {
			t.Fatal(err)
		}
		if _, ids := c.leader().Others(); len(ids) != 1 || ids[0] == gone.id {
			t.Errorf("Others() = %v, want the one remaining follower", ids)
		}
		want := state.Member{ID: gone.id, Address: gone.id, Removed: true}
		if all, err := c.leader().Directory(); err != nil || !slices.Contains(all, want) {
			t.Errorf("Directory() = %+v, %v, want %+v", all, err, want)
		}
	})
}

// Another node's data directory is registered only when that node itself names it: else a member could shut one out for good.
func TestDirectoryIsConfirmedByItsNode(t *testing.T) {
	w := newWired(t, "n1", "n2", "n3")
	w.start("n1", "n2", "n3")
	w.begin()
	leader := w.leader()
	liar := w.nodes["n1"]
	if liar == leader {
		liar = w.nodes["n2"]
	}
	for id, r := range w.nodes {
		if r == leader || r == liar {
			continue
		}
		wrong := directory{ID: id, Incarnation: state.Incarnation{1}}
		if _, err := liar.forward(w.ctx, leader.cfg.NodeID, request{Directory: &wrong}); codeOf(err) != trust.Contradiction {
			t.Errorf("the leader was told of another directory of %s: %v, want %s", id, err, trust.Contradiction)
		}
		if err := insist(w.ctx, func() error { return liar.register(w.ctx, id, r.dir.Identity().Incarnation) }); err != nil {
			t.Errorf("the leader was told of the directory of %s: %v, want no error", id, err)
		}
	}
}

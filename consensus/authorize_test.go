package consensus

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/adopt"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// A lying member gains nothing over an outside client. The leader verifies signatures itself and requires an access token for unsigned
// requests.
func TestLeaderTrustsNoForwardingNode(t *testing.T) {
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
		places := &adopt.Input{Kind: adopt.KindPlaces, Raws: [][]byte{consensustest.Must(transport.Marshal([]any{consensustest.Police, []trust.Subject{{1}}}))}}
		for _, test := range []struct {
			name string
			q    Request
			want trust.RefusalCode
		}{
			{"events for the operator to sign, without a token", Request{Authority: consensustest.Labour, Events: events}, trust.BadToken},
			{"events of one authority with the token of another", Request{Authority: consensustest.Labour, Events: events, Access: "token of " + consensustest.Police}, trust.BadToken},
			{"places without a token", Request{Input: places}, trust.BadToken},
			{"places disguised as a join", Request{Input: places, Change: &members.Change{Op: members.OpJoin}}, trust.BadToken},
			{"places disguised as a registration", Request{Input: places, Directory: &Directory{ID: liar.id}}, trust.BadToken},
			{"a join token", Request{Change: &members.Change{Op: members.OpToken, Token: trust.Digest{1}, Until: now() + 60}}, trust.BadToken},
			{"the removal of a node", Request{Change: &members.Change{Op: members.OpRemove, Member: NewMember{ID: leader.id}, Force: true}}, trust.BadToken},
			{"the removal of a node, with an authority's token", Request{Change: &members.Change{Op: members.OpRemove, Member: NewMember{ID: leader.id}, Force: true}, Access: "token of " + consensustest.Labour}, trust.BadToken},
			{"a node that joins without a join token", Request{Change: &members.Change{Op: members.OpJoin, Member: NewMember{ID: "n9", Address: "n9:1"}}}, trust.BadToken},
			{"a batch that its authority did not sign", Request{Input: &adopt.Input{Kind: adopt.KindBatch, Raws: [][]byte{forged}}}, trust.BadSignature},
			{"a trust list of another province", Request{Input: &adopt.Input{Kind: adopt.KindList, Raws: [][]byte{forgedList}}}, trust.ForeignProvince},
			{"leaves of another province, without its head", Request{Input: &adopt.Input{Kind: adopt.KindLeaves, Update: &adopt.Update{Province: foreign, Leaves: [][]byte{{1}}}}}, trust.Malformed},
			{"an input without documents", Request{Input: &adopt.Input{Kind: adopt.KindList}}, trust.Malformed},
			{"an unknown input", Request{Input: &adopt.Input{Kind: 99, Raws: [][]byte{{1}}}}, trust.Malformed},
			{"nothing at all", Request{}, trust.Malformed},
		} {
			reply, err := Send(t.Context(), liar.core.Calls(), leader.id, test.q)
			if err == nil {
				err = reply.Err()
			}
			if codeOf(err) != test.want {
				t.Errorf("the leader was handed %s: %+v, %v, want %s", test.name, reply, err, test.want)
			}
		}
		// A ready-made command is not a valid request.
		command := consensustest.Must(state.Encode(&state.AppendBatches{Now: now(), Batches: [][]byte{forged}}))
		raw := consensustest.Must(transport.Marshal([]any{command, false, "", nil, nil, "", nil, ""}))
		if _, err := leader.core.Calls().Table().Serve(t.Context(), liar.id, Call, raw); codeOf(err) != trust.Malformed {
			t.Errorf("the leader was handed a command: %v, want %s", err, trust.Malformed)
		}
		if got := sizeOf(leader.Registry); got != 0 {
			t.Errorf("the log has %d batches, want none", got)
		}
		// A valid token works through any node.
		ctx := WithAccess(t.Context(), "token of "+consensustest.Labour)
		if _, err := liar.AppendEvents(ctx, consensustest.Labour, events); err != nil {
			t.Errorf("AppendEvents() with the authority's token = %v", err)
		}
		if err := liar.Cluster().AddJoinToken(WithAccess(t.Context(), "token of "), trust.Digest{1}, now()+60); err != nil {
			t.Errorf("AddJoinToken() with an operator's token = %v", err)
		}
	})
}

// A removed founder is recorded with its address, so it is not confused with a successor there.
func TestRemovedFoundingNodeIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		gone := c.follower()
		if err := c.leader().Cluster().Remove(t.Context(), gone.id, false); err != nil {
			t.Fatal(err)
		}
		if _, ids := c.leader().Cluster().Others(); len(ids) != 1 || ids[0] == gone.id {
			t.Errorf("Others() = %v, want the one remaining follower", ids)
		}
		want := state.Member{ID: gone.id, Address: gone.id, Removed: true}
		if all := records(c.leader().Registry).Members(); all[gone.id] != want {
			t.Errorf("Members() = %+v, want %+v", all, want)
		}
	})
}

// A data directory is registered only if its node confirms it. Otherwise one member could lock out another.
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
		wrong := Directory{ID: id, Incarnation: state.Incarnation{1}}
		if _, err := Send(w.ctx, liar.core.Calls(), leader.cfg.NodeID, Request{Directory: &wrong}); codeOf(err) != trust.Contradiction {
			t.Errorf("the leader was told of another directory of %s: %v, want %s", id, err, trust.Contradiction)
		}
		if err := insist(w.ctx, func() error {
			_, err := liar.router.Submit(w.ctx, Request{Directory: &Directory{ID: id, Incarnation: identity(r).Incarnation}})
			return err
		}); err != nil {
			t.Errorf("the leader was told of the directory of %s: %v, want no error", id, err)
		}
	}
}

package consensus

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A lying member gains nothing over an outside client. The leader verifies signatures itself and
// requires an access token for unsigned requests.
func TestLeaderTrustsNoForwardingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.Authorize = func(token, authority string) error {
				if token == "token of "+authority {
					return nil
				}

				return errors.New("unknown")
			}
		})

		c.publishInitialLists()
		c.waitForReplication()
		liar := c.follower()
		target := c.leader()
		p := c.world.Provinces[local]
		forged := slices.Clone(p.SignBatch(1, consensustest.Revocation("a")))
		forged[len(forged)-1] ^= 1
		foreignProvince := c.world.Provinces[foreign]
		forgedList := foreignProvince.NextList(nil).Raw
		events := immediateRevocation("b")
		heartbeat := statuslog.Heartbeat{Authority: consensustest.Police}
		eventsRequest := leader.EventsRequest{Authority: consensustest.Labour, Events: events}
		removal := members.RemoveRequest{ID: target.id, Force: true}
		for _, test := range []struct {
			name    string
			request any
			token   string
			want    trust.RefusalCode
		}{
			{"events for the operator to sign, without a token", eventsRequest, "", trust.BadToken},
			{
				"events of one authority with the token of another",
				eventsRequest,
				"token of " + consensustest.Police,
				trust.BadToken,
			},
			{"an issuer heartbeat without a token", heartbeat, "", trust.BadToken},
			{
				"a join token",
				members.AddJoinTokenRequest{Token: trust.Digest{1}, ExpiresAt: now() + 60},
				"",
				trust.BadToken,
			},
			{"the removal of a node", removal, "", trust.BadToken},
			{
				"the removal of a node, with an authority's token",
				removal,
				"token of " + consensustest.Labour,
				trust.BadToken,
			},
			{
				"a node that joins without a join token",
				members.JoinRequest{Member: JoiningMember{ID: "n9", Address: "n9:1"}},
				"",
				trust.BadToken,
			},
			{"a batch that its authority did not sign", accept.BatchRequest{Raw: forged}, "", trust.BadSignature},
			{"a trust list of another province", accept.TrustListRequest{Raw: forgedList}, "", trust.ForeignProvince},
			{
				"leaves of another province, without its head",
				accept.StageLeavesRequest{Province: foreign, Leaves: [][]byte{{1}}},
				"",
				trust.Malformed,
			},
			{"a request without its trust list", accept.TrustListRequest{}, "", trust.Malformed},
			{"a request without national lists", accept.NationalListsRequest{}, "", trust.Malformed},
			{
				"a request must contain at least one event",
				leader.EventsRequest{Authority: consensustest.Labour, Events: nil},
				"token of " + consensustest.Labour,
				trust.Malformed,
			},
			{
				"an oversized note",
				state.ClaimTTLKey{Value: make([]byte, 2*state.MaxTTLValueBytes)},
				"",
				trust.Malformed,
			},
		} {
			reply, err := forwardOnce(
				WithAccessToken(t.Context(), test.token),
				liar.replica.Endpoint(),
				target.id,
				test.request,
			)
			if err == nil {
				err = reply.Err()
			}

			if refusalCode(err) != test.want {
				t.Errorf("the leader was handed %s: %+v, %v, want %s", test.name, reply, err, test.want)
			}
		}

		specNumber := func(request any) uint8 { return consensustest.Must(specFor(request)).number }
		rawHeartbeat := consensustest.Must(transport.Marshal(heartbeat))
		command := consensustest.Must(state.EncodeCommand(&state.AppendBatches{Now: now(), Batches: [][]byte{forged}}))
		for name, e := range map[string]forwardRequest{
			"an issuer heartbeat disguised as a join": {
				SpecNumber: specNumber(members.JoinRequest{}),
				Body:       rawHeartbeat,
			},
			"an issuer heartbeat disguised as a registration": {
				SpecNumber: specNumber(members.RegisterDataDirRequest{}),
				Body:       rawHeartbeat,
			},
			"a ready-made command": {SpecNumber: specNumber(accept.BatchRequest{}), Body: command},
			"an unknown request":   {SpecNumber: 99, Body: rawHeartbeat},
			"nothing at all":       {},
		} {
			raw := consensustest.Must(transport.Marshal(e))
			_, err := target.replica.Endpoint().Handlers().Serve(t.Context(), liar.id, callForward, raw)
			if refusalCode(err) != trust.Malformed {
				t.Errorf("the leader was handed %s: %v, want %s", name, err, trust.Malformed)
			}
		}

		if got := localLogSize(target.Registry); got != 0 {
			t.Errorf("the log has %d batches, want none", got)
		}

		// A valid token works through any node.
		ctx := WithAccessToken(t.Context(), "token of "+consensustest.Labour)
		if _, err := liar.AppendEvents(ctx, consensustest.Labour, events); err != nil {
			t.Errorf("AppendEvents() with the authority's token = %v", err)
		}

		err := liar.Cluster().AddJoinToken(WithAccessToken(t.Context(), "token of "), trust.Digest{1}, now()+60)
		if err != nil {
			t.Errorf("AddJoinToken() with an operator's token = %v", err)
		}
	})
}

// A removed founder is recorded with its address, so it is not confused with a successor there.
func TestRemovedFoundingNodeIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		removed := c.follower()
		if err := c.leader().Cluster().Remove(t.Context(), removed.id, noForce); err != nil {
			t.Fatal(err)
		}

		if _, ids := c.leader().Cluster().OtherMembers(); len(ids) != 1 || ids[0] == removed.id {
			t.Errorf("OtherMembers() = %v, want the one remaining follower", ids)
		}

		want := state.Member{ID: removed.id, Address: removed.id, Removed: true}
		if all := memberRecords(c.leader().Registry).Members(); all[removed.id] != want {
			t.Errorf("Members() = %+v, want %+v", all, want)
		}
	})
}

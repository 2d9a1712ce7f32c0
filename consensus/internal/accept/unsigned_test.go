package accept

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An agreeingProposer accepts every command.
type agreeingProposer struct{ Proposer }

func (agreeingProposer) Commit(context.Context, any) (state.Reply, error) { return state.Reply{}, nil }

func errorOf(_ state.Reply, err error) error { return err }

// A command that the followers cannot decode would stop all of them.
func TestFormOfUnsignedRequests(t *testing.T) {
	const invalidUTF8 = "\xff"

	ctx := t.Context()
	v := New(Config{Now: func() trust.Time { return now }, Proposer: agreeingProposer{}})
	defer v.Close()

	for name, err := range map[string]error{
		"a short-lived value": errorOf(
			v.ClaimTTLKey(ctx, state.ClaimTTLKey{Value: make([]byte, state.MaxTTLValueBytes)}),
		),
		"a counter": errorOf(
			v.IncrementCounters(ctx, state.IncrementCounters{Keys: make([]state.TTLKey, 1)}),
		),
		"an objection": errorOf(v.PutObjection(ctx, state.PutObjection{})),
		"settings":     errorOf(v.PutSettings(ctx, state.PutSettings{})),
		"a proposal":   errorOf(v.OpenProposal(ctx, state.OpenProposal{Authority: consensustest.Police})),
		"a decision":   errorOf(v.DecideProposal(ctx, state.DecideProposal{Authority: consensustest.Police})),
	} {
		if err != nil {
			t.Errorf("%s = %v, want nil", name, err)
		}
	}

	for name, err := range map[string]error{
		"a huge value": errorOf(v.ClaimTTLKey(ctx, state.ClaimTTLKey{Value: make([]byte, 1<<20)})),
		"a thousand counters": errorOf(
			v.IncrementCounters(ctx, state.IncrementCounters{Keys: make([]state.TTLKey, 1000)}),
		),
		"an undecodable filer": errorOf(
			v.PutObjection(ctx, state.PutObjection{Objection: state.Objection{Filer: invalidUTF8}}),
		),
		"an undecodable removal": errorOf(
			v.PutSettings(ctx, state.PutSettings{Removals: []state.Removal{{Name: invalidUTF8}}}),
		),
		"a proposal without an authority": errorOf(v.OpenProposal(ctx, state.OpenProposal{})),
		"an undecodable authority":        errorOf(v.DecideProposal(ctx, state.DecideProposal{Authority: invalidUTF8})),
		"an empty heartbeat":              errorOf(v.RecordHeartbeat(ctx, statuslog.Heartbeat{Version: 1})),
	} {
		if got := refusalCode(err); got != trust.Malformed {
			t.Errorf("%s = %q, want %q", name, got, trust.Malformed)
		}
	}
}

func TestSignedHeartbeat(t *testing.T) {
	c := newEmptyCluster(t)
	heartbeat := statuslog.Heartbeat{
		Version:   1,
		Province:  local,
		Authority: consensustest.Police,
		Source:    "main",
		Time:      now,
	}
	sendSignedWith := func(key *sm2sig.PrivateKey) func() error {
		request := HeartbeatRequest{Raw: must(heartbeat.Sign(key))}
		return func() error { return errorOf(c.RecordSignedHeartbeat(t.Context(), request)) }
	}

	c.assertOutcome(sendSignedWith(c.local.StatusKey()), trust.NotReady, false)

	must(0, c.acceptNational(c.world.National()))
	c.assertOutcome(sendSignedWith(c.local.StatusKey()), trust.NotReady, false)

	must(0, c.publish(c.local.NextList(func(l *list.List) { l.Anchors[policeAnchor].StatusCoverage.Interval = 60 })))
	heartbeat.Generation = c.province(local).LocalHeartbeats[0].Generation
	c.assertOutcome(sendSignedWith(attackerKey), trust.BadSignature, false)
	c.assertOutcome(sendSignedWith(c.local.StatusKey()), accepted, true)
}

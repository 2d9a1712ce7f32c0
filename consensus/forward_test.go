package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A NotReady refusal does not resolve an earlier attempt with an unknown outcome.
func TestRefusalAfterAnUnknownOutcome(t *testing.T) {
	notReady, wrongNumber := state.Reply{Outcome: state.Refused, Code: trust.NotReady}, state.Reply{Outcome: state.Refused, Code: trust.WrongNumber}
	unknown := fmt.Errorf("%w: a test", state.ErrUnknownOutcome)
	for _, test := range []struct {
		reply state.Reply
		last  error
		want  bool
	}{
		{notReady, nil, true}, {notReady, state.ErrNoLeader, true}, {notReady, unknown, false}, {wrongNumber, unknown, true}, {state.Reply{Index: 7}, unknown, true},
	} {
		if got := conclusive(test.reply, test.last); got != test.want {
			t.Errorf("conclusive(%+v, after %v) = %v, want %v", test.reply, test.last, got, test.want)
		}
	}
}

func FuzzForwarded(f *testing.F) {
	f.Add(consensustest.Must(transport.Marshal(Request{Position: true})))
	f.Add(consensustest.Must(transport.Marshal(Request{Authority: "x", Events: []statuslog.Event{consensustest.Revoked("a")}})))
	cfg := Config{Logger: slog.New(slog.DiscardHandler)}
	closed := replica.New(cfg)
	closed.Life().Drain(time.Second)
	NewExecutor(cfg, closed, Targets{Peers: &members.Peers{}})
	f.Fuzz(func(t *testing.T, b []byte) {
		reply, err := closed.Calls().Table().Serve(context.Background(), "n2", Call, b)
		if (reply == nil) == (err == nil) {
			t.Errorf("answer(%x) = %x, %v, want one of the two", b, reply, err)
		}
	})
}

package consensus

import (
	"context"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// A NotReady refusal does not resolve an earlier attempt with an unknown outcome.
func TestRefusalAfterAnUnknownOutcome(t *testing.T) {
	notReady := state.Reply{Outcome: state.Refused, Code: trust.NotReady}
	wrongNumber := state.Reply{Outcome: state.Refused, Code: trust.WrongNumber}
	unknown := fmt.Errorf("%w: a test", state.ErrUnknownOutcome)
	for _, test := range []struct {
		reply          state.Reply
		earlierErr     error
		wantConclusive bool
	}{
		{reply: notReady, wantConclusive: true},
		{reply: notReady, earlierErr: state.ErrNoLeader, wantConclusive: true},
		{reply: notReady, earlierErr: unknown, wantConclusive: false},
		{reply: wrongNumber, earlierErr: unknown, wantConclusive: true},
		{reply: state.Reply{Index: 7}, earlierErr: unknown, wantConclusive: true},
	} {
		if got := isConclusive(test.reply, test.earlierErr); got != test.wantConclusive {
			t.Errorf("isConclusive(%+v, after %v) = %v, want %v", test.reply, test.earlierErr, got, test.wantConclusive)
		}
	}
}

func FuzzForwarded(f *testing.F) {
	for _, s := range sampleRequests {
		row := consensustest.Must(specFor(s.request))
		f.Add(consensustest.Must(transport.Marshal(forwardRequest{
			SpecNumber: row.number,
			Body:       consensustest.Must(transport.Marshal(s.request)),
		})))
	}

	closed := newClosedRegistry(Config{})
	f.Fuzz(func(t *testing.T, b []byte) {
		reply, err := closed.replica.Endpoint().Handlers().Serve(context.Background(), "n2", callForward, b)
		if (reply == nil) == (err == nil) {
			t.Errorf("answer(%x) = %x, %v, want one of the two", b, reply, err)
		}
	})
}

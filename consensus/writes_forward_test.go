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
		reply state.Reply
		last  error
		want  bool
	}{
		{reply: notReady, want: true},
		{reply: notReady, last: state.ErrNoLeader, want: true},
		{reply: notReady, last: unknown, want: false},
		{reply: wrongNumber, last: unknown, want: true},
		{reply: state.Reply{Index: 7}, last: unknown, want: true},
	} {
		if got := isConclusive(test.reply, test.last); got != test.want {
			t.Errorf("isConclusive(%+v, after %v) = %v, want %v", test.reply, test.last, got, test.want)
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

package consensus

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A slowProposer takes a minute for each write, and verifies nothing.
type slowProposer struct{ accept.Proposer }

func (slowProposer) VerifyAndCommit(context.Context, func(*state.ReadTx) (any, error)) (state.Reply, error) {
	time.Sleep(time.Minute)
	return state.Reply{}, nil
}

// While one large trust list is being evaluated, a second one times out with ErrBusy, but a small
// one passes.
func TestOneLargeListAtATime(t *testing.T) {
	l := &list.List{Version: list.FormatVersion, Province: local, Epoch: 1, Number: 1, Issued: 1, NextUpdate: 2}
	small := consensustest.Must(l.Draft())
	envelope := consensustest.Must(list.ParseEnvelope(small.Raw))
	envelope.Payload = append(envelope.Payload, bytes.Repeat([]byte{' '}, 4<<20)...)
	large := list.Compress(envelope)

	synctest.Test(t, func(t *testing.T) {
		source := new(state.ViewSource)
		verifier := accept.New(accept.Config{Source: source, Proposer: slowProposer{}})
		defer verifier.Close()

		publish := func(compressed []byte) error {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()

			_, err := verifier.PublishTrustList(ctx, accept.TrustListRequest{Raw: compressed})
			return err
		}

		release := blockLargeListEvaluation(t, source)
		if err := publish(large); !errors.Is(err, state.ErrBusy) {
			t.Errorf("publishing a second large list = %v, want %v", err, state.ErrBusy)
		}

		if err := publish(small.Compressed()); err != nil {
			t.Errorf("publishing a small list meanwhile = %v, want nil", err)
		}

		release()
		if err := errors.Join(publish(large), publish(large)); err != nil {
			t.Errorf("publishing large lists in turn = %v, want nil", err)
		}
	})
}

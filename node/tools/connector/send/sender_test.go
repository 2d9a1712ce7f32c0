package send

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A batchRecorder is a signer that notes the size of each batch.
type batchRecorder struct {
	remote.Signer
	sizes []int
}

func (r *batchRecorder) Append(_ context.Context, _ uint64, events []statuslog.Event) error {
	r.sizes = append(r.sizes, len(events))
	return nil
}

// sendPending sends one revocation and the given number of new licences, none of which is held.
func sendPending(t *testing.T, licenceCount int) (*Sender, *batchRecorder) {
	db := trusttest.Must(state.Open(t.TempDir()))
	t.Cleanup(func() { db.Close() })

	store := trusttest.Must(db.OpenStore("", statuslog.DefaultSource))
	w := store.NewBatch()
	for i := range licenceCount + 1 {
		r := rules.Row{Key: rules.NewRowKey(statuslog.KindCredential, trust.Subject{1, byte(i >> 8), byte(i)})}
		r.Status = statuslog.StatusValid
		if i == 0 {
			r.Status = statuslog.StatusRevoked
		}

		w.SetRow(state.TablePending, &r)
	}

	trusttest.Must(0, w.Commit(false))
	v := store.NewView()
	defer v.Close()

	recorder := new(batchRecorder)
	node := &remote.Node{Signer: recorder}
	s := New(Config{Store: store, Session: node.NewSession(), SourceName: statuslog.DefaultSource})
	trusttest.Must(s.Pending(t.Context(), &Round{
		Authority: new(remote.Authority),
		View:      v,
		Now:       trust.TimeOf(time.Now()),
		CanVouch:  true,
		OnRow:     func() {},
	}))

	return s, recorder
}

func TestManyListingsFollowTheRevocation(t *testing.T) {
	for licenceCount, want := range map[int][]int{
		MaxRoutineRows - 1: {MaxRoutineRows},
		MaxRoutineRows:     {1, MaxRoutineRows},
	} {
		s, recorder := sendPending(t, licenceCount)
		for s.HasBacklog() {
			trusttest.Must(s.Listings(t.Context(), new(remote.Authority), false))
		}

		if !slices.Equal(recorder.sizes, want) || s.SentCount() != licenceCount+1 {
			t.Errorf("with %d new licences, the batches have %v events and SentCount() = %d, want %v",
				licenceCount, recorder.sizes, s.SentCount(), want)
		}
	}
}

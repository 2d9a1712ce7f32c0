package listpatch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
)

type emptyStore struct{}

func (emptyStore) CompressedList(trust.Province, trust.Digest) ([]byte, error) { return nil, nil }

// While a large patch is being applied, another large one waits, but a small one does not. Both
// patches are tiny; what counts is the size to which they expand.
func TestOnlyLargePatchesTakeTurns(t *testing.T) {
	for size, wantErr := range map[int]error{1 << 10: nil, 5 << 20: context.DeadlineExceeded} {
		target := dsse.New(list.PayloadType, make([]byte, size))
		patch, err := Make(nil, target)
		if err != nil {
			t.Fatal(err)
		}

		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			applier := NewApplier(emptyStore{})
			applier.largeSem <- struct{}{} // as if a large patch were being applied
			_, err := applier.Apply(ctx, ID{Target: target.Digest()}, patch, func(*dsse.Envelope) error { return nil })
			if !errors.Is(err, wantErr) {
				t.Errorf("Apply() of %d bytes during a large patch = %v, want %v", size, err, wantErr)
			}
		})
	}
}

package authority_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// newAuthorityWithThreeBatches returns an authority, its directory, and a cluster that has accepted
// its batches 1 to 3.
func newAuthorityWithThreeBatches(t *testing.T) (*authority.Authority, string, *fakeCluster) {
	t.Helper()
	a, dir := newAuthority(t)
	c := &fakeCluster{t: t, sender: a}
	for number := byte(1); number <= 3; number++ {
		if _, err := a.Push(revocationOfHandle(number, now), now, c.send); err != nil {
			t.Fatal(err)
		}
	}

	return a, dir, c
}

func TestPushRestoresWhatTheClusterLost(t *testing.T) {
	for _, left := range []int{0, 1, 2} {
		a, _, c := newAuthorityWithThreeBatches(t)
		before := append([][]byte{}, c.accepted...)
		c.accepted = c.accepted[:left:left] // back from a backup
		result, err := a.Push(revocationOfHandle(4, now), now, c.send)
		if err != nil {
			t.Fatalf("Push with %d of 3 batches left: %v", left, err)
		}

		if result.BatchNumber != 4 {
			t.Errorf("Push with %d of 3 batches left: BatchNumber = %v, want 4", left, result.BatchNumber)
		}

		if len(c.accepted) != 4 {
			t.Fatalf("Push with %d of 3 batches left: len(c.accepted) = %v, want 4", left, len(c.accepted))
		}

		if !reflect.DeepEqual(c.accepted[:3], before) {
			t.Errorf("Push with %d of 3 batches left: the restored batches differ from the lost ones", left)
		}

		if want := []uint64{1, 2, 3}[left:]; !reflect.DeepEqual(result.RestoredBatchNumbers, want) {
			t.Errorf("Push to a cluster with %d of 3 batches restored %v, want %v",
				left, result.RestoredBatchNumbers, want)
		}

		again, err := a.Push(revocationOfHandle(5, now), now, c.send)
		if err != nil {
			t.Fatalf("next Push: %v", err)
		}

		if again.BatchNumber != 5 {
			t.Errorf("next Push: again.BatchNumber = %v, want 5", again.BatchNumber)
		}

		if again.RestoredBatchNumbers != nil {
			t.Errorf("next Push: again.RestoredBatchNumbers = %v, want nil", again.RestoredBatchNumbers)
		}
	}
}

// If the connection breaks while lost batches are being restored, the next Push restores the rest.
func TestRestoringResumes(t *testing.T) {
	a, _, c := newAuthorityWithThreeBatches(t)
	c.accepted = c.accepted[:1:1] // the cluster loses batches 2 and 3
	connectionErr := errors.New("connection reset")
	result, err := a.Push(revocationOfHandle(4, now), now, func(signed []byte) error {
		if batch, err := statuslog.ReadBatch(signed); err != nil || (batch.Number == 3 && len(c.accepted) == 2) {
			return connectionErr
		}

		return c.send(signed)
	})
	if !errors.Is(err, connectionErr) || !reflect.DeepEqual(result.RestoredBatchNumbers, []uint64{2}) {
		t.Fatalf("Push that broke off at batch 3 = %+v, %v, want 2 restored and the error", result, err)
	}

	result, err = a.Push(revocationOfHandle(5, now), now, c.send)
	if err != nil {
		t.Fatalf("next Push: %v", err)
	}

	if !reflect.DeepEqual(result.RestoredBatchNumbers, []uint64{3}) {
		t.Errorf("next Push: RestoredBatchNumbers = %v, want [3]", result.RestoredBatchNumbers)
	}

	if result.ResentBatchNumber != 4 {
		t.Errorf("next Push: ResentBatchNumber = %v, want 4", result.ResentBatchNumber)
	}

	if result.BatchNumber != 5 {
		t.Errorf("next Push: BatchNumber = %v, want 5", result.BatchNumber)
	}

	if len(c.accepted) != 5 {
		t.Errorf("next Push: len(c.accepted) = %v, want 5", len(c.accepted))
	}
}

func TestPushNamesMissingCopies(t *testing.T) {
	a, dir, c := newAuthorityWithThreeBatches(t)
	c.accepted = c.accepted[:1:1] // the cluster loses batches 2 and 3
	second := filepath.Join(dir, "batches/000002.cose")
	away := filepath.Join(dir, "away")
	if err := os.Rename(second, away); err != nil {
		t.Fatal(err)
	}

	_, err := a.Push(revocationOfHandle(4, now), now, c.send)
	if err == nil ||
		!strings.Contains(err.Error(), "lost batches 2 to 3") ||
		!strings.Contains(err.Error(), "no copy of 2;") {
		t.Errorf("Push without a copy of batch 2 = %v, want an error that names it", err)
	}

	if len(c.accepted) != 1 {
		t.Errorf("the cluster has %d batches, want none taken in the place of a lost one", len(c.accepted))
	}

	if err := os.Rename(away, second); err != nil {
		t.Fatal(err)
	}

	result, err := a.Push(revocationOfHandle(5, now), now, c.send)
	if err != nil {
		t.Fatalf("Push with the copy put back: %v", err)
	}

	if result.BatchNumber != 5 {
		t.Errorf("Push with the copy put back: BatchNumber = %v, want 5", result.BatchNumber)
	}

	if len(c.accepted) != 5 {
		t.Errorf("Push with the copy put back: len(c.accepted) = %v, want 5", len(c.accepted))
	}
}

// The authority has replaced its status key, and the cluster accepts only the new one. Push must
// sign the lost batches again with that key.
func TestLostBatchesOfAClosedKey(t *testing.T) {
	_, dir, c := newAuthorityWithThreeBatches(t)
	c.accepted = c.accepted[:1:1] // the cluster loses batches 2 and 3
	a, err := authority.RotateStatusKey(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	c.sender = a
	result, err := a.Push(revocationOfHandle(4, now), now, c.sendIfCurrentKey)
	if err != nil {
		t.Fatalf("Push: %v", err)
	}

	if result.BatchNumber != 4 {
		t.Fatalf("Push: BatchNumber = %v, want 4", result.BatchNumber)
	}

	if !reflect.DeepEqual(result.RestoredBatchNumbers, []uint64{2, 3}) {
		t.Fatalf("Push: RestoredBatchNumbers = %v, want [2 3]", result.RestoredBatchNumbers)
	}

	if len(c.accepted) != 4 {
		t.Fatalf("Push: len(c.accepted) = %v, want 4", len(c.accepted))
	}

	batch, err := statuslog.ReadBatch(c.accepted[1])
	if err != nil || !reflect.DeepEqual(batch.Events, revocationOfHandle(2, now)) {
		t.Errorf("batch 2 = %+v, %v, want the events that it had", batch, err)
	}
}

// When a stolen key's batches are invalidated, the cluster still acknowledges them as duplicates,
// but expects their numbers again. Push must then send the new batch as number 2, report nothing as
// restored, and keep its copy of the old batch 2.
func TestNumbersAreReused(t *testing.T) {
	a, dir, c := newAuthorityWithThreeBatches(t)
	loggedBatches := c.accepted
	c.accepted = c.accepted[:1:1] // the cluster expects number 2 again
	result, err := a.Push(revocationOfHandle(4, now), now, func(signed []byte) error {
		for _, old := range loggedBatches {
			if bytes.Equal(old, signed) {
				return nil
			}
		}

		return c.send(signed)
	})
	if err != nil {
		t.Fatalf("Push: %v", err)
	}

	if result.BatchNumber != 2 {
		t.Errorf("Push: BatchNumber = %v, want 2", result.BatchNumber)
	}

	if result.RestoredBatchNumbers != nil {
		t.Errorf("Push: RestoredBatchNumbers = %v, want nil", result.RestoredBatchNumbers)
	}

	copies, err := filepath.Glob(filepath.Join(dir, "batches/000002-*.cose"))
	if err != nil || len(copies) != 1 {
		t.Fatalf("copies of the old batch 2: %v, %v, want one", copies, err)
	}

	if old, err := os.ReadFile(copies[0]); err != nil || !bytes.Equal(old, loggedBatches[1]) {
		t.Errorf("%s is not the old batch 2 (%v)", copies[0], err)
	}
}

// The procedure in docs/reference/backup.md works when no copy of the lost batches exists.
func TestContinueWithoutLostBatches(t *testing.T) {
	a, dir, c := newAuthorityWithThreeBatches(t)
	third := c.accepted[2]
	c.accepted = c.accepted[:1:1] // the cluster loses batches 2 and 3
	if err := os.Remove(filepath.Join(dir, "batches/000002.cose")); err != nil {
		t.Fatal(err)
	}

	if _, err := a.Push(revocationOfHandle(4, now), now, c.send); err == nil {
		t.Fatal("Push without a copy of batch 2 = nil, want an error")
	}

	if err := os.WriteFile(filepath.Join(dir, "number.json"), []byte(`{"last":1}`), 0o600); err != nil {
		t.Fatal(err)
	}

	result, err := a.Push(revocationOfHandle(5, now), now, c.send)
	if err != nil {
		t.Fatalf("Push: %v", err)
	}

	if result.ResentBatchNumber != 2 {
		t.Errorf("Push: ResentBatchNumber = %v, want 2", result.ResentBatchNumber)
	}

	if result.BatchNumber != 3 {
		t.Errorf("Push: BatchNumber = %v, want 3", result.BatchNumber)
	}

	if result.RestoredBatchNumbers != nil {
		t.Errorf("Push: RestoredBatchNumbers = %v, want nil", result.RestoredBatchNumbers)
	}

	if len(c.accepted) != 3 {
		t.Errorf("Push: len(c.accepted) = %v, want 3", len(c.accepted))
	}

	copies, err := filepath.Glob(filepath.Join(dir, "batches/000003-*.cose"))
	if err != nil || len(copies) != 1 {
		t.Fatalf("copies of the lost batch 3: %v, %v, want one", copies, err)
	}

	if old, err := os.ReadFile(copies[0]); err != nil || !bytes.Equal(old, third) {
		t.Errorf("%s is not the lost batch 3 (%v)", copies[0], err)
	}
}

// A connector that has decided on a restored cluster's log must not take the number of a lost batch.
func TestPushNumberedRefusesTheNumberOfALostBatch(t *testing.T) {
	a, _, c := newAuthorityWithThreeBatches(t)
	c.accepted = c.accepted[:1:1] // the cluster loses batches 2 and 3
	result, err := a.PushNumbered(2, revocationOfHandle(4, now), now, c.send)
	if err == nil {
		t.Fatal("PushNumbered(2): no error, want a refusal")
	}

	if !reflect.DeepEqual(result.RestoredBatchNumbers, []uint64{2, 3}) {
		t.Fatalf("PushNumbered(2): RestoredBatchNumbers = %v, want [2 3]", result.RestoredBatchNumbers)
	}

	if len(c.accepted) != 3 {
		t.Fatalf("PushNumbered(2): len(c.accepted) = %v, want 3", len(c.accepted))
	}

	if _, err := a.PushNumbered(4, revocationOfHandle(4, now), now, c.send); err != nil || len(c.accepted) != 4 {
		t.Errorf("PushNumbered(4) = %v with %d accepted, want 4", err, len(c.accepted))
	}

	result, err = a.Push(revocationOfHandle(5, now), now, c.send)
	if err != nil {
		t.Fatalf("Push after PushNumbered: %v", err)
	}

	if result.BatchNumber != 5 {
		t.Errorf("Push after PushNumbered: BatchNumber = %v, want 5", result.BatchNumber)
	}

	if result.ResentBatchNumber != 0 {
		t.Errorf("Push after PushNumbered: ResentBatchNumber = %v, want 0", result.ResentBatchNumber)
	}
}

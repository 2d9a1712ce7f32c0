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

// pushed returns an authority and a cluster that has accepted its batches 1 to 3.
func pushed(t *testing.T) (*authority.Authority, string, *cluster) {
	t.Helper()
	a, dir := create(t)
	c := &cluster{t: t, a: a}
	for number := byte(1); number <= 3; number++ {
		if _, err := a.Push(revocation(number, now), now, c.send); err != nil {
			t.Fatal(err)
		}
	}

	return a, dir, c
}

func TestPushRestoresWhatTheClusterLost(t *testing.T) {
	for _, left := range []int{0, 1, 2} {
		a, _, c := pushed(t)
		before := append([][]byte{}, c.taken...)
		c.taken = c.taken[:left:left] // back from a backup
		done, err := a.Push(revocation(4, now), now, c.send)
		if err != nil || done.BatchNumber != 4 || len(c.taken) != 4 || !reflect.DeepEqual(c.taken[:3], before) {
			t.Errorf("Push to a cluster with %d of 3 batches = %+v, %v with %d taken, want the lost ones as they were, then 4",
				left, done, err, len(c.taken))
		}

		if want := []uint64{1, 2, 3}[left:]; !reflect.DeepEqual(done.RestoredBatchNumbers, want) {
			t.Errorf("Push to a cluster with %d of 3 batches restored %v, want %v",
				left, done.RestoredBatchNumbers, want)
		}

		again, err := a.Push(revocation(5, now), now, c.send)
		if err != nil || again.BatchNumber != 5 || again.RestoredBatchNumbers != nil {
			t.Errorf("next Push = %+v, %v, want number 5 and nothing restored", again, err)
		}
	}
}

func TestRestoringResumes(t *testing.T) {
	a, _, c := pushed(t)
	c.taken = c.taken[:1:1]
	broken := errors.New("connection reset")
	done, err := a.Push(revocation(4, now), now, func(signed []byte) error {
		if batch, err := statuslog.ReadBatch(signed); err != nil || (batch.Number == 3 && len(c.taken) == 2) {
			return broken
		}

		return c.send(signed)
	})
	if !errors.Is(err, broken) || !reflect.DeepEqual(done.RestoredBatchNumbers, []uint64{2}) {
		t.Fatalf("Push that broke off at batch 3 = %+v, %v, want 2 restored and the error", done, err)
	}

	done, err = a.Push(revocation(5, now), now, c.send)
	if err != nil ||
		!reflect.DeepEqual(done.RestoredBatchNumbers, []uint64{3}) ||
		done.ResentBatchNumber != 4 ||
		done.BatchNumber != 5 ||
		len(c.taken) != 5 {
		t.Errorf("next Push = %+v, %v with %d taken, want 3 restored, 4 sent again, then 5", done, err, len(c.taken))
	}
}

func TestPushNamesMissingCopies(t *testing.T) {
	a, dir, c := pushed(t)
	c.taken = c.taken[:1:1]
	second := filepath.Join(dir, "batches/000002.cose")
	away := filepath.Join(dir, "away")
	if err := os.Rename(second, away); err != nil {
		t.Fatal(err)
	}

	_, err := a.Push(revocation(4, now), now, c.send)
	if err == nil ||
		!strings.Contains(err.Error(), "lost batches 2 to 3") ||
		!strings.Contains(err.Error(), "no copy of 2;") {
		t.Errorf("Push without a copy of batch 2 = %v, want an error that names it", err)
	}

	if len(c.taken) != 1 {
		t.Errorf("the cluster has %d batches, want none taken in the place of a lost one", len(c.taken))
	}

	if err := os.Rename(away, second); err != nil {
		t.Fatal(err)
	}

	if done, err := a.Push(revocation(5, now), now, c.send); err != nil || done.BatchNumber != 5 || len(c.taken) != 5 {
		t.Errorf("Push with the copy put back = %+v, %v with %d taken, want all", done, err, len(c.taken))
	}
}

// Lost batches of a closed key are signed again with the current key.
func TestLostBatchesOfAClosedKey(t *testing.T) {
	_, dir, c := pushed(t)
	c.taken = c.taken[:1:1]
	a, err := authority.RotateStatusKey(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	c.a = a
	done, err := a.Push(revocation(4, now), now, c.sendPresent)
	if err != nil || done.BatchNumber != 4 || !reflect.DeepEqual(done.RestoredBatchNumbers, []uint64{2, 3}) ||
		len(c.taken) != 4 {
		t.Fatalf("Push = %+v, %v with %d taken, want 2 and 3 signed again, then 4", done, err, len(c.taken))
	}

	batch, err := statuslog.ReadBatch(c.taken[1])
	if err != nil || !reflect.DeepEqual(batch.Events, revocation(2, now)) {
		t.Errorf("batch 2 = %+v, %v, want the events that it had", batch, err)
	}
}

// After a stolen key is closed, the log keeps its batches but reuses their numbers. Nothing is
// restored, and the old copies stay.
func TestNumbersAreReused(t *testing.T) {
	a, dir, c := pushed(t)
	held := c.taken
	c.taken = c.taken[:1:1]
	done, err := a.Push(revocation(4, now), now, func(signed []byte) error {
		for _, old := range held {
			if bytes.Equal(old, signed) {
				return nil
			}
		}

		return c.send(signed)
	})
	if err != nil || done.BatchNumber != 2 || done.RestoredBatchNumbers != nil {
		t.Errorf("Push = %+v, %v, want number 2 and nothing restored", done, err)
	}

	kept, err := filepath.Glob(filepath.Join(dir, "batches/000002-*.cose"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("copies of the old batch 2: %v, %v, want one", kept, err)
	}

	if old, err := os.ReadFile(kept[0]); err != nil || !bytes.Equal(old, held[1]) {
		t.Errorf("%s is not the old batch 2 (%v)", kept[0], err)
	}
}

// The procedure in docs/operate/backup.md works when no copy of the lost batches exists.
func TestContinueWithoutLostBatches(t *testing.T) {
	a, dir, c := pushed(t)
	third := c.taken[2]
	c.taken = c.taken[:1:1]
	if err := os.Remove(filepath.Join(dir, "batches/000002.cose")); err != nil {
		t.Fatal(err)
	}

	if _, err := a.Push(revocation(4, now), now, c.send); err == nil {
		t.Fatal("Push without a copy of batch 2 = nil, want an error")
	}

	if err := os.WriteFile(filepath.Join(dir, "number.json"), []byte(`{"last":1}`), 0o600); err != nil {
		t.Fatal(err)
	}

	done, err := a.Push(revocation(5, now), now, c.send)
	if err != nil || done.ResentBatchNumber != 2 || done.BatchNumber != 3 || done.RestoredBatchNumbers != nil ||
		len(c.taken) != 3 {
		t.Errorf("Push = %+v, %v with %d taken, want what waited as 2, then 3", done, err, len(c.taken))
	}

	kept, err := filepath.Glob(filepath.Join(dir, "batches/000003-*.cose"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("copies of the lost batch 3: %v, %v, want one", kept, err)
	}

	if old, err := os.ReadFile(kept[0]); err != nil || !bytes.Equal(old, third) {
		t.Errorf("%s is not the lost batch 3 (%v)", kept[0], err)
	}
}

// A connector that has decided on a restored cluster's log must not take the number of a lost batch.
func TestPushAs(t *testing.T) {
	a, _, c := pushed(t)
	c.taken = c.taken[:1:1]
	done, err := a.PushNumbered(2, revocation(4, now), now, c.send)
	if err == nil || !reflect.DeepEqual(done.RestoredBatchNumbers, []uint64{2, 3}) || len(c.taken) != 3 {
		t.Fatalf("PushNumbered(2) = %+v, %v with %d taken, want the lost batches restored and a refusal",
			done, err, len(c.taken))
	}

	if _, err := a.PushNumbered(4, revocation(4, now), now, c.send); err != nil || len(c.taken) != 4 {
		t.Errorf("PushNumbered(4) = %v with %d taken, want 4", err, len(c.taken))
	}

	if done, err := a.Push(
		revocation(5, now),
		now,
		c.send,
	); err != nil || done.BatchNumber != 5 ||
		done.ResentBatchNumber != 0 {
		t.Errorf("Push after PushNumbered = %+v, %v, want number 5 and an empty outbox", done, err)
	}
}

package authority

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
)

// restoring returns a send that gives the cluster what it lost, when it expects a number that it had given before, and then
// sends again. It adds the numbers of what was lost to restored.
//
// A cluster that came back from a backup lacks the batches that it had taken since and not published. Nothing else holds
// them but the folder.
func (a *Authority) restoring(now trust.Time, send func([]byte) error, restored *[]uint64) func([]byte) error {
	return func(signed []byte) error {
		outcome := send(signed)
		var expected *ExpectedError
		if !errors.As(outcome, &expected) {
			return outcome
		}
		last, err := a.Last()
		if err != nil {
			return err
		}
		if expected.Number > last {
			return outcome
		}
		held, err := a.holds(last, send)
		if err != nil {
			return err
		}
		if held {
			// Either the last one alone was missing, and is there now, or the log holds them all and they no longer
			// count, since the key that signed them was closed: then their numbers are given anew.
			outcome = send(signed)
			if expected.Number == last && !errors.As(outcome, &expected) {
				*restored = append(*restored, last)
			}
			return outcome
		}
		if err := a.restore(expected.Number, last, now, send, restored); err != nil {
			return err
		}
		return send(signed)
	}
}

// holds reports whether the cluster has a receipt for the batch of this number, as it was sent.
func (a *Authority) holds(number uint64, send func([]byte) error) (bool, error) {
	if !keydir.Exists(batchFile(a.dir, number)) {
		return false, nil
	}
	signed, err := keydir.Read(batchFile(a.dir, number))
	if err != nil {
		return false, err
	}
	err = send(signed)
	if definite(err) {
		return false, nil
	}
	return err == nil, err
}

// restore sends the batches from one number to another again, as they were. None is sent unless the folder has all: the
// cluster takes them in their order alone.
func (a *Authority) restore(from, to uint64, now trust.Time, send func([]byte) error, restored *[]uint64) error {
	var missing []string
	for number := from; number <= to; number++ {
		if !keydir.Exists(batchFile(a.dir, number)) {
			missing = append(missing, fmt.Sprint(number))
		}
	}
	if missing != nil {
		return fmt.Errorf("the cluster lost batches %d to %d, which it had taken, and %s has no copy of %s; docs/backup.md, \"Lost batches\", says how to go on",
			from, to, filepath.Dir(batchFile(a.dir, from)), strings.Join(missing, ", "))
	}
	for number := from; number <= to; number++ {
		err := a.sendLost(number, now, send)
		if definite(err) { // of this batch, not of the one that was to be sent
			return fmt.Errorf("sending batch %d again, which the cluster had taken and lost: %v; docs/backup.md, \"Lost batches\", says how to go on", number, err)
		}
		if err != nil {
			return fmt.Errorf("sending batch %d again, which the cluster had taken and lost: %w", number, err)
		}
		*restored = append(*restored, number)
	}
	return nil
}

// sendLost sends a batch of the folder again, signed with the present key where the one that signed it has ended.
func (a *Authority) sendLost(number uint64, now trust.Time, send func([]byte) error) error {
	signed, batch, err := readBatch(batchFile(a.dir, number))
	if err != nil {
		return err
	}
	err = send(signed)
	if !keyRefused(err) || batch.KeyID == a.StatusKey.ID() {
		return err
	}
	if signed, err = a.Batch(batch.Events, number, now); err != nil {
		return err
	}
	if err := a.keep(number, signed); err != nil {
		return err
	}
	return send(signed)
}

// keep stores a batch under its number. One that had the number before stays beside it, under its digest.
func (a *Authority) keep(number uint64, signed []byte) error {
	path := batchFile(a.dir, number)
	if keydir.Exists(path) {
		before, err := keydir.Read(path)
		if err != nil || bytes.Equal(before, signed) {
			return err
		}
		sum := sm3.Sum(before)
		if err := keydir.Write(fmt.Sprintf("%s-%x.cose", strings.TrimSuffix(path, ".cose"), sum[:4]), before); err != nil {
			return err
		}
	}
	return keydir.Write(path, signed)
}

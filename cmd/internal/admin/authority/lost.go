package authority

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// restoring wraps send. If the cluster expects a number that it has already accepted, the wrapper
// resends the lost batches, appends their numbers to restored, and retries.
//
// A cluster restored from a backup lacks the batches that it accepted later and never published.
// Only the key directory has them.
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

		held, err := a.hasReceipt(last, send)
		if err != nil {
			return err
		}

		if held {
			// Either only the last batch was missing and has just been restored, or the log has all
			// batches but their key was closed. In the second case they no longer count, and their
			// numbers are reused.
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

// hasReceipt resends a stored batch and reports whether the cluster returns a receipt.
func (a *Authority) hasReceipt(number uint64, send func([]byte) error) (bool, error) {
	if !keydir.Exists(batchFile(a.dir, number)) {
		return false, nil
	}

	signed, err := keydir.Read(batchFile(a.dir, number))
	if err != nil {
		return false, err
	}

	err = send(signed)
	if rejected(err) {
		return false, nil
	}

	return err == nil, err
}

// restore resends the batches from..to. The cluster accepts them only in order, so restore sends
// nothing if one is missing.
func (a *Authority) restore(from, to uint64, now trust.Time, send func([]byte) error, restored *[]uint64) error {
	var missing []string
	for number := from; number <= to; number++ {
		if !keydir.Exists(batchFile(a.dir, number)) {
			missing = append(missing, fmt.Sprint(number))
		}
	}

	if missing != nil {
		return fmt.Errorf(
			"the cluster lost batches %d to %d after accepting them, and %s has no copy of %s; see \"Lost batches\" in docs/operate/backup.md",
			from,
			to,
			filepath.Dir(batchFile(a.dir, from)),
			strings.Join(missing, ", "),
		)
	}

	for number := from; number <= to; number++ {
		err := a.sendLost(number, now, send)
		if rejected(err) { // not wrapped: the refusal concerns this batch, not the caller's
			return fmt.Errorf(
				"resending batch %d, which the cluster accepted and lost: %v; see \"Lost batches\" in docs/operate/backup.md",
				number,
				err,
			)
		}

		if err != nil {
			return fmt.Errorf("resending batch %d, which the cluster accepted and lost: %w", number, err)
		}

		*restored = append(*restored, number)
	}

	return nil
}

// sendLost resends a stored batch. If its key has been closed, sendLost signs it again with the
// current key.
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

	if err := a.archive(number, signed); err != nil {
		return err
	}

	return send(signed)
}

// archive stores a batch under its number. An earlier batch with that number is kept under its digest.
func (a *Authority) archive(number uint64, signed []byte) error {
	path := batchFile(a.dir, number)
	if keydir.Exists(path) {
		before, err := keydir.Read(path)
		if err != nil || bytes.Equal(before, signed) {
			return err
		}

		sum := sm3.Sum(before)
		err = keydir.Write(fmt.Sprintf("%s-%x.cose", strings.TrimSuffix(path, ".cose"), sum[:4]), before)
		if err != nil {
			return err
		}
	}

	return keydir.Write(path, signed)
}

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
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// withLostBatchRecovery wraps send. If the cluster expects a number that it has already accepted,
// the wrapper resends the lost batches, appends their numbers to restoredNumbers, and retries.
//
// A cluster that was restored from a backup is missing the batches that it accepted after the
// backup and never published. Only the key directory has them.
func (a *Authority) withLostBatchRecovery(
	now trust.Time,
	send func([]byte) error,
	restoredNumbers *[]uint64,
) func([]byte) error {
	return func(signedBatch []byte) error {
		sendErr := send(signedBatch)
		var numberErr *BatchNumberError
		if !errors.As(sendErr, &numberErr) {
			return sendErr
		}

		lastNumber, err := a.LastBatchNumber()
		if err != nil {
			return err
		}

		if numberErr.ExpectedNumber > lastNumber {
			return sendErr
		}

		hasReceipt, err := a.resendForReceipt(lastNumber, now, send)
		if err != nil {
			return err
		}

		if hasReceipt {
			// Either only the last batch was missing and has just been restored, or the log has all
			// batches but their key was closed. In the second case they no longer count, and their
			// numbers are reused.
			sendErr = send(signedBatch)
			if numberErr.ExpectedNumber == lastNumber && !errors.As(sendErr, &numberErr) {
				*restoredNumbers = append(*restoredNumbers, lastNumber)
			}

			return sendErr
		}

		if err := a.resendLostBatches(numberErr.ExpectedNumber, lastNumber, now, send, restoredNumbers); err != nil {
			return err
		}

		return send(signedBatch)
	}
}

// resendForReceipt resends an archived batch and reports whether the cluster returns a receipt.
func (a *Authority) resendForReceipt(number uint64, now trust.Time, send func([]byte) error) (bool, error) {
	if !keydir.Exists(archivedBatchFile(a.dir, number)) {
		return false, nil
	}

	signedBatch, batch, err := readBatch(archivedBatchFile(a.dir, number))
	if err != nil {
		return false, err
	}

	err = send(signedBatch)
	_, hasFreeText := statement.WithoutFreeText(batch.Events)
	if hasFreeText && isMalformed(err) {
		err = a.replaceArchivedBatch(batch.Events, number, now, send)
	}

	if isRejected(err) {
		return false, nil
	}

	return err == nil, err
}

// resendLostBatches resends the batches from firstNumber to lastNumber inclusive. The cluster
// accepts them only in order, so nothing is sent if any of them is missing.
func (a *Authority) resendLostBatches(
	firstNumber, lastNumber uint64,
	now trust.Time,
	send func([]byte) error,
	restoredNumbers *[]uint64,
) error {
	var missingNumbers []string
	for number := firstNumber; number <= lastNumber; number++ {
		if !keydir.Exists(archivedBatchFile(a.dir, number)) {
			missingNumbers = append(missingNumbers, fmt.Sprint(number))
		}
	}

	if missingNumbers != nil {
		return fmt.Errorf("the cluster lost batches %d to %d after accepting them, and %s has no copy of %s; see \"Lost batches\" in docs/reference/backup.md",
			firstNumber, lastNumber, filepath.Dir(archivedBatchFile(a.dir, firstNumber)),
			strings.Join(missingNumbers, ", "))
	}

	for number := firstNumber; number <= lastNumber; number++ {
		err := a.resendArchivedBatch(number, now, send)
		if isRejected(err) { // not wrapped: the refusal concerns this batch, not the caller's
			return fmt.Errorf("resending batch %d, which the cluster accepted and lost: %v; see \"Lost batches\" in docs/reference/backup.md",
				number, err)
		}

		if err != nil {
			return fmt.Errorf("resending batch %d, which the cluster accepted and lost: %w", number, err)
		}

		*restoredNumbers = append(*restoredNumbers, number)
	}

	return nil
}

// resendArchivedBatch resends an archived batch. If its key has been closed, resendArchivedBatch
// signs it again with the current key. It does the same, without the text, if an earlier release has
// signed free text, which the cluster no longer accepts.
func (a *Authority) resendArchivedBatch(number uint64, now trust.Time, send func([]byte) error) error {
	signedBatch, batch, err := readBatch(archivedBatchFile(a.dir, number))
	if err != nil {
		return err
	}

	err = send(signedBatch)
	_, hasFreeText := statement.WithoutFreeText(batch.Events)
	hasClosedKey := isKeyRefused(err) && batch.KeyID != a.StatusKey.ID()
	if hasClosedKey || (hasFreeText && isMalformed(err)) {
		return a.replaceArchivedBatch(batch.Events, number, now, send)
	}

	return err
}

// replaceArchivedBatch signs events again under the number of an archived batch, and sends them.
func (a *Authority) replaceArchivedBatch(
	events []statuslog.Event,
	number uint64,
	now trust.Time,
	send func([]byte) error,
) error {
	signedBatch, err := a.SignBatch(events, number, now)
	if err != nil {
		return err
	}

	if err := a.archiveBatch(number, signedBatch); err != nil {
		return err
	}

	return send(signedBatch)
}

// archiveBatch stores a batch under its number. An earlier batch with that number is kept under its
// digest.
func (a *Authority) archiveBatch(number uint64, signedBatch []byte) error {
	path := archivedBatchFile(a.dir, number)
	if keydir.Exists(path) {
		existingBatch, err := keydir.ReadFile(path)
		if err != nil {
			return err
		}

		if bytes.Equal(existingBatch, signedBatch) {
			return nil // the batch is already saved
		}

		sum := sm3.Sum(existingBatch)
		err = keydir.WriteFile(fmt.Sprintf("%s-%x.cose", strings.TrimSuffix(path, ".cose"), sum[:4]), existingBatch)
		if err != nil {
			return err
		}
	}

	return keydir.WriteFile(path, signedBatch)
}

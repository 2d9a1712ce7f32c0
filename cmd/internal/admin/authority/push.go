package authority

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	batchNumberFile = "number.json"
	outboxBatchFile = "outbox/batch.cose"
)

// PushResult is the result of Push.
type PushResult struct {
	BatchNumber          uint64
	ResentBatchNumber    uint64   // an earlier batch with an unknown outcome that was resent first, or 0
	RestoredBatchNumbers []uint64 // batches that the cluster had lost and has received again; set even on error
}

type batchNumberState struct {
	Last uint64 `json:"last"`
}

// Push signs events as the next batch and passes it to send. send returns:
//   - nil, if the cluster returned a receipt;
//   - a *BatchNumberError, after which Push retries once with that number;
//   - a *trust.Refusal, if the cluster rejected the batch;
//   - any other error, if the outcome is unknown.
//
// If the outcome is unknown, the batch stays in the outbox and the next Push resends it first. The
// cluster returns the same receipt for the same bytes. The batch also stays if that Push uses a
// wrong token or address. If the cluster has lost accepted batches, Push resends them before
// anything else.
//
// The key directory stores the batch number, so only one copy of the directory may be in use. Calls
// from several processes are serialized.
func (a *Authority) Push(
	events []statuslog.Event,
	now trust.Time,
	send func(signed []byte) error,
) (result PushResult, err error) {
	unlock, err := a.lock()
	if err != nil {
		return result, err
	}
	defer unlock()

	send = a.withLostBatchRecovery(now, send, &result.RestoredBatchNumbers)
	if result.ResentBatchNumber, err = a.resendOutboxBatch(now, send); err != nil {
		return result, err
	}

	lastNumber, err := a.LastBatchNumber()
	if err != nil {
		return result, err
	}

	if result.BatchNumber, err = a.deliverOrRenumber(events, lastNumber+1, now, send); isRejected(err) {
		err = a.dropOutboxBatch(err)
	}

	return result, err
}

// PushNumbered is like Push, for a caller that chose the events based on the state of the log and
// will choose again after any failure. The batch gets exactly the given number and never enters the
// outbox. Batches from the outbox and batches that the cluster has lost are sent first, and may use
// up the number.
//
// The result's BatchNumber is set once the batch has been passed to send.
func (a *Authority) PushNumbered(
	number uint64,
	events []statuslog.Event,
	now trust.Time,
	send func(signed []byte) error,
) (result PushResult, err error) {
	unlock, err := a.lock()
	if err != nil {
		return result, err
	}
	defer unlock()

	sendWithRecovery := a.withLostBatchRecovery(now, send, &result.RestoredBatchNumbers)
	if result.ResentBatchNumber, err = a.resendOutboxBatch(now, sendWithRecovery); err != nil {
		return result, err
	}

	lastNumber, err := a.LastBatchNumber()
	if err != nil {
		return result, err
	}

	if lastNumber >= number { // either the caller or the cluster is behind
		if _, err := a.resendForReceipt(lastNumber, now, sendWithRecovery); err != nil {
			return result, err
		}
	}

	signedBatch, err := a.SignBatch(events, number, now)
	if err != nil {
		return result, err
	}

	result.BatchNumber = number
	return result, a.archiveIfAccepted(number, signedBatch, send(signedBatch))
}

// ResendBatches sends the batch in the outbox, and the accepted batches that the cluster has lost.
// It signs no new changes. See Push for send.
func (a *Authority) ResendBatches(now trust.Time, send func(signed []byte) error) error {
	unlock, err := a.lock()
	if err != nil {
		return err
	}
	defer unlock()

	send = a.withLostBatchRecovery(now, send, new([]uint64))
	if _, err := a.resendOutboxBatch(now, send); err != nil {
		return err
	}

	lastNumber, err := a.LastBatchNumber()
	if err != nil {
		return err
	}

	if lastNumber == 0 {
		return nil // no batch has been signed
	}

	return a.resendArchivedBatch(lastNumber, now, send)
}

// lock locks the key directory against other goroutines and other processes.
func (a *Authority) lock() (unlock func(), err error) {
	a.pushMu.Lock()
	unlockDir, err := keydir.Lock(a.dir)
	if err != nil {
		a.pushMu.Unlock()
		return nil, err
	}

	return func() {
		unlockDir()
		a.pushMu.Unlock()
	}, nil
}

func readBatch(path string) (raw []byte, batch *statuslog.SignedBatch, err error) {
	if raw, err = keydir.ReadFile(path); err != nil {
		return nil, nil, err
	}

	if batch, err = statuslog.ReadBatch(raw); err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", path, err)
	}

	return raw, batch, nil
}

func archivedBatchFile(dir string, number uint64) string {
	return filepath.Join(dir, "batches", fmt.Sprintf("%06d.cose", number))
}

// LastBatchNumber returns the number of the last accepted batch, or 0.
func (a *Authority) LastBatchNumber() (uint64, error) {
	path := filepath.Join(a.dir, batchNumberFile)
	if !keydir.Exists(path) {
		return 0, nil
	}

	var state batchNumberState
	err := keydir.ReadJSON(path, &state)
	return state.Last, err
}

// HasUnconfirmedChanges reports whether the outbox has a change without a receipt.
func (a *Authority) HasUnconfirmedChanges() bool {
	return keydir.Exists(filepath.Join(a.dir, outboxBatchFile)) || keydir.Exists(filepath.Join(a.dir, outboxEventsFile))
}

// SignBatch signs events as the batch with the given number. It stores nothing; use Push to send
// batches. It leaves out free text, which an event may have copied from the log.
func (a *Authority) SignBatch(events []statuslog.Event, number uint64, now trust.Time) ([]byte, error) {
	events, _ = statement.WithoutFreeText(events)
	key, err := a.loadStatusKey()
	if err != nil {
		return nil, err
	}

	batch := statuslog.Batch{Province: a.Province, Authority: a.Authority, Number: number, Time: now, Events: events}
	return batch.Sign(key)
}

// deliverOrRenumber delivers events under number or, failing that, under the number that the
// cluster expects. It returns the number used.
func (a *Authority) deliverOrRenumber(
	events []statuslog.Event,
	number uint64,
	now trust.Time,
	send func([]byte) error,
) (uint64, error) {
	err := a.deliverBatch(events, number, now, send)
	var numberErr *BatchNumberError
	if errors.As(err, &numberErr) && numberErr.ExpectedNumber != number {
		number = numberErr.ExpectedNumber
		err = a.deliverBatch(events, number, now, send)
	}

	return number, err
}

// deliverBatch signs one batch, puts it in the outbox, sends it and records the outcome.
func (a *Authority) deliverBatch(
	events []statuslog.Event,
	number uint64,
	now trust.Time,
	send func([]byte) error,
) error {
	signedBatch, err := a.SignBatch(events, number, now)
	if err != nil {
		return err
	}

	if err := keydir.WriteFile(filepath.Join(a.dir, outboxBatchFile), signedBatch); err != nil {
		return err
	}

	return a.archiveIfAccepted(number, signedBatch, send(signedBatch))
}

// resendOutboxBatch sends the batch in the outbox and returns its number, or 0 if the outbox is
// empty. It signs the events again if another batch has used the number or the key has been closed.
// Events are dropped only if the cluster rejects their content.
func (a *Authority) resendOutboxBatch(now trust.Time, send func([]byte) error) (number uint64, err error) {
	path := filepath.Join(a.dir, outboxBatchFile)
	if !keydir.Exists(path) {
		return 0, nil
	}

	signedBatch, batch, err := readBatch(path)
	if err != nil {
		return 0, err
	}

	number = batch.Number
	err = a.archiveIfAccepted(number, signedBatch, send(signedBatch))
	_, hasFreeText := statement.WithoutFreeText(batch.Events) // if an earlier release has signed it
	var numberErr *BatchNumberError
	switch {
	case errors.As(err, &numberErr):
		number = numberErr.ExpectedNumber
		err = a.deliverBatch(batch.Events, number, now, send)
	case isKeyRefused(err) && batch.KeyID != a.StatusKey.ID(), isMalformed(err) && hasFreeText:
		number, err = a.deliverOrRenumber(batch.Events, number, now, send)
	}

	if err == nil {
		return number, nil
	}

	if _, refused := trust.AsRefusal(err); refused && !isSenderRefused(err) {
		err = a.saveRejectedBatch(number, err)
	}

	return number, fmt.Errorf("resending batch %d, which has no receipt: %w", number, err)
}

// archiveIfAccepted archives an accepted batch. After any other outcome the batch stays in the
// outbox.
func (a *Authority) archiveIfAccepted(number uint64, signedBatch []byte, sendErr error) error {
	if sendErr != nil {
		return sendErr
	}

	if err := a.archiveBatch(number, signedBatch); err != nil {
		return err
	}

	if err := keydir.WriteJSON(filepath.Join(a.dir, batchNumberFile), batchNumberState{Last: number}); err != nil {
		return err
	}

	return keydir.RemoveFile(filepath.Join(a.dir, outboxBatchFile))
}

// saveRejectedBatch moves a rejected batch from the outbox to its own file, because the cause may
// have been a wrong clock.
func (a *Authority) saveRejectedBatch(number uint64, sendErr error) error {
	signedBatch, err := keydir.ReadFile(filepath.Join(a.dir, outboxBatchFile))
	if err != nil {
		return errors.Join(sendErr, err)
	}

	savedPath := filepath.Join(a.dir, "outbox", fmt.Sprintf("refused-%06d.cose", number))
	if err := keydir.WriteFile(savedPath, signedBatch); err != nil {
		return errors.Join(sendErr, err)
	}

	return a.dropOutboxBatch(fmt.Errorf("%w (the batch is saved in %s; submit its changes again)", sendErr, savedPath))
}

// dropOutboxBatch empties the outbox after a rejection.
func (a *Authority) dropOutboxBatch(sendErr error) error {
	if err := keydir.RemoveFile(filepath.Join(a.dir, outboxBatchFile)); err != nil {
		return errors.Join(sendErr, err)
	}

	return sendErr
}

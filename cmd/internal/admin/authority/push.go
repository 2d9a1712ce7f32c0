package authority

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	numberFile = "number.json"
	outboxFile = "outbox/batch.cose"
)

// Pushed is the result of Push.
type Pushed struct {
	Number   uint64   // of the batch
	Resent   uint64   // an earlier batch with an unknown outcome that was resent first, or 0
	Restored []uint64 // batches that the cluster had lost and has received again; set even on error
}

type numberState struct {
	Last uint64 `json:"last"`
}

// Push signs events as the next batch and passes it to send. send returns:
//   - nil, if the cluster returned a receipt;
//   - an *ExpectedError, after which Push retries once with that number;
//   - a *trust.Refusal, if the cluster rejected the batch;
//   - any other error, if the outcome is unknown.
//
// If the outcome is unknown, the batch stays in the outbox and the next Push resends it first. The
// cluster returns the same receipt for the same bytes. The batch also stays if that Push uses a
// wrong token or address. If the cluster has lost accepted batches, Push resends them before
// anything else.
//
// The key directory stores the batch number, so only one copy of it may be in use. Calls from
// several processes are serialized.
func (a *Authority) Push(
	events []statuslog.Event,
	now trust.Time,
	send func(signed []byte) error,
) (done Pushed, err error) {
	unlock, err := a.lock()
	if err != nil {
		return done, err
	}
	defer unlock()

	send = a.restoring(now, send, &done.Restored)
	if done.Resent, err = a.resend(now, send); err != nil {
		return done, err
	}

	last, err := a.Last()
	if err != nil {
		return done, err
	}

	if done.Number, err = a.follow(events, last+1, now, send); rejected(err) {
		err = a.drop(err)
	}

	return done, err
}

// PushAs is Push for a caller that has decided on the log, and will decide again after any failure.
// The batch gets exactly this number and never enters the outbox. Batches from the outbox and
// batches that the cluster has lost go first, and may use up the number.
//
// Number is set once the batch was passed to send.
func (a *Authority) PushAs(
	number uint64,
	events []statuslog.Event,
	now trust.Time,
	send func(signed []byte) error,
) (done Pushed, err error) {
	unlock, err := a.lock()
	if err != nil {
		return done, err
	}
	defer unlock()

	restoring := a.restoring(now, send, &done.Restored)
	if done.Resent, err = a.resend(now, restoring); err != nil {
		return done, err
	}

	last, err := a.Last()
	if err == nil && last >= number { // the caller is behind, or the cluster is
		_, err = a.hasReceipt(last, restoring)
	}

	if err != nil {
		return done, err
	}

	signed, err := a.Batch(events, number, now)
	if err != nil {
		return done, err
	}

	done.Number = number
	return done, a.record(number, signed, send(signed))
}

// Resend sends the batch in the outbox, and the accepted batches that the cluster has lost. It
// signs no new changes. See Push for send.
func (a *Authority) Resend(now trust.Time, send func(signed []byte) error) error {
	unlock, err := a.lock()
	if err != nil {
		return err
	}
	defer unlock()

	send = a.restoring(now, send, new([]uint64))
	if _, err := a.resend(now, send); err != nil {
		return err
	}

	last, err := a.Last()
	if err != nil || last == 0 {
		return err
	}

	return a.sendLost(last, now, send)
}

// lock excludes other goroutines and other processes.
func (a *Authority) lock() (unlock func(), err error) {
	a.pushing.Lock()
	release, err := keydir.Lock(a.dir)
	if err != nil {
		a.pushing.Unlock()
		return nil, err
	}

	return func() {
		release()
		a.pushing.Unlock()
	}, nil
}

func readBatch(path string) (signed []byte, batch *statuslog.SignedBatch, err error) {
	if signed, err = keydir.Read(path); err != nil {
		return nil, nil, err
	}

	if batch, err = statuslog.ReadBatch(signed); err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", path, err)
	}

	return signed, batch, nil
}

func batchFile(dir string, number uint64) string {
	return filepath.Join(dir, "batches", fmt.Sprintf("%06d.cose", number))
}

// Last returns the number of the last accepted batch, or 0.
func (a *Authority) Last() (uint64, error) {
	path := filepath.Join(a.dir, numberFile)
	if !keydir.Exists(path) {
		return 0, nil
	}

	var state numberState
	err := keydir.ReadJSON(path, &state)
	return state.Last, err
}

// Unsent reports whether the outbox has a change without a receipt.
func (a *Authority) Unsent() bool {
	return keydir.Exists(filepath.Join(a.dir, outboxFile)) || keydir.Exists(filepath.Join(a.dir, eventsFile))
}

// Batch signs events as the batch with the given number. It stores nothing; use Push to send batches.
func (a *Authority) Batch(events []statuslog.Event, number uint64, now trust.Time) ([]byte, error) {
	key, err := a.status()
	if err != nil {
		return nil, err
	}

	batch := statuslog.Batch{Province: a.Province, Authority: a.Authority, Number: number, Time: now, Events: events}
	return batch.Sign(key)
}

// follow delivers events under number or, failing that, under the number that the cluster expects.
// It returns the number used.
func (a *Authority) follow(
	events []statuslog.Event,
	number uint64,
	now trust.Time,
	send func([]byte) error,
) (uint64, error) {
	err := a.deliver(events, number, now, send)
	var expected *ExpectedError
	if errors.As(err, &expected) && expected.Number != number {
		number = expected.Number
		err = a.deliver(events, number, now, send)
	}

	return number, err
}

// deliver signs one batch, puts it in the outbox, sends it and records the outcome.
func (a *Authority) deliver(events []statuslog.Event, number uint64, now trust.Time, send func([]byte) error) error {
	signed, err := a.Batch(events, number, now)
	if err != nil {
		return err
	}

	if err := keydir.Write(filepath.Join(a.dir, outboxFile), signed); err != nil {
		return err
	}

	return a.record(number, signed, send(signed))
}

// resend sends the batch in the outbox and returns its number, or 0 if the outbox is empty. It
// signs the events again if another batch has used the number or the key has been closed. Events
// are dropped only if the cluster rejects their content.
func (a *Authority) resend(now trust.Time, send func([]byte) error) (number uint64, err error) {
	path := filepath.Join(a.dir, outboxFile)
	if !keydir.Exists(path) {
		return 0, nil
	}

	signed, batch, err := readBatch(path)
	if err != nil {
		return 0, err
	}

	number = batch.Number
	err = a.record(number, signed, send(signed))
	var expected *ExpectedError
	switch {
	case errors.As(err, &expected):
		number = expected.Number
		err = a.deliver(batch.Events, number, now, send)
	case keyRefused(err) && batch.KeyID != a.StatusKey.ID():
		number, err = a.follow(batch.Events, number, now, send)
	}

	if err == nil {
		return number, nil
	}

	if _, refused := trust.AsRefusal(err); refused && !isSenderError(err) {
		err = a.saveRejected(number, err)
	}

	return number, fmt.Errorf("resending batch %d, which has no receipt: %w", number, err)
}

// record archives an accepted batch. After any other outcome the batch stays in the outbox.
func (a *Authority) record(number uint64, signed []byte, outcome error) error {
	if outcome != nil {
		return outcome
	}

	if err := a.archive(number, signed); err != nil {
		return err
	}

	if err := keydir.WriteJSON(filepath.Join(a.dir, numberFile), numberState{Last: number}); err != nil {
		return err
	}

	return keydir.Remove(filepath.Join(a.dir, outboxFile))
}

// saveRejected moves a rejected batch from the outbox to its own file, because the cause may have
// been a wrong clock.
func (a *Authority) saveRejected(number uint64, outcome error) error {
	signed, err := keydir.Read(filepath.Join(a.dir, outboxFile))
	if err != nil {
		return errors.Join(outcome, err)
	}

	kept := filepath.Join(a.dir, "outbox", fmt.Sprintf("refused-%06d.cose", number))
	if err := keydir.Write(kept, signed); err != nil {
		return errors.Join(outcome, err)
	}

	return a.drop(fmt.Errorf("%w (the batch is saved in %s; submit its changes again)", outcome, kept))
}

// drop empties the outbox after a rejection.
func (a *Authority) drop(outcome error) error {
	if err := keydir.Remove(filepath.Join(a.dir, outboxFile)); err != nil {
		return errors.Join(outcome, err)
	}

	return outcome
}

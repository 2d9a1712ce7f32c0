package authority

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	numberFile = "number.json"
	outboxFile = "outbox/batch.cose"
)

// A Pushed tells what became of a Push.
type Pushed struct {
	Number   uint64   // of the batch
	Resent   uint64   // number of an earlier batch whose outcome had been unknown and that was sent again first; 0: none
	Restored []uint64 // numbers of batches that the cluster had taken, had lost and was given again, also when the rest failed
}

type numberState struct {
	Last uint64 `json:"last"`
}

// Push signs events as the next batch and gives it to send, which returns nil once the cluster's receipt is there, an
// *ExpectedError for another number (which is followed once), a *trust.Refusal when the cluster does not want the
// batch at all, and any other error when it may or may not have been taken. In the last case the batch stays in the
// outbox, and the next Push sends the same bytes first: the cluster answers a repetition with the same receipt. They stay
// there, too, when that Push has a wrong token or address.
//
// A cluster that lost batches which it had taken is given them again before anything else; an error says which of them
// the folder lacks.
//
// The number is kept in the folder, so only one copy of a folder may be in use. Calls in several processes take turns.
func (a *Authority) Push(events []statuslog.Event, now trust.Time, send func(signed []byte) error) (done Pushed, err error) {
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
	if done.Number, err = a.follow(events, last+1, now, send); definite(err) {
		err = a.drop(err)
	}
	return done, err
}

// Repeat sends what lies in the outbox, if anything does, and then the first batch above a number that the cluster took and
// that says exactly these events, by the rules of Push. Number is 0 where there is none.
func (a *Authority) Repeat(above uint64, events []statuslog.Event, now trust.Time, send func(signed []byte) error) (done Pushed, err error) {
	unlock, err := a.lock()
	if err != nil {
		return done, err
	}
	defer unlock()
	send = a.restoring(now, send, &done.Restored)
	if done.Resent, err = a.resend(now, send); err != nil {
		return done, err
	}
	number, signed, err := a.taken(above, events)
	if err != nil || signed == nil {
		return done, err
	}
	done.Number = number
	err = send(signed)
	return done, err
}

// lock keeps other calls, and other processes, from sending batches of the folder.
func (a *Authority) lock() (unlock func(), err error) {
	a.pushing.Lock()
	release, err := keydir.Lock(a.dir)
	if err != nil {
		a.pushing.Unlock()
		return nil, err
	}
	return func() { release(); a.pushing.Unlock() }, nil
}

// taken returns the first batch above a number that the cluster took and that says exactly these events; nil where there
// is none.
func (a *Authority) taken(above uint64, events []statuslog.Event) (number uint64, signed []byte, err error) {
	last, err := a.Last()
	if err != nil {
		return 0, nil, err
	}
	for number := above + 1; number <= last; number++ {
		if !keydir.Exists(batchFile(a.dir, number)) {
			continue // the cluster expected another number
		}
		signed, batch, err := readBatch(batchFile(a.dir, number))
		if err != nil {
			return 0, nil, err
		}
		if reflect.DeepEqual(batch.Events, events) {
			return number, signed, nil
		}
	}
	return 0, nil, nil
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

// Last returns the number of the last batch that the cluster took; 0: none.
func (a *Authority) Last() (uint64, error) {
	path := filepath.Join(a.dir, numberFile)
	if !keydir.Exists(path) {
		return 0, nil
	}
	var state numberState
	err := keydir.ReadJSON(path, &state)
	return state.Last, err
}

// Batch returns events signed as the batch of this number. It stores nothing; Push is how batches are sent.
func (a *Authority) Batch(events []statuslog.Event, number uint64, now trust.Time) ([]byte, error) {
	key, err := a.status()
	if err != nil {
		return nil, err
	}
	batch := statuslog.Batch{Province: a.Province, Authority: a.Authority, Number: number, Time: now, Events: events}
	return batch.Sign(key)
}

// follow delivers events under a number, or under the one that the cluster expects instead, which it returns.
func (a *Authority) follow(events []statuslog.Event, number uint64, now trust.Time, send func([]byte) error) (uint64, error) {
	err := a.deliver(events, number, now, send)
	var expected *ExpectedError
	if errors.As(err, &expected) && expected.Number != number {
		number = expected.Number
		err = a.deliver(events, number, now, send)
	}
	return number, err
}

// deliver signs, stores, sends and settles one batch.
func (a *Authority) deliver(events []statuslog.Event, number uint64, now trust.Time, send func([]byte) error) error {
	signed, err := a.Batch(events, number, now)
	if err != nil {
		return err
	}
	if err := keydir.Write(filepath.Join(a.dir, outboxFile), signed); err != nil {
		return err
	}
	return a.settle(number, signed, send(signed))
}

// resend sends what lies in the outbox and returns its number, 0 when there is nothing. When its number has meanwhile
// gone to another batch, the same events go out under the number expected, and under the present key when the one that
// signed them has ended: no statement is dropped unless the cluster refuses what it says.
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
	err = a.settle(number, signed, send(signed))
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
	if _, refused := trust.AsRefusal(err); refused && !ofSender(err) {
		err = a.setAside(number, err)
	}
	return number, fmt.Errorf("sending batch %d again, whose receipt never came: %w", number, err)
}

// settle notes that the cluster took a batch. After any other outcome the batch stays in the outbox.
func (a *Authority) settle(number uint64, signed []byte, outcome error) error {
	if outcome != nil {
		return outcome
	}
	if err := a.keep(number, signed); err != nil {
		return err
	}
	if err := keydir.WriteJSON(filepath.Join(a.dir, numberFile), numberState{Last: number}); err != nil {
		return err
	}
	return keydir.Remove(filepath.Join(a.dir, outboxFile))
}

// setAside empties the outbox after a refusal of what it holds, which stays in a file of its own: a clock may have been wrong.
func (a *Authority) setAside(number uint64, outcome error) error {
	signed, err := keydir.Read(filepath.Join(a.dir, outboxFile))
	if err != nil {
		return errors.Join(outcome, err)
	}
	kept := filepath.Join(a.dir, "outbox", fmt.Sprintf("refused-%06d.cose", number))
	if err := keydir.Write(kept, signed); err != nil {
		return errors.Join(outcome, err)
	}
	return a.drop(fmt.Errorf("%w (what it says is kept in %s and has to be stated again)", outcome, kept))
}

// drop empties the outbox after an outcome by which the cluster did not take what lies there.
func (a *Authority) drop(outcome error) error {
	if err := keydir.Remove(filepath.Join(a.dir, outboxFile)); err != nil {
		return errors.Join(outcome, err)
	}
	return outcome
}

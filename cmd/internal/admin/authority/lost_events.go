package authority

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
)

// keptDir has one file for each request that the cluster has signed. The names sort in the order in
// which it first accepted them.
const keptDir = "events"

// A keptRequest is a request that the cluster has signed, and the batch that has it.
type keptRequest struct {
	Events []storedEvent `json:"events"` // each with its effective time
	Batch  trust.Digest  `json:"batch"`
	First  uint32        `json:"first"`
}

// KeepEvents stores events that the cluster has signed, for ResendEvents. They must name subjects,
// because the key directory never stores identifiers. Repeating it with the same receipt has no effect.
func (a *Authority) KeepEvents(events []api.Event, r api.Receipt) error {
	if err := os.MkdirAll(filepath.Join(a.dir, keptDir), 0o700); err != nil {
		return err
	}

	name := fmt.Sprintf("%010d-%06d-%04d-%x.json", int64(r.Recorded), r.Number, r.First, r.Digest[:4])
	return keepRequest(filepath.Join(a.dir, keptDir, name), events, r)
}

func keepRequest(path string, events []api.Event, r api.Receipt) error {
	events = slices.Clone(events)
	for i := range events { // with a later time, a resent reinstatement would lift a newer suspension
		events[i].Effective = cmp.Or(events[i].Effective, &r.Recorded)
	}

	return keydir.WriteJSON(path, keptRequest{Events: toStoredEvents(events), Batch: r.Digest, First: r.First})
}

// Logged has an authority's batches in the status log, by the SM3 of the signed batch.
type Logged map[trust.Digest]bool

// An EventLog is the status log of a cluster that signs for the authority.
type EventLog interface {
	// Read must include all that the cluster acknowledged before the call.
	Read() (Logged, error)
	// Send appends events once for each key. Its error is as for PushEvents.
	Send(key string, in api.Events) (api.Receipt, error)
}

// ResendEvents sends the kept requests that the log has lost, in their order and with their
// effective times, and then the request in the outbox. It returns the number of events that were
// accepted, even with an error. It may be repeated after any failure.
//
// A request that is unreadable, is rejected or has a correction needs a person. The error names its
// file, and the others are still sent.
func (a *Authority) ResendEvents(log EventLog) (sent int, left error) {
	unlock, err := a.lock()
	if err != nil {
		return 0, err
	}
	defer unlock()

	// before the log, so that a newer request does not look lost
	files, err := os.ReadDir(filepath.Join(a.dir, keptDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}

	logged, err := log.Read()
	if err != nil {
		return 0, err
	}

	for _, file := range slices.DeleteFunc(files, func(f fs.DirEntry) bool {
		return filepath.Ext(f.Name()) != ".json"
	}) {
		path := filepath.Join(a.dir, keptDir, file.Name())
		n, err := a.resendKept(path, logged, log)
		sent += n
		if rejected(err) && !isSenderError(err) {
			left = errors.Join(
				left,
				fmt.Errorf("%s was not resent; submit its changes again, and delete it: %w", path, err),
			)
		} else if err != nil {
			return sent, errors.Join(left, err)
		}
	}

	_, err = a.resendRequest(func(key string, in api.Events) error {
		r, err := log.Send(key, in)
		if err != nil {
			return err
		}

		sent += len(in.Events)
		return a.KeepEvents(in.Events, r)
	})

	return sent, errors.Join(left, err)
}

// resendKept sends the request at path if the log has lost it. Numbers cannot tell, because the
// cluster assigns the lost ones again.
func (a *Authority) resendKept(path string, logged Logged, log EventLog) (sent int, _ error) {
	var kept keptRequest
	switch err := keydir.ReadJSON(path, &kept); {
	case err != nil:
		return 0, trust.Refuse(trust.Malformed, "%v", err)
	case logged[kept.Batch]:
		return 0, nil
	case slices.ContainsFunc(kept.Events, func(e storedEvent) bool { return e.Corrects != nil }):
		return 0, trust.Refuse(trust.Contradiction, "it corrects a position of the log that another event may have now")
	}

	events := toAPIEvents(kept.Events)
	r, err := log.Send(fmt.Sprintf("resend-%x-%d", kept.Batch[:16], kept.First), api.Events{
		Authority: a.Authority,
		Events:    events,
	})
	if err != nil {
		return 0, err
	}

	return len(events), keepRequest(path, events, r)
}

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

// requestArchiveDir contains one file for each request that the cluster has signed. The file names
// sort in the order in which the cluster first accepted the requests.
const requestArchiveDir = "events"

// An archivedRequest is a request that the cluster has signed, together with a reference to the
// batch that contains its events.
type archivedRequest struct {
	Events []storedEvent `json:"events"` // each with its effective time
	Batch  trust.Digest  `json:"batch"`
	First  uint32        `json:"first"`
}

// ArchiveEvents stores events that the cluster has signed, for use by ResendEvents. The events must
// name subjects, because the key directory never stores identifiers. A second call with the same
// receipt has no effect.
func (a *Authority) ArchiveEvents(events []api.Event, receipt api.Receipt) error {
	if err := os.MkdirAll(filepath.Join(a.dir, requestArchiveDir), 0o700); err != nil {
		return err
	}

	name := fmt.Sprintf("%010d-%06d-%04d-%x.json",
		int64(receipt.Recorded), receipt.Number, receipt.First, receipt.Digest[:4])
	return archiveRequest(filepath.Join(a.dir, requestArchiveDir, name), events, receipt)
}

func archiveRequest(path string, events []api.Event, receipt api.Receipt) error {
	events = slices.Clone(events)
	for i := range events { // with a later time, a resent reinstatement would lift a newer suspension
		events[i].Effective = cmp.Or(events[i].Effective, &receipt.Recorded)
	}

	return keydir.WriteJSON(
		path,
		archivedRequest{Events: toStoredEvents(events), Batch: receipt.Digest, First: receipt.First},
	)
}

// LoggedBatches is the set of an authority's batches in the status log, keyed by the SM3 digest of
// the signed batch.
type LoggedBatches map[trust.Digest]bool

// An EventLog is the status log of a cluster that signs for the authority.
type EventLog interface {
	// ReadBatchDigests must include every batch that the cluster acknowledged before the call.
	ReadBatchDigests() (LoggedBatches, error)
	// Send appends events once per idempotency key. Its errors mean the same as those of the send
	// function of PushEvents.
	Send(idempotencyKey string, body api.Events) (api.Receipt, error)
}

// ResendEvents sends the archived requests that the log has lost, in their original order and with
// their original effective times, and then the request in the outbox. It returns the number of
// events that were accepted, even on error. It is safe to retry after any failure.
//
// A request that is unreadable, is rejected or contains a correction must be handled manually. The
// error names the file of that request, and the other requests are still sent.
func (a *Authority) ResendEvents(log EventLog) (sentCount int, skippedErr error) {
	unlock, err := a.lock()
	if err != nil {
		return 0, err
	}
	defer unlock()

	// List the files before reading the log, so that a newer request does not appear to be lost.
	files, err := os.ReadDir(filepath.Join(a.dir, requestArchiveDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}

	loggedBatches, err := log.ReadBatchDigests()
	if err != nil {
		return 0, err
	}

	for _, file := range slices.DeleteFunc(files, func(f fs.DirEntry) bool {
		return filepath.Ext(f.Name()) != ".json"
	}) {
		path := filepath.Join(a.dir, requestArchiveDir, file.Name())
		eventCount, err := a.resendRequestIfLost(path, loggedBatches, log)
		sentCount += eventCount
		if isRejected(err) && !isSenderRefused(err) {
			skippedErr = errors.Join(
				skippedErr,
				fmt.Errorf("%s was not resent; submit its changes again, then delete the file: %w", path, err),
			)
		} else if err != nil {
			return sentCount, errors.Join(skippedErr, err)
		}
	}

	_, err = a.resendOutboxRequest(func(idempotencyKey string, body api.Events) error {
		receipt, err := log.Send(idempotencyKey, body)
		if err != nil {
			return err
		}

		sentCount += len(body.Events)
		return a.ArchiveEvents(body.Events, receipt)
	})

	return sentCount, errors.Join(skippedErr, err)
}

// resendRequestIfLost sends the request at path if the log has lost it. Batch numbers do not reveal
// the loss, because the cluster reuses the numbers of lost batches.
func (a *Authority) resendRequestIfLost(
	path string,
	loggedBatches LoggedBatches,
	log EventLog,
) (sentCount int, _ error) {
	var request archivedRequest
	switch err := keydir.ReadJSON(path, &request); {
	case err != nil:
		return 0, trust.Refuse(trust.Malformed, "%v", err)
	case loggedBatches[request.Batch]:
		return 0, nil
	case slices.ContainsFunc(request.Events, func(e storedEvent) bool { return e.Corrects != nil }):
		return 0, trust.Refuse(trust.Contradiction,
			"the request corrects a log position that may now belong to a different event")
	}

	events := toAPIEvents(request.Events)
	receipt, err := log.Send(fmt.Sprintf("resend-%x-%d", request.Batch[:16], request.First), api.Events{
		Authority: a.Authority,
		Events:    events,
	})
	if err != nil {
		return 0, err
	}

	return len(events), archiveRequest(path, events, receipt)
}

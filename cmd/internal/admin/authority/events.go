package authority

import (
	"errors"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
)

const outboxEventsFile = "outbox/events.json"

// An outboxRequest asks the cluster to sign events, and has no receipt yet.
type outboxRequest struct {
	Key  string     `json:"key"` // idempotency key
	Body storedBody `json:"events"`
}

// storedBody is the stored form of api.Events.
type storedBody struct {
	Authority string        `json:"authority"`
	Events    []storedEvent `json:"events"`
}

func (b storedBody) toAPI() api.Events {
	return api.Events{Authority: b.Authority, Events: toAPIEvents(b.Events)}
}

// PushEvents asks the cluster to sign events for an authority that cannot sign. It calls send with
// an idempotency key. send returns nil for a receipt, a *trust.Refusal for a rejection, and any
// other error if the outcome is unknown.
//
// If the outcome is unknown, the request stays in the outbox. The next call sends that request
// first and sets resent; the cluster counts the request only once. If the next call has the same
// events, it sends nothing else. It may omit the implied events at the end, because the log now
// contains them.
func (a *Authority) PushEvents(
	events []api.Event,
	send func(idempotencyKey string, body api.Events) error,
) (resent bool, err error) {
	unlock, err := a.lock()
	if err != nil {
		return false, err
	}
	defer unlock()

	path := filepath.Join(a.dir, outboxEventsFile)
	request := outboxRequest{
		Key:  client.NewIdempotencyKey(),
		Body: storedBody{Authority: a.Authority, Events: toStoredEvents(events)},
	}
	resentBody, err := a.resendOutboxRequest(send)
	resent = resentBody != nil
	if err != nil ||
		(resent && reflect.DeepEqual(resentBody.Events[:min(len(events), len(resentBody.Events))], events)) {
		return resent, err
	}

	if err := keydir.WriteJSON(path, request); err != nil {
		return resent, err
	}

	return resent, finishOutboxRequest(path, send(request.Key, request.Body.toAPI()))
}

// resendOutboxRequest sends the request in the outbox and returns it, or nil if there is none.
func (a *Authority) resendOutboxRequest(send func(idempotencyKey string, body api.Events) error) (*api.Events, error) {
	path := filepath.Join(a.dir, outboxEventsFile)
	if !keydir.Exists(path) {
		return nil, nil
	}

	var request outboxRequest
	if err := keydir.ReadJSON(path, &request); err != nil {
		return nil, err
	}

	body := request.Body.toAPI()
	sendErr := send(request.Key, body)
	if isSenderRefused(sendErr) { // the first attempt may have succeeded
		return &body, sendErr
	}

	return &body, finishOutboxRequest(path, sendErr)
}

// finishOutboxRequest removes the request from the outbox unless its outcome is unknown.
func finishOutboxRequest(path string, sendErr error) error {
	if _, refused := trust.AsRefusal(sendErr); sendErr != nil && !refused {
		return sendErr
	}

	if err := keydir.RemoveFile(path); err != nil {
		return errors.Join(sendErr, err)
	}

	return sendErr
}

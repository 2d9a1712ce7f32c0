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

const eventsFile = "outbox/events.json"

// unsignedRequest is a request to sign events that has no receipt yet.
type unsignedRequest struct {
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
// If the outcome is unknown, the request stays in the outbox. The next call sends it first and
// reports resent; the cluster counts it once. If that call has the same events, it sends nothing
// else. The implied events at their end may be missing, because the log has them now.
func (a *Authority) PushEvents(
	events []api.Event,
	send func(key string, in api.Events) error,
) (resent bool, err error) {
	unlock, err := a.lock()
	if err != nil {
		return false, err
	}
	defer unlock()

	path := filepath.Join(a.dir, eventsFile)
	now := unsignedRequest{
		Key:  client.NewIdempotencyKey(),
		Body: storedBody{Authority: a.Authority, Events: toStoredEvents(events)},
	}
	before, err := a.resendRequest(send)
	resent = before != nil
	if err != nil || (resent && reflect.DeepEqual(before.Events[:min(len(events), len(before.Events))], events)) {
		return resent, err
	}

	if err := keydir.WriteJSON(path, now); err != nil {
		return resent, err
	}

	return resent, finishRequest(path, send(now.Key, now.Body.toAPI()))
}

// resendRequest sends the request in the outbox and returns it, or nil if there is none.
func (a *Authority) resendRequest(send func(key string, in api.Events) error) (*api.Events, error) {
	path := filepath.Join(a.dir, eventsFile)
	if !keydir.Exists(path) {
		return nil, nil
	}

	var before unsignedRequest
	if err := keydir.ReadJSON(path, &before); err != nil {
		return nil, err
	}

	body := before.Body.toAPI()
	outcome := send(before.Key, body)
	if isSenderError(outcome) { // the first attempt may have succeeded
		return &body, outcome
	}

	return &body, finishRequest(path, outcome)
}

// finishRequest removes the request from the outbox unless its outcome is unknown.
func finishRequest(path string, outcome error) error {
	if _, refused := trust.AsRefusal(outcome); outcome != nil && !refused {
		return outcome
	}

	if err := keydir.Remove(path); err != nil {
		return errors.Join(outcome, err)
	}

	return outcome
}

package authority

import (
	"errors"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
)

const askedFile = "outbox/events.json"

// asked is what the cluster was asked to sign and whose receipt has not come.
type asked struct {
	Key    string         `json:"key"` // idempotency key
	Events httpapi.Events `json:"events"`
}

// Ask has the cluster sign events, for an authority that cannot: it gives them to send with an idempotency key. send
// returns nil once the receipt is there, a *trust.Refusal when the cluster does not want them at all, and any other
// error when they may or may not have been taken. In the last case they stay in the outbox with their key, and the next
// Ask sends them first: the cluster counts them once. resent reports that it did; when they are the very events that are
// asked for now, nothing else is sent.
func (a *Authority) PushEvents(events []httpapi.Event, send func(key string, in httpapi.Events) error) (resent bool, err error) {
	unlock, err := a.lock()
	if err != nil {
		return false, err
	}
	defer unlock()

	path := filepath.Join(a.dir, askedFile)
	now := asked{Key: client.NewKey(), Events: httpapi.Events{Authority: a.Authority, Events: events}}
	if keydir.Exists(path) {
		var before asked
		if err := keydir.ReadJSON(path, &before); err != nil {
			return false, err
		}
		outcome := send(before.Key, before.Events)
		if ofSender(outcome) { // they may have been taken the first time
			return true, outcome
		}
		err := settleAsked(path, outcome)
		if err != nil || reflect.DeepEqual(before.Events, now.Events) {
			return true, err
		}
		resent = true
	}
	if err := keydir.WriteJSON(path, now); err != nil {
		return resent, err
	}
	return resent, settleAsked(path, send(now.Key, now.Events))
}

// settleAsked keeps what was asked in the outbox exactly when its outcome is unknown.
func settleAsked(path string, outcome error) error {
	if _, refused := trust.AsRefusal(outcome); outcome != nil && !refused {
		return outcome
	}
	if err := keydir.Remove(path); err != nil {
		return errors.Join(outcome, err)
	}
	return outcome
}

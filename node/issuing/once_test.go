package issuing_test

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// TestIdempotencyKey checks that a repeat under one key counts once, that other events under it are
// rejected, and that a rejected request does not consume its key.
func TestIdempotencyKey(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t).World
	server := w.NewServer(t)
	requestWithKeys := func(keys []string, body string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        body,
			Header:      http.Header{api.IdempotencyKeyHeader: keys},
		}
	}

	encodeEvents := func(events ...api.Event) string {
		return string(apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{
			Authority: w.OperatedIssuer.Code,
			Events:    events,
		})))
	}

	_, one := apitest.Issue(t, w.OperatedIssuer)
	_, two := apitest.Issue(t, w.OperatedIssuer)
	suspension := func(handle any) api.Event {
		return api.Event{Handle: fmt.Sprintf("%x", handle), Status: "suspended"}
	}
	key := []string{"key/1~!" + strings.Repeat("k", 57)} // the maximum length
	in := encodeEvents(suspension(one), suspension(two))
	var first, again api.Receipt
	apitest.ReadJSON(t, server.Send(requestWithKeys(key, in)), &first)
	if first.First != 0 {
		t.Errorf("receipt: First = %v, want 0", first.First)
	}

	if first.Count != 2 {
		t.Errorf("receipt: Count = %v, want 2", first.Count)
	}

	if first.Index == 0 {
		t.Error("receipt: Index = 0, want more")
	}

	before := w.RegistryState()
	apitest.ReadJSON(t, server.Send(requestWithKeys(key, in)), &again)
	if again.Index < first.Index {
		t.Errorf("index of the repetition %d, want at least %d", again.Index, first.Index)
	}

	again.Index = first.Index
	if !reflect.DeepEqual(again, first) {
		t.Errorf("receipt of the repetition %+v, want %+v", again, first)
	}

	for _, c := range []struct {
		name   string
		keys   []string
		body   string
		status int
		code   string
	}{
		{"other events", key, encodeEvents(suspension(one)), 409, "key-reused"},
		{"the same in another order", key, encodeEvents(suspension(two), suspension(one)), 409, "key-reused"},
		{"an empty key", []string{""}, in, 400, "malformed"},
		{"two keys", []string{"a", "b"}, in, 400, "malformed"},
		{"65 bytes", []string{strings.Repeat("k", 65)}, in, 400, "malformed"},
		{"a blank", []string{"a " + apitest.PersonalData}, in, 400, "malformed"},
		{"not ASCII", []string{"钥"}, in, 400, "malformed"},
		{
			"refused under a new key",
			[]string{"new"},
			encodeEvents(api.Event{
				Handle:    fmt.Sprintf("%x", one),
				Status:    "valid",
				Effective: new(trust.Time(32503680000)),
			}),
			422,
			"from-future",
		},
	} {
		answer := server.Send(requestWithKeys(c.keys, c.body))
		if strings.Contains(answer.Body.String(), apitest.PersonalData) {
			t.Errorf("%s: the answer repeats the key: %s", c.name, answer.Body)
		}

		apitest.AssertProblem(t, answer.Result(), c.status, c.code)
	}

	if after := w.RegistryState(); after != before {
		t.Errorf("the registry holds %+v, want what it held: %+v", after, before)
	}

	var next api.Receipt
	apitest.ReadJSON(t, server.Send(requestWithKeys([]string{"new"}, encodeEvents(suspension(one)))), &next)
	if next.Number != first.Number+1 {
		t.Errorf("the next batch has number %d, want %d", next.Number, first.Number+1)
	}
}

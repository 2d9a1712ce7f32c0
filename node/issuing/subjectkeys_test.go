package issuing_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type heldKeys []*statuslog.SubjectKey

func (h heldKeys) SubjectKey(d trust.Digest) *statuslog.SubjectKey {
	for _, k := range h {
		if k.Digest() == d {
			return k
		}
	}
	return nil
}

// A keyed is a province whose list names subject keys.
type keyed struct {
	*apitest.World
	t   *testing.T
	one *statuslog.SubjectKey
	two *statuslog.SubjectKey
}

func newKeyed(t *testing.T) *keyed {
	t.Helper()
	p := apitest.Must[*sample.Province](t)(sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), Issuers: 2, Neighbours: []trust.Province{"440000"}}))
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	tokens := filepath.Join(t.TempDir(), "access.yaml")
	w := &apitest.World{Province: p, Own: p.Issuers[0], Operated: p.Issuers[1]}
	w.OwnToken = apitest.Must[string](t)(access.AddToken(tokens, "own", w.Own.Code))
	w.OperatedToken = apitest.Must[string](t)(access.AddToken(tokens, "operated", w.Operated.Code))
	w.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(tokens))
	key := func(b byte) *statuslog.SubjectKey {
		return apitest.Must[*statuslog.SubjectKey](t)(statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)))
	}
	return &keyed{w, t, key(0xA1), key(0xB2)}
}

// name publishes a list that names these keys, the present one first.
func (k *keyed) name(keys ...*statuslog.SubjectKey) {
	k.t.Helper()
	reading := k.Registry.Reading()
	last := reading.View.Provinces[sample.Code].List
	reading.Close()
	raw := k.TrustList(last.Number+1, last.Digest, func(l *list.List) {
		l.SubjectKeyDigest = keys[0].Digest()
		for _, earlier := range keys[1:] {
			l.EarlierSubjectKeys = append(l.EarlierSubjectKeys, earlier.Digest())
		}
	})
	if err := k.Registry.PublishList(k.t.Context(), raw); err != nil {
		k.t.Fatal(err)
	}
	if err := k.WaitHead(k.t.Context()); err != nil {
		k.t.Fatal(err)
	}
}

func (k *keyed) holding(keys ...*statuslog.SubjectKey) *apitest.Front {
	return k.FrontWith(k.t, func(c *apitest.Config) { c.SubjectKeys = heldKeys(keys) })
}

func (k *keyed) asked(id, token string) apitest.Request {
	body := apitest.Must[[]byte](k.t)(strictjson.Marshal(api.StatusRequest{Province: sample.Code, Identifier: id}))
	return apitest.Request{Method: http.MethodPost, Path: apitest.StatusPath, Kind: route.JSONType, Token: token, Body: string(body)}
}

func (k *keyed) said(id, status string) apitest.Request {
	body := apitest.Must[[]byte](k.t)(strictjson.Marshal(api.Events{Authority: k.Operated.Code, Events: []api.Event{{Identifier: id, Status: status}}}))
	return apitest.Request{Method: http.MethodPost, Path: apitest.BatchesPath, Kind: route.JSONType, Token: k.OperatedToken, Body: string(body)}
}

// TestEventsByIdentifier checks that a credential keeps its subject across a key rotation and that identifiers and keys do not leak.
func TestEventsByIdentifier(t *testing.T) {
	k := newKeyed(t)
	f := k.holding(k.one, k.two)
	apitest.WantProblem(t, f.Send(k.said(apitest.Licence, "revoked")).Result(), http.StatusConflict, "no-subject-key")
	apitest.WantProblem(t, f.Send(k.asked(apitest.Licence, k.OperatedToken)).Result(), http.StatusConflict, "no-subject-key")
	k.name(k.one)

	var receipt api.Receipt
	apitest.Read(t, f.Send(k.said(strings.ToLower(apitest.Licence), "suspended")), &receipt)
	if err := k.WaitHead(t.Context()); err != nil {
		t.Fatal(err)
	}
	var status api.CredentialStatus
	apitest.Read(t, f.Send(k.asked(apitest.Licence, k.OperatedToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusSuspended || status.Subject != k.one.Subject(apitest.Licence) {
		t.Errorf("status = %+v, want suspended under the subject of the key", status)
	}
	if apitest.Read(t, f.Send(k.asked(apitest.Licence, k.OwnToken)), &status); len(status.Statuses) != 0 {
		t.Errorf("status for another authority = %+v, want none", status)
	}
	apitest.Read(t, f.Send(k.asked(apitest.OtherLicence, k.OperatedToken)), &status)
	if len(status.Statuses) != 0 || status.Subject != k.one.Subject(apitest.OtherLicence) {
		t.Errorf("status of another credential = %+v, want none", status)
	}

	k.name(k.two, k.one)
	apitest.Read(t, f.Send(k.said(apitest.Licence, "valid")), &receipt) // must use the subject of the suspension
	apitest.Read(t, f.Send(k.said(apitest.OtherLicence, "revoked")), &receipt)
	if err := k.WaitHead(t.Context()); err != nil {
		t.Fatal(err)
	}
	reading := k.Registry.Reading()
	defer reading.Close()
	for subject, want := range map[trust.Subject]int{
		k.one.Subject(apitest.Licence): 2, k.two.Subject(apitest.Licence): 0, k.one.Subject(apitest.OtherLicence): 0, k.two.Subject(apitest.OtherLicence): 1,
	} {
		entries, err := reading.Events(sample.Code, "", statuslog.KindCredential, subject)
		if err != nil || len(entries) != want {
			t.Errorf("events of a subject = %d, %v, want %d", len(entries), err, want)
		}
	}
	status = api.CredentialStatus{}
	apitest.Read(t, f.Send(k.asked(apitest.Licence, k.OperatedToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusValid {
		t.Errorf("status after the lift = %+v, want valid", status)
	}

	for _, secret := range []string{apitest.Licence, "20230000403", hex.EncodeToString(k.one.Bytes()), hex.EncodeToString(k.two.Bytes())} {
		if strings.Contains(strings.ToUpper(f.Log.String()), strings.ToUpper(secret)) {
			t.Errorf("the log holds %q: %s", secret, f.Log)
		}
	}
}

// A revocation by either name reaches the other, although the subject key changed after the code was issued.
func TestHandleAndIdentifierShareAStatus(t *testing.T) {
	k := newKeyed(t)
	f := k.holding(k.one, k.two)
	k.name(k.one)
	lookUp := func(in api.StatusRequest) (status api.CredentialStatus) {
		in.Province = sample.Code
		body := apitest.Must[[]byte](t)(strictjson.Marshal(in))
		apitest.Read(t, f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.StatusPath, Kind: route.JSONType, Token: k.OperatedToken, Body: string(body)}), &status)
		return status
	}
	var ids, handles [2]string
	for i := range ids {
		ids[i] = apitest.Must[identifier.Licence](t)(identifier.NewLicence(sample.CredentialType, k.Operated.Code, fmt.Sprint(i), 1)).Text()
		handles[i] = lookUp(api.StatusRequest{Identifier: ids[i]}).Handle
	}
	k.name(k.two, k.one)
	if got := lookUp(api.StatusRequest{Identifier: ids[0]}).Handle; got != handles[0] || got == "" {
		t.Fatalf("handle after the rotation = %q, want %q", got, handles[0])
	}
	if got := lookUp(api.StatusRequest{Identifier: apitest.Licence}).Handle; got != "" {
		t.Errorf("handle of a type without codes = %q, want none", got)
	}
	body := apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{Authority: k.Operated.Code, Events: []api.Event{
		{Identifier: strings.TrimPrefix(ids[0], identifier.Root+"."), Status: "revoked"}, {Handle: handles[1], Status: "revoked"},
	}}))
	apitest.Read(t, f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.BatchesPath, Kind: route.JSONType, Token: k.OperatedToken, Body: string(body)}), new(api.Receipt))
	for _, other := range []api.StatusRequest{{Handle: handles[0]}, {Identifier: ids[1]}} {
		if got := lookUp(other).Statuses; len(got) != 1 || got[0].Status != statuslog.StatusRevoked {
			t.Errorf("statuses of %+v = %+v, want revoked", other, got)
		}
	}
	apitest.WantProblem(t, f.Send(k.said("JY23101010000002", "revoked")).Result(), http.StatusBadRequest, "malformed")
	apitest.WantProblem(t, f.Send(k.asked("JY23101010000002", k.OperatedToken)).Result(), http.StatusBadRequest, "malformed")
}

// TestStatusByIdentifierIsRefused checks that a lookup by identifier needs a token and all subject keys.
func TestStatusByIdentifierIsRefused(t *testing.T) {
	k := newKeyed(t)
	k.name(k.two, k.one)
	f := k.holding(k.two)
	body := func(text string) apitest.Request {
		return apitest.Request{Method: http.MethodPost, Path: apitest.StatusPath, Kind: route.JSONType, Token: k.OwnToken, Body: text}
	}
	const handle = "00112233445566778899aabbccddeeff"
	for _, test := range []struct {
		name   string
		in     apitest.Request
		status int
		code   string
	}{
		{"no token", k.asked(apitest.Licence, ""), http.StatusUnauthorized, "unauthorized"},
		{"unknown token", k.asked(apitest.Licence, "ht_x"), http.StatusUnauthorized, "unauthorized"},
		{"earlier key not held", k.asked(apitest.Licence, k.OwnToken), http.StatusServiceUnavailable, "subject-key-missing"},
		{"events, earlier key not held", k.said(apitest.Licence, "revoked"), http.StatusServiceUnavailable, "subject-key-missing"},
		{"no identifier", k.asked("", k.OwnToken), http.StatusBadRequest, "malformed"},
		{"blank in the identifier", k.asked("a b", k.OwnToken), http.StatusBadRequest, "malformed"},
		{"too long an identifier", k.asked(strings.Repeat("1", 257), k.OwnToken), http.StatusBadRequest, "malformed"},
		{"blank in an event's identifier", k.said("a b", "revoked"), http.StatusBadRequest, "malformed"},
		{"handle and identifier", body(fmt.Sprintf(`{"province":"310000","handle":"%s","identifier":"1"}`, handle)), http.StatusBadRequest, "malformed"},
		{"bad handle", body(`{"province":"310000","handle":"12"}`), http.StatusBadRequest, "malformed"},
		{"unknown field", body(`{"province":"310000","identifier":"1","x":1}`), http.StatusBadRequest, "malformed"},
		{"unknown province", body(`{"province":"990000","identifier":"1"}`), http.StatusForbidden, "unknown-province"},
		{"another province", body(fmt.Sprintf(`{"province":"440000","identifier":%q}`, apitest.Licence)), http.StatusForbidden, "forbidden"},
		{"keys without a token", apitest.Request{Path: "/v1/subject-keys"}, http.StatusUnauthorized, "unauthorized"},
		{"keys, one not held", apitest.Request{Path: "/v1/subject-keys", Token: k.OwnToken}, http.StatusServiceUnavailable, "subject-key-missing"},
	} {
		p := apitest.WantProblem(t, f.Send(test.in).Result(), test.status, test.code)
		if strings.Contains(p.Detail+p.Title, "20230000403") {
			t.Errorf("%s: the problem %+v repeats the identifier", test.name, p)
		}
	}
	var status api.CredentialStatus
	in := body(fmt.Sprintf(`{"province":"310000","handle":"%s"}`, handle))
	in.Token = ""
	apitest.Read(t, f.Send(in), &status)
	if len(status.Statuses) != 0 || !status.Subject.IsZero() {
		t.Errorf("status of a handle = %+v, want none", status)
	}
}

// TestSubjectKeysForAuthorities: the province's authorities get its keys, as the list names them.
func TestSubjectKeysForAuthorities(t *testing.T) {
	k := newKeyed(t)
	k.name(k.two, k.one)
	out := k.holding(k.one, k.two).Send(apitest.Request{Path: "/v1/subject-keys", Token: k.OwnToken})
	var answer api.SubjectKeys
	apitest.Read(t, out, &answer)
	if len(answer.Keys) != 2 || answer.Keys[0].Key != hex.EncodeToString(k.two.Bytes()) || answer.Keys[1].Digest != k.one.Digest() {
		t.Errorf("keys = %+v, want the present one and the earlier one", answer)
	}
	if got := out.Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control = %q, want no-store", got)
	}
}

package httpapi

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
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

const (
	licence      = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.U"
	otherLicence = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.002.S"
	askStatus    = "/v1/credentials/status"
)

// A keyed is a province whose list names subject keys.
type keyed struct {
	*world
	t   *testing.T
	one *statuslog.SubjectKey
	two *statuslog.SubjectKey
}

func newKeyed(t *testing.T) *keyed {
	t.Helper()
	p := must[*sample.Province](t)(sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), Issuers: 2, Neighbours: []trust.Province{"440000"}}))
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	tokens := filepath.Join(t.TempDir(), "access.yaml")
	w := &world{Province: p, own: p.Issuers[0], operated: p.Issuers[1]}
	w.ownToken = must[string](t)(access.AddToken(tokens, "own", w.own.Code))
	w.operatedToken = must[string](t)(access.AddToken(tokens, "operated", w.operated.Code))
	w.tokens = must[*access.Tokens](t)(access.OpenTokens(tokens))
	key := func(b byte) *statuslog.SubjectKey {
		return must[*statuslog.SubjectKey](t)(statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)))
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

func (k *keyed) holding(keys ...*statuslog.SubjectKey) *front {
	return k.frontWith(k.t, func(c *Config) { c.SubjectKeys = heldKeys(keys) })
}

func (k *keyed) asked(id, token string) request {
	body := must[[]byte](k.t)(strictjson.Marshal(api.StatusRequest{Province: sample.Code, Identifier: id}))
	return request{method: http.MethodPost, path: askStatus, kind: asJSON, token: token, body: string(body)}
}

func (k *keyed) said(id, status string) request {
	body := must[[]byte](k.t)(strictjson.Marshal(api.Events{Authority: k.operated.Code, Events: []api.Event{{Identifier: id, Status: status}}}))
	return request{method: http.MethodPost, path: batches, kind: asJSON, token: k.operatedToken, body: string(body)}
}

// TestEventsByIdentifier checks that a credential keeps its subject across a key rotation and that identifiers and keys do not leak.
func TestEventsByIdentifier(t *testing.T) {
	k := newKeyed(t)
	f := k.holding(k.one, k.two)
	wantProblem(t, f.send(k.said(licence, "revoked")).Result(), http.StatusConflict, "no-subject-key")
	wantProblem(t, f.send(k.asked(licence, k.operatedToken)).Result(), http.StatusConflict, "no-subject-key")
	k.name(k.one)

	var receipt api.Receipt
	read(t, f.send(k.said(strings.ToLower(licence), "suspended")), &receipt)
	if err := k.WaitHead(t.Context()); err != nil {
		t.Fatal(err)
	}
	var status api.CredentialStatus
	read(t, f.send(k.asked(licence, k.operatedToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusSuspended || status.Subject != k.one.Subject(licence) {
		t.Errorf("status = %+v, want suspended under the subject of the key", status)
	}
	if read(t, f.send(k.asked(licence, k.ownToken)), &status); len(status.Statuses) != 0 {
		t.Errorf("status for another authority = %+v, want none", status)
	}
	read(t, f.send(k.asked(otherLicence, k.operatedToken)), &status)
	if len(status.Statuses) != 0 || status.Subject != k.one.Subject(otherLicence) {
		t.Errorf("status of another credential = %+v, want none", status)
	}

	k.name(k.two, k.one)
	read(t, f.send(k.said(licence, "valid")), &receipt) // must use the subject of the suspension
	read(t, f.send(k.said(otherLicence, "revoked")), &receipt)
	if err := k.WaitHead(t.Context()); err != nil {
		t.Fatal(err)
	}
	reading := k.Registry.Reading()
	defer reading.Close()
	for subject, want := range map[trust.Subject]int{
		k.one.Subject(licence): 2, k.two.Subject(licence): 0, k.one.Subject(otherLicence): 0, k.two.Subject(otherLicence): 1,
	} {
		entries, err := reading.Events(sample.Code, "", statuslog.KindCredential, subject)
		if err != nil || len(entries) != want {
			t.Errorf("events of a subject = %d, %v, want %d", len(entries), err, want)
		}
	}
	status = api.CredentialStatus{}
	read(t, f.send(k.asked(licence, k.operatedToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusValid {
		t.Errorf("status after the lift = %+v, want valid", status)
	}

	for _, secret := range []string{licence, "20230000403", hex.EncodeToString(k.one.Bytes()), hex.EncodeToString(k.two.Bytes())} {
		if strings.Contains(strings.ToUpper(f.log.String()), strings.ToUpper(secret)) {
			t.Errorf("the log holds %q: %s", secret, f.log)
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
		body := must[[]byte](t)(strictjson.Marshal(in))
		read(t, f.send(request{method: http.MethodPost, path: askStatus, kind: asJSON, token: k.operatedToken, body: string(body)}), &status)
		return status
	}
	var ids, handles [2]string
	for i := range ids {
		ids[i] = must[identifier.Licence](t)(identifier.NewLicence(sample.CredentialType, k.operated.Code, fmt.Sprint(i), 1)).Text()
		handles[i] = lookUp(api.StatusRequest{Identifier: ids[i]}).Handle
	}
	k.name(k.two, k.one)
	if got := lookUp(api.StatusRequest{Identifier: ids[0]}).Handle; got != handles[0] || got == "" {
		t.Fatalf("handle after the rotation = %q, want %q", got, handles[0])
	}
	if got := lookUp(api.StatusRequest{Identifier: licence}).Handle; got != "" {
		t.Errorf("handle of a type without codes = %q, want none", got)
	}
	body := must[[]byte](t)(strictjson.Marshal(api.Events{Authority: k.operated.Code, Events: []api.Event{
		{Identifier: strings.TrimPrefix(ids[0], identifier.Root+"."), Status: "revoked"}, {Handle: handles[1], Status: "revoked"},
	}}))
	read(t, f.send(request{method: http.MethodPost, path: batches, kind: asJSON, token: k.operatedToken, body: string(body)}), new(api.Receipt))
	for _, other := range []api.StatusRequest{{Handle: handles[0]}, {Identifier: ids[1]}} {
		if got := lookUp(other).Statuses; len(got) != 1 || got[0].Status != statuslog.StatusRevoked {
			t.Errorf("statuses of %+v = %+v, want revoked", other, got)
		}
	}
	wantProblem(t, f.send(k.said("JY23101010000002", "revoked")).Result(), http.StatusBadRequest, "malformed")
	wantProblem(t, f.send(k.asked("JY23101010000002", k.operatedToken)).Result(), http.StatusBadRequest, "malformed")
}

// TestStatusByIdentifierIsRefused checks that a lookup by identifier needs a token and all subject keys.
func TestStatusByIdentifierIsRefused(t *testing.T) {
	k := newKeyed(t)
	k.name(k.two, k.one)
	f := k.holding(k.two)
	body := func(text string) request {
		return request{method: http.MethodPost, path: askStatus, kind: asJSON, token: k.ownToken, body: text}
	}
	const handle = "00112233445566778899aabbccddeeff"
	for _, test := range []struct {
		name   string
		in     request
		status int
		code   string
	}{
		{"no token", k.asked(licence, ""), http.StatusUnauthorized, "unauthorized"},
		{"unknown token", k.asked(licence, "ht_x"), http.StatusUnauthorized, "unauthorized"},
		{"earlier key not held", k.asked(licence, k.ownToken), http.StatusServiceUnavailable, "subject-key-missing"},
		{"events, earlier key not held", k.said(licence, "revoked"), http.StatusServiceUnavailable, "subject-key-missing"},
		{"no identifier", k.asked("", k.ownToken), http.StatusBadRequest, "malformed"},
		{"blank in the identifier", k.asked("a b", k.ownToken), http.StatusBadRequest, "malformed"},
		{"too long an identifier", k.asked(strings.Repeat("1", 257), k.ownToken), http.StatusBadRequest, "malformed"},
		{"blank in an event's identifier", k.said("a b", "revoked"), http.StatusBadRequest, "malformed"},
		{"handle and identifier", body(fmt.Sprintf(`{"province":"310000","handle":"%s","identifier":"1"}`, handle)), http.StatusBadRequest, "malformed"},
		{"bad handle", body(`{"province":"310000","handle":"12"}`), http.StatusBadRequest, "malformed"},
		{"unknown field", body(`{"province":"310000","identifier":"1","x":1}`), http.StatusBadRequest, "malformed"},
		{"unknown province", body(`{"province":"990000","identifier":"1"}`), http.StatusForbidden, "unknown-province"},
		{"another province", body(fmt.Sprintf(`{"province":"440000","identifier":%q}`, licence)), http.StatusForbidden, "forbidden"},
		{"keys without a token", request{path: "/v1/subject-keys"}, http.StatusUnauthorized, "unauthorized"},
		{"keys, one not held", request{path: "/v1/subject-keys", token: k.ownToken}, http.StatusServiceUnavailable, "subject-key-missing"},
	} {
		p := wantProblem(t, f.send(test.in).Result(), test.status, test.code)
		if strings.Contains(p.Detail+p.Title, "20230000403") {
			t.Errorf("%s: the problem %+v repeats the identifier", test.name, p)
		}
	}
	var status api.CredentialStatus
	in := body(fmt.Sprintf(`{"province":"310000","handle":"%s"}`, handle))
	in.token = ""
	read(t, f.send(in), &status)
	if len(status.Statuses) != 0 || !status.Subject.IsZero() {
		t.Errorf("status of a handle = %+v, want none", status)
	}
}

// TestSubjectKeysForAuthorities: the province's authorities get its keys, as the list names them.
func TestSubjectKeysForAuthorities(t *testing.T) {
	k := newKeyed(t)
	k.name(k.two, k.one)
	out := k.holding(k.one, k.two).send(request{path: "/v1/subject-keys", token: k.ownToken})
	var answer SubjectKeys
	read(t, out, &answer)
	if len(answer.Keys) != 2 || answer.Keys[0].Key != hex.EncodeToString(k.two.Bytes()) || answer.Keys[1].Digest != k.one.Digest() {
		t.Errorf("keys = %+v, want the present one and the earlier one", answer)
	}
	if got := out.Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control = %q, want no-store", got)
	}
}

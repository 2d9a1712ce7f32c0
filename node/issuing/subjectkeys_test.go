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
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type fakeKeyStore []*statuslog.SubjectKey

func (h fakeKeyStore) SubjectKey(d trust.Digest) *statuslog.SubjectKey {
	for _, w := range h {
		if w.Digest() == d {
			return w
		}
	}

	return nil
}

// An isolatedWorld is a province for a single test, with two subject keys that the test can
// publish. Publishing waits for a head in real time, so tests that use one run in parallel.
type isolatedWorld struct {
	*apitest.World
	t    *testing.T
	key1 *statuslog.SubjectKey
	key2 *statuslog.SubjectKey

	secondOfficerToken string // of another officer of OperatedIssuer
}

func newIsolatedWorld(t *testing.T) *isolatedWorld {
	t.Helper()
	p := apitest.Must[*sample.Province](t)(sample.Open(t.Context(), sample.Config{
		Dir:         filepath.Join(t.TempDir(), "data"),
		IssuerCount: 2,
		Neighbours:  []trust.Province{"440000"},
	}))
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})

	tokens := filepath.Join(t.TempDir(), "access.yaml")
	w := &apitest.World{Province: p, SigningIssuer: p.Issuers[0], OperatedIssuer: p.Issuers[1]}
	w.SigningIssuerToken = apitest.Must[string](t)(
		access.AddPrincipal(tokens, access.Principal{Name: "own", Authority: w.SigningIssuer.Code, Machine: true}),
	)
	w.OperatedIssuerToken = apitest.Must[string](t)(access.AddToken(tokens, "operated", w.OperatedIssuer.Code))
	second := apitest.Must[string](t)(access.AddToken(tokens, "second", w.OperatedIssuer.Code))
	w.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(tokens))
	newKey := func(b byte) *statuslog.SubjectKey {
		return apitest.Must[*statuslog.SubjectKey](t)(
			statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)),
		)
	}

	return &isolatedWorld{w, t, newKey(0xA1), newKey(0xB2), second}
}

// publishSubjectKeys publishes a trust list that names the keys. The first is the current key.
func (w *isolatedWorld) publishSubjectKeys(keys ...*statuslog.SubjectKey) {
	w.t.Helper()
	tx := w.Registry.ReadTx()
	last := tx.View.Provinces[sample.Code].List
	tx.Close()
	raw := w.SignList(last.Number+1, last.Digest, func(l *list.List) {
		l.SubjectKeyDigest = keys[0].Digest()
		for _, earlier := range keys[1:] {
			l.EarlierSubjectKeys = append(l.EarlierSubjectKeys, earlier.Digest())
		}
	})

	if err := w.Registry.PublishTrustList(w.t.Context(), raw); err != nil {
		w.t.Fatal(err)
	}

	if err := w.WaitForHead(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *isolatedWorld) newServerWithKeys(keys ...*statuslog.SubjectKey) *apitest.TestServer {
	return w.NewServerWith(w.t, func(c *apitest.Config) { c.SubjectKeys = fakeKeyStore(keys) })
}

func (w *isolatedWorld) lookupRequest(id, token string) apitest.Request {
	body := apitest.Must[[]byte](w.t)(strictjson.Marshal(api.StatusRequest{Province: sample.Code, Identifier: id}))
	return apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.StatusPath,
		ContentType: route.JSONMediaType,
		Token:       token,
		Body:        string(body),
	}
}

func (w *isolatedWorld) eventRequest(id, status string) apitest.Request {
	body := apitest.Must[[]byte](w.t)(strictjson.Marshal(api.Events{
		Authority: w.OperatedIssuer.Code,
		Events:    []api.Event{{Identifier: id, Status: status}},
	}))
	return apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: route.JSONMediaType,
		Token:       w.OperatedIssuerToken,
		Body:        string(body),
	}
}

// TestStatusByIdentifierIsRefused checks that a lookup by identifier needs a token and all subject
// keys.
func TestStatusByIdentifierIsRefused(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key2, w.key1)
	server := w.newServerWithKeys(w.key2)
	rawLookup := func(text string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.StatusPath,
			ContentType: route.JSONMediaType,
			Token:       w.SigningIssuerToken,
			Body:        text,
		}
	}

	const handle = "00112233445566778899aabbccddeeff"
	for _, test := range []struct {
		name   string
		in     apitest.Request
		status int
		code   string
	}{
		{"no token", w.lookupRequest(apitest.LicenceID, ""), http.StatusUnauthorized, "unauthorized"},
		{"unknown token", w.lookupRequest(apitest.LicenceID, "ht_x"), http.StatusUnauthorized, "unauthorized"},
		{
			"earlier key not held",
			w.lookupRequest(apitest.LicenceID, w.SigningIssuerToken),
			http.StatusServiceUnavailable,
			"subject-key-missing",
		},
		{
			"events, earlier key not held",
			w.eventRequest(apitest.LicenceID, "revoked"),
			http.StatusServiceUnavailable,
			"subject-key-missing",
		},
		{"no identifier", w.lookupRequest("", w.SigningIssuerToken), http.StatusBadRequest, "malformed"},
		{"blank in the identifier", w.lookupRequest("a b", w.SigningIssuerToken), http.StatusBadRequest, "malformed"},
		{
			"too long an identifier",
			w.lookupRequest(strings.Repeat("1", 257), w.SigningIssuerToken),
			http.StatusBadRequest,
			"malformed",
		},
		{"blank in an event's identifier", w.eventRequest("a b", "revoked"), http.StatusBadRequest, "malformed"},
		{
			"handle and identifier",
			rawLookup(fmt.Sprintf(`{"province":"310000","handle":"%s","identifier":"1"}`, handle)),
			http.StatusBadRequest,
			"malformed",
		},
		{"bad handle", rawLookup(`{"province":"310000","handle":"12"}`), http.StatusBadRequest, "malformed"},
		{
			"unknown field",
			rawLookup(`{"province":"310000","identifier":"1","x":1}`),
			http.StatusBadRequest,
			"malformed",
		},
		{
			"unknown province",
			rawLookup(`{"province":"990000","identifier":"1"}`),
			http.StatusForbidden,
			"unknown-province",
		},
		{
			"another province",
			rawLookup(fmt.Sprintf(`{"province":"440000","identifier":%q}`, apitest.LicenceID)),
			http.StatusForbidden,
			"forbidden",
		},
		{"keys without a token", apitest.Request{Path: "/v1/subject-keys"}, http.StatusUnauthorized, "unauthorized"},
		{
			"keys for an officer",
			apitest.Request{Path: "/v1/subject-keys", Token: w.OperatedIssuerToken},
			http.StatusForbidden,
			"forbidden",
		},
		{
			"keys, one not held",
			apitest.Request{Path: "/v1/subject-keys", Token: w.SigningIssuerToken},
			http.StatusServiceUnavailable,
			"subject-key-missing",
		},
	} {
		p := apitest.AssertProblem(t, server.Send(test.in).Result(), test.status, test.code)
		if strings.Contains(p.Detail+p.Title, "20230000403") { // a part of apitest.LicenceID
			t.Errorf("%s: the problem %+v repeats the identifier", test.name, p)
		}
	}

	var status api.CredentialStatus
	in := rawLookup(fmt.Sprintf(`{"province":"310000","handle":"%s"}`, handle))
	in.Token = ""
	apitest.ReadJSON(t, server.Send(in), &status)
	if len(status.Statuses) != 0 {
		t.Errorf("lookup of a handle: Statuses = %+v, want none", status.Statuses)
	}

	if !status.Subject.IsZero() {
		t.Errorf("lookup of a handle: Subject = %s, want none", status.Subject)
	}
}

// An authority can download its province's subject keys, in the order of the trust list.
func TestSubjectKeysForAuthorities(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key2, w.key1)
	server := w.newServerWithKeys(w.key1, w.key2)
	out := server.Send(apitest.Request{Path: "/v1/subject-keys", Token: w.SigningIssuerToken})
	var answer api.SubjectKeys
	apitest.ReadJSON(t, out, &answer)
	if len(answer.Keys) != 2 {
		t.Fatalf("len(Keys) = %d, want 2", len(answer.Keys))
	}

	if answer.Keys[0].Key != hex.EncodeToString(w.key2.Bytes()) {
		t.Errorf("current key = %v, want %v", answer.Keys[0].Key, hex.EncodeToString(w.key2.Bytes()))
	}

	if answer.Keys[1].Digest != w.key1.Digest() {
		t.Errorf("digest of the earlier key = %v, want %v", answer.Keys[1].Digest, w.key1.Digest())
	}

	if got := out.Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control = %q, want no-store", got)
	}
}

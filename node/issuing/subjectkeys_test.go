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

	secondToken string // of another officer of Operated
}

func newKeyed(t *testing.T) *keyed {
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
	w.SigningIssuerToken = apitest.Must[string](t)(access.AddToken(tokens, "own", w.SigningIssuer.Code))
	w.OperatedIssuerToken = apitest.Must[string](t)(access.AddToken(tokens, "operated", w.OperatedIssuer.Code))
	second := apitest.Must[string](t)(access.AddToken(tokens, "second", w.OperatedIssuer.Code))
	w.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(tokens))
	key := func(b byte) *statuslog.SubjectKey {
		return apitest.Must[*statuslog.SubjectKey](t)(
			statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)),
		)
	}

	return &keyed{w, t, key(0xA1), key(0xB2), second}
}

// name publishes a list that names these keys, the present one first.
func (k *keyed) name(keys ...*statuslog.SubjectKey) {
	k.t.Helper()
	tx := k.Registry.ReadTx()
	last := tx.View.Provinces[sample.Code].List
	tx.Close()
	raw := k.TrustList(last.Number+1, last.Digest, func(l *list.List) {
		l.SubjectKeyDigest = keys[0].Digest()
		for _, earlier := range keys[1:] {
			l.EarlierSubjectKeys = append(l.EarlierSubjectKeys, earlier.Digest())
		}
	})

	if err := k.Registry.PublishTrustList(k.t.Context(), raw); err != nil {
		k.t.Fatal(err)
	}

	if err := k.WaitForHead(k.t.Context()); err != nil {
		k.t.Fatal(err)
	}
}

func (k *keyed) holding(keys ...*statuslog.SubjectKey) *apitest.TestServer {
	return k.NewServerWith(k.t, func(c *apitest.Config) { c.SubjectKeys = heldKeys(keys) })
}

func (k *keyed) asked(id, token string) apitest.Request {
	body := apitest.Must[[]byte](k.t)(strictjson.Marshal(api.StatusRequest{Province: sample.Code, Identifier: id}))
	return apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.StatusPath,
		ContentType: route.JSONMediaType,
		Token:       token,
		Body:        string(body),
	}
}

func (k *keyed) said(id, status string) apitest.Request {
	body := apitest.Must[[]byte](k.t)(strictjson.Marshal(api.Events{
		Authority: k.OperatedIssuer.Code,
		Events:    []api.Event{{Identifier: id, Status: status}},
	}))
	return apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: route.JSONMediaType,
		Token:       k.OperatedIssuerToken,
		Body:        string(body),
	}
}

// TestStatusByIdentifierIsRefused checks that a lookup by identifier needs a token and all subject
// keys.
func TestStatusByIdentifierIsRefused(t *testing.T) {
	k := newKeyed(t)
	k.name(k.two, k.one)
	f := k.holding(k.two)
	body := func(text string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.StatusPath,
			ContentType: route.JSONMediaType,
			Token:       k.SigningIssuerToken,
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
		{"no token", k.asked(apitest.LicenceID, ""), http.StatusUnauthorized, "unauthorized"},
		{"unknown token", k.asked(apitest.LicenceID, "ht_x"), http.StatusUnauthorized, "unauthorized"},
		{
			"earlier key not held",
			k.asked(apitest.LicenceID, k.SigningIssuerToken),
			http.StatusServiceUnavailable,
			"subject-key-missing",
		},
		{
			"events, earlier key not held",
			k.said(apitest.LicenceID, "revoked"),
			http.StatusServiceUnavailable,
			"subject-key-missing",
		},
		{"no identifier", k.asked("", k.SigningIssuerToken), http.StatusBadRequest, "malformed"},
		{"blank in the identifier", k.asked("a b", k.SigningIssuerToken), http.StatusBadRequest, "malformed"},
		{
			"too long an identifier",
			k.asked(strings.Repeat("1", 257), k.SigningIssuerToken),
			http.StatusBadRequest,
			"malformed",
		},
		{"blank in an event's identifier", k.said("a b", "revoked"), http.StatusBadRequest, "malformed"},
		{
			"handle and identifier",
			body(fmt.Sprintf(`{"province":"310000","handle":"%s","identifier":"1"}`, handle)),
			http.StatusBadRequest,
			"malformed",
		},
		{"bad handle", body(`{"province":"310000","handle":"12"}`), http.StatusBadRequest, "malformed"},
		{"unknown field", body(`{"province":"310000","identifier":"1","x":1}`), http.StatusBadRequest, "malformed"},
		{"unknown province", body(`{"province":"990000","identifier":"1"}`), http.StatusForbidden, "unknown-province"},
		{
			"another province",
			body(fmt.Sprintf(`{"province":"440000","identifier":%q}`, apitest.LicenceID)),
			http.StatusForbidden,
			"forbidden",
		},
		{"keys without a token", apitest.Request{Path: "/v1/subject-keys"}, http.StatusUnauthorized, "unauthorized"},
		{
			"keys, one not held",
			apitest.Request{Path: "/v1/subject-keys", Token: k.SigningIssuerToken},
			http.StatusServiceUnavailable,
			"subject-key-missing",
		},
	} {
		p := apitest.WantProblem(t, f.Send(test.in).Result(), test.status, test.code)
		if strings.Contains(p.Detail+p.Title, "20230000403") {
			t.Errorf("%s: the problem %+v repeats the identifier", test.name, p)
		}
	}

	var status api.CredentialStatus
	in := body(fmt.Sprintf(`{"province":"310000","handle":"%s"}`, handle))
	in.Token = ""
	apitest.ReadJSON(t, f.Send(in), &status)
	if len(status.Statuses) != 0 || !status.Subject.IsZero() {
		t.Errorf("status of a handle = %+v, want none", status)
	}
}

// TestSubjectKeysForAuthorities: the province's authorities get its keys, as the list names them.
func TestSubjectKeysForAuthorities(t *testing.T) {
	k := newKeyed(t)
	k.name(k.two, k.one)
	out := k.holding(k.one, k.two).Send(apitest.Request{Path: "/v1/subject-keys", Token: k.SigningIssuerToken})
	var answer api.SubjectKeys
	apitest.ReadJSON(t, out, &answer)
	if len(answer.Keys) != 2 ||
		answer.Keys[0].Key != hex.EncodeToString(k.two.Bytes()) ||
		answer.Keys[1].Digest != k.one.Digest() {
		t.Errorf("keys = %+v, want the present one and the earlier one", answer)
	}

	if got := out.Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control = %q, want no-store", got)
	}
}

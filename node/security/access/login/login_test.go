package login

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type fixture struct {
	now      time.Time
	signer   api.RequestSigner
	nonces   *NonceStore
	verifier *Verifier
}

func newFixture() *fixture {
	key := trusttest.Must(sm2sig.Generate(nil))
	der := trusttest.Must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "a",
		NotBefore:  1,
		NotAfter:   2e9,
	}, key))
	f := &fixture{
		now:    time.Unix(1.8e9, 0),
		signer: api.RequestSigner{Certificate: trusttest.Must(certs.Parse(der)), Key: key, Audience: "310000"},
		nonces: NewNonceStore("n1"),
	}
	f.verifier = NewVerifier(Config{
		Audience:   "310000",
		Clock:      func() time.Time { return f.now },
		LookupKey:  func(trust.Digest) (*sm2sig.PublicKey, error) { return key.Public(), nil },
		SpendNonce: func(_ context.Context, n Nonce) error { return f.nonces.Spend(n, f.now) },
	})
	return f
}

func (f *fixture) newSignedRequest() *http.Request {
	r := httptest.NewRequest("POST", "/v1/crls?plan=true", strings.NewReader("abc"))
	r.Header.Set("Content-Type", "text/plain")
	r.Header.Set("Idempotency-Key", "k")
	return trusttest.Must(r, f.signer.Sign(r, []byte("abc"), f.nonces.Challenge(), f.now))
}

// verifyAndGetRefusal checks the signature and the body of r. It returns "" on success.
func (f *fixture) verifyAndGetRefusal(r *http.Request) trust.RefusalCode {
	_, err := f.verifier.Verify(r, netip.Prefix{})
	if err == nil {
		_, err = io.ReadAll(r.Body)
	}

	return refusalCodeOf(err)
}

func refusalCodeOf(err error) trust.RefusalCode {
	if err == nil {
		return ""
	}

	return err.(*trust.Refusal).Code
}

// The signature covers exactly this text for the fixture's request, a POST of "abc" to node n1 of
// province 310000. The digest of "abc" is from GB/T 32905, annex A.
func TestSignatureBase(t *testing.T) {
	f := newFixture()
	r := f.newSignedRequest()
	s := trusttest.Must(parseSignature(r))
	want := `"@method": POST
"@path": /v1/crls
"@query": ?plan=true
"content-digest": sm3=:Zsfw9GLu7dnR8tRr3BDk4kFnxIdc8veiKX2gK49LqOA=:
"content-type": text/plain
"idempotency-key": k
"@signature-params": ("@method" "@path" "@query" "content-digest" "content-type" "idempotency-key");created=1800000000;keyid="` +
		f.signer.Certificate.Digest().String() +
		`";nonce="` + f.nonces.Challenge() + "." + s.Random + `";tag="hutong-310000"`
	if !f.signer.Key.Public().VerifyRaw([]byte(want), s.value) {
		t.Errorf("the signature does not cover the expected base; SignatureBase() = %q, want %q",
			api.SignatureBase(r), want)
	}

	if got := s.NodeID(); got != "n1" {
		t.Errorf("NodeID() = %q, want \"n1\"", got)
	}
}

// Each case changes a signed request, the clock or the node before the request is verified. The
// request is a POST of "abc" to node n1 of province 310000, signed at Unix time 1800000000.
func TestVerifyRefusesChangedLateOrReplayedRequests(t *testing.T) {
	var f *fixture
	var r *http.Request
	replaceInSignatureInput := func(old, new string) {
		r.Header.Set(api.SignatureInputHeader, strings.Replace(r.Header.Get(api.SignatureInputHeader), old, new, 1))
	}

	for name, c := range map[string]struct {
		change func()
		want   trust.RefusalCode
	}{
		"unchanged":   {func() {}, ""},
		"last second": {func() { f.now = f.now.Add(api.SignatureWindowSeconds * time.Second) }, ""},
		"late": {
			func() { f.now = f.now.Add((api.SignatureWindowSeconds + 1) * time.Second) },
			api.CodeWrongTime,
		},
		"early": {
			func() { f.now = f.now.Add(-(api.SignatureWindowSeconds + 1) * time.Second) },
			api.CodeWrongTime,
		},
		"method":          {func() { r.Method = "GET" }, api.CodeWrongSignature},
		"path":            {func() { r.URL.Path += "x" }, api.CodeWrongSignature},
		"query":           {func() { r.URL.RawQuery = "" }, api.CodeWrongSignature},
		"type":            {func() { r.Header.Set("Content-Type", "a/b") }, api.CodeWrongSignature},
		"idempotency key": {func() { r.Header.Set("Idempotency-Key", "l") }, api.CodeWrongSignature},
		"body":            {func() { r.Body = io.NopCloser(strings.NewReader("abd")) }, api.CodeWrongSignature},
		"no body":         {func() { r.ContentLength = 0 }, api.CodeWrongSignature},
		"time":            {func() { replaceInSignatureInput("=1800000000", "=1800000001") }, api.CodeWrongSignature},
		"nonce":           {func() { replaceInSignatureInput(`";tag`, `A";tag`) }, api.CodeWrongSignature},
		"other key":       {func() { r = newFixture().newSignedRequest() }, api.CodeWrongSignature},
		"other province": {func() {
			f.signer.Audience = "110000"
			r = f.newSignedRequest()
		}, api.CodeWrongAudience},
		"changed audience": {func() {
			f.signer.Audience = "110000"
			r = f.newSignedRequest()
			replaceInSignatureInput("hutong-11", "hutong-31")
		}, api.CodeWrongSignature},
		"removed header": {func() { r.Header.Del("Idempotency-Key") }, trust.Malformed},
		"second header":  {func() { r.Header.Add("Content-Type", "a/b") }, trust.Malformed},
		"no signature":   {func() { r.Header.Del(api.SignatureHeader) }, trust.Malformed},
		"replay":         {func() { f.verifyAndGetRefusal(r) }, api.CodeReplayed},
		"restart":        {func() { f.nonces = NewNonceStore("n1") }, api.CodeStaleChallenge},
	} {
		f = newFixture()
		r = f.newSignedRequest()
		c.change()
		if got := f.verifyAndGetRefusal(r); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFailuresLimitOneAddressForOneSecond(t *testing.T) {
	f := newFixture()
	forged := newFixture().newSignedRequest() // each fixture has its own key
	for range maxFailuresPerSecond {
		f.verifyAndGetRefusal(forged)
	}

	if got := f.verifyAndGetRefusal(forged); got != api.CodeLoginLimited {
		t.Errorf("got %q, want %q", got, api.CodeLoginLimited)
	}

	if _, err := f.verifier.Verify(f.newSignedRequest(), netip.MustParsePrefix("10.0.0.1/32")); err != nil {
		t.Errorf("another address: %v", err)
	}

	f.now = f.now.Add(time.Second)
	if f.verifyAndGetRefusal(f.newSignedRequest()) != "" {
		t.Error("the limit outlasts its second")
	}
}

// The store limits the nonces of each certificate and their total. It forgets old nonces without
// allowing them to be replayed.
func TestNoncesAreBounded(t *testing.T) {
	const (
		start, muchLater                 = 1000, 1_000_000 // Unix times
		firstCertificate, newCertificate = 0, 9
		firstNonce, newNonce, otherNonce = 0, -1, -2
		accepted                         = ""
	)

	s := NewNonceStore("n")
	assertSpend := func(certificate, n int, at int64, want trust.RefusalCode) {
		nonce := Nonce{trust.Digest{byte(certificate)}, at, s.challenge, fmt.Sprint(n)}
		got := refusalCodeOf(s.Spend(nonce, time.Unix(at, 0)))
		if got != want {
			t.Fatalf("Spend(%d, %d) at %d = %q, want %q", certificate, n, at, got, want)
		}
	}

	for certificate := range maxNonces / maxNoncesPerCertificate {
		for n := range maxNoncesPerCertificate {
			assertSpend(certificate, n, start, accepted)
		}

		assertSpend(certificate, newNonce, start, api.CodeLoginLimited)
	}

	assertSpend(newCertificate, firstNonce, start, api.CodeLoginLimited)
	assertSpend(firstCertificate, firstNonce, start, api.CodeReplayed)
	assertSpend(firstCertificate, newNonce, muchLater, accepted)
	assertSpend(firstCertificate, firstNonce, start, api.CodeWrongTime) // the clock has stepped back
	assertSpend(firstCertificate, otherNonce, start+1, accepted)
}

// No headers pass the signature check, because the seed was signed with a different fixture's key.
func FuzzVerify(z *testing.F) {
	seed := newFixture().newSignedRequest()
	z.Add(seed.Header.Get(api.SignatureInputHeader), seed.Header.Get(api.SignatureHeader))
	f := newFixture()
	z.Fuzz(func(t *testing.T, input, signature string) {
		r := seed.Clone(t.Context())
		r.Header.Set(api.SignatureInputHeader, input)
		r.Header.Set(api.SignatureHeader, signature)
		clear(f.verifier.failuresByClient)
		if got := f.verifyAndGetRefusal(r); got == "" || got == api.CodeStaleChallenge {
			t.Fatal("a signature verifies without the key")
		}
	})
}

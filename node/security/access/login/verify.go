package login

import (
	"context"
	"hash"
	"io"
	"net/http"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// maxFailuresPerSecond is the number of wrong or replayed signatures per second after which a node
// stops verifying signatures from that address.
const maxFailuresPerSecond = 20

// ErrBodyMismatch is returned when the body differs from the one that was signed. The body's Read
// method also returns it, in place of io.EOF.
var ErrBodyMismatch = trust.Refuse(api.CodeWrongSignature, "the body does not match Content-Digest")

// Config holds the dependencies of a Verifier. All are required.
type Config struct {
	Audience trust.Province
	// LookupKey returns the key of an enrolled certificate that is valid now.
	LookupKey func(certificate trust.Digest) (*sm2sig.PublicKey, error)
	// SpendNonce calls NonceStore.Spend on the node that the nonce names. It returns
	// ErrStaleChallenge if that node does not respond.
	SpendNonce func(context.Context, Nonce) error
	Clock      func() time.Time
}

// A Verifier checks signed requests on at most half of the processors. It is safe for concurrent use.
type Verifier struct {
	cfg          Config
	cpuSemaphore chan struct{}

	mu            sync.Mutex
	currentSecond int64
	// failuresByClient counts the failures in currentSecond. Each costs a verification, which
	// bounds the size of the map.
	failuresByClient map[netip.Prefix]int
}

// NewVerifier returns a verifier.
func NewVerifier(cfg Config) *Verifier {
	return &Verifier{
		cfg:              cfg,
		cpuSemaphore:     make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		failuresByClient: map[netip.Prefix]int{},
	}
}

// Verify returns the digest of the certificate that signed r, and spends the nonce. client is the
// client's address group.
//
// Verify replaces r.Body. The caller MUST NOT act on the body before it has read io.EOF. Verify
// returns the errors of Config's functions and the refusals Malformed, CodeWrongAudience,
// CodeWrongTime, CodeLoginLimited and CodeWrongSignature.
func (v *Verifier) Verify(r *http.Request, client netip.Prefix) (certDigest trust.Digest, err error) {
	sig, err := parseSignature(r)
	switch now := v.cfg.Clock(); {
	case err != nil:
		return certDigest, err
	case sig.audience != v.cfg.Audience:
		return certDigest, trust.Refuse(api.CodeWrongAudience,
			"the request is signed for %s, but this node belongs to %s", sig.audience, v.cfg.Audience)
	case !sig.isWithinWindow(now):
		return certDigest, wrongTimeError(now)
	case r.ContentLength == 0 && r.Header.Get(api.DigestHeader) != api.ContentDigest(sm3.Sum()):
		// A handler may never read an empty body.
		return certDigest, ErrBodyMismatch
	}

	key, err := v.cfg.LookupKey(sig.Certificate)
	if err != nil {
		return certDigest, err
	}

	if err := v.checkSignature(r, client, key, sig.value); err != nil {
		return certDigest, err
	}

	if err := v.cfg.SpendNonce(r.Context(), sig.Nonce); err != nil {
		v.addFailures(client, 1)
		return certDigest, err
	}

	r.Body = &digestCheckingBody{r.Body, sm3.New(), r.Header.Get(api.DigestHeader)}
	return sig.Certificate, nil
}

func (v *Verifier) checkSignature(r *http.Request, client netip.Prefix, key *sm2sig.PublicKey, rawSig []byte) error {
	select {
	case v.cpuSemaphore <- struct{}{}:
		defer func() { <-v.cpuSemaphore }()
	case <-r.Context().Done():
		return r.Context().Err()
	}

	if v.addFailures(client, 0) >= maxFailuresPerSecond {
		return trust.Refuse(api.CodeLoginLimited, "too many refused signatures from this address")
	}

	if !key.VerifyRaw(api.SignatureBase(r), rawSig) {
		v.addFailures(client, 1)
		return trust.Refuse(api.CodeWrongSignature,
			"the request's signature is invalid; sign with the SM2 user ID 1234567812345678, which many libraries do not use by default")
	}

	return nil
}

// addFailures adds n failures and returns the client's new count for the current second.
func (v *Verifier) addFailures(client netip.Prefix, n int) int {
	v.mu.Lock()
	defer v.mu.Unlock()

	if now := v.cfg.Clock().Unix(); now != v.currentSecond {
		v.currentSecond = now
		clear(v.failuresByClient)
	}

	v.failuresByClient[client] += n
	return v.failuresByClient[client]
}

type digestCheckingBody struct {
	io.ReadCloser
	hash       hash.Hash
	wantDigest string
}

func (b *digestCheckingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.hash.Write(p[:n])
	if err == io.EOF && api.ContentDigest(trust.Digest(b.hash.Sum(nil))) != b.wantDigest {
		return 0, ErrBodyMismatch
	}

	return n, err
}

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

// maxFailures is the number of wrong or replayed signatures per second after which a node verifies
// no more for that address.
const maxFailures = 20

// ErrBody is returned, also by the body's Read in place of io.EOF, when the body is not the signed one.
var ErrBody = trust.Refuse(api.WrongSignature, "the body does not match Content-Digest")

// Config holds the dependencies of a Verifier. All are required.
type Config struct {
	Audience trust.Province
	// Key returns the key of an enrolled certificate that is valid now.
	Key func(certificate trust.Digest) (*sm2sig.PublicKey, error)
	// Spend calls Nonces.Spend on the node that the nonce names. It returns ErrStale if that node
	// does not answer.
	Spend func(context.Context, Nonce) error
	Clock func() time.Time
}

// A Verifier checks signed requests on at most half of the processors. It is safe for concurrent use.
type Verifier struct {
	cfg   Config
	cores chan struct{}

	mu       sync.Mutex
	second   int64
	failures map[netip.Prefix]int // in that second; each costs a verification, which bounds the map
}

// NewVerifier returns a verifier.
func NewVerifier(cfg Config) *Verifier {
	return &Verifier{
		cfg:      cfg,
		cores:    make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		failures: map[netip.Prefix]int{},
	}
}

// Verify returns the digest of the certificate that signed r, and spends the nonce. from is the
// client's address group.
//
// Verify replaces r.Body. The caller MUST NOT act on the body before it has read io.EOF. Errors:
// those of Config's functions, and the refusals Malformed, WrongAudience, WrongTime, Limited and
// WrongSignature.
func (v *Verifier) Verify(r *http.Request, from netip.Prefix) (certificate trust.Digest, err error) {
	s, err := parse(r)
	switch now := v.cfg.Clock(); {
	case err != nil:
		return certificate, err
	case s.audience != v.cfg.Audience:
		return certificate, trust.Refuse(api.WrongAudience, "the request is signed for %s, and this node belongs to %s",
			s.audience, v.cfg.Audience)
	case !s.timely(now):
		return certificate, wrongTime(now)
	case r.ContentLength == 0 && r.Header.Get(api.DigestHeader) != api.ContentDigest(sm3.Sum()):
		// a handler may skip an empty body
		return certificate, ErrBody
	}

	key, err := v.cfg.Key(s.Certificate)
	if err != nil {
		return certificate, err
	}

	if err := v.checkSignature(r, from, key, s.value); err != nil {
		return certificate, err
	}

	if err := v.cfg.Spend(r.Context(), s.Nonce); err != nil {
		v.addFailures(from, 1)
		return certificate, err
	}

	r.Body = &checkedBody{r.Body, sm3.New(), r.Header.Get(api.DigestHeader)}
	return s.Certificate, nil
}

func (v *Verifier) checkSignature(r *http.Request, from netip.Prefix, key *sm2sig.PublicKey, value []byte) error {
	select {
	case v.cores <- struct{}{}:
		defer func() { <-v.cores }()
	case <-r.Context().Done():
		return r.Context().Err()
	}

	if v.addFailures(from, 0) >= maxFailures {
		return trust.Refuse(api.LoginLimited, "too many refused signatures from this address")
	}

	if !key.VerifyRaw(api.SignatureBase(r), value) {
		v.addFailures(from, 1)
		return trust.Refuse(
			api.WrongSignature,
			"the request's signature does not verify; sign with the SM2 user id 1234567812345678, which many libraries do not use by default",
		)
	}

	return nil
}

// addFailures returns the new count for the current second.
func (v *Verifier) addFailures(from netip.Prefix, n int) int {
	v.mu.Lock()
	defer v.mu.Unlock()

	if now := v.cfg.Clock().Unix(); now != v.second {
		v.second = now
		clear(v.failures)
	}

	v.failures[from] += n
	return v.failures[from]
}

type checkedBody struct {
	io.ReadCloser
	hash hash.Hash
	want string
}

func (b *checkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.hash.Write(p[:n])
	if err == io.EOF && api.ContentDigest(trust.Digest(b.hash.Sum(nil))) != b.want {
		return 0, ErrBody
	}

	return n, err
}

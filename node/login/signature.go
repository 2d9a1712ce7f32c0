// Package login authenticates HTTP requests by an SM2 signature. The format is a profile of RFC 9421; docs/formats/signed-request.md
// specifies it.
//
// A cluster accepts a signature at most once, also without a leader and across restarts. The package neither encrypts requests nor
// authenticates responses, and it does not decide what a signer may do.
package login

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm3"
)

// The headers of a signed request.
const (
	InputHeader     = "Signature-Input"
	SignatureHeader = "Signature"
	DigestHeader    = "Content-Digest"
)

const label = "hutong="

// A Signer signs requests to the nodes of one province.
type Signer struct {
	Certificate *certs.Certificate
	Key         *sm2sig.PrivateKey
	// Audience must come from the user. A node that could choose it could pass the request on to another province.
	Audience trust.Province
}

// Sign adds the three headers to r, which must be complete otherwise. challenge comes from Nonces.Challenge of any node of the cluster.
func (s *Signer) Sign(r *http.Request, body []byte, challenge string, now time.Time) error {
	r.Header.Set(DigestHeader, contentDigest(sm3.Sum(body)))
	input := fmt.Sprintf(`%s(%s);created=%d;keyid="%s";nonce="%s.%s";tag="hutong-%s"`,
		label, componentList(r), now.Unix(), s.Certificate.Digest(), challenge, rand.Text(), s.Audience)
	if !challengeSyntax.MatchString(challenge) || !inputSyntax.MatchString(input) {
		return fmt.Errorf("signing a request: the challenge %.40q or the province is malformed", challenge)
	}
	r.Header.Set(InputHeader, input)
	value, err := s.Key.SignRaw(signatureBase(r))
	if err != nil {
		return fmt.Errorf("signing a request: %w", err)
	}
	r.Header.Set(SignatureHeader, label+byteSequence(value))
	return nil
}

// Signed reports whether r claims a signature of this profile. Signatures of others, such as a gateway, have other labels.
func Signed(r *http.Request) bool { return strings.HasPrefix(r.Header.Get(InputHeader), label) }

// Claimed returns the digest of the certificate that r names, or "" if its headers are malformed. It verifies nothing.
func Claimed(r *http.Request) string {
	s, err := parse(r)
	if err != nil {
		return ""
	}
	return s.Certificate.String()
}

func byteSequence(b []byte) string { return ":" + base64.StdEncoding.EncodeToString(b) + ":" }

func contentDigest(d trust.Digest) string { return "sm3=" + byteSequence(d[:]) }

// components returns the names and values that the signature of r must cover.
func components(r *http.Request) [][2]string {
	all := [][2]string{{"@method", r.Method}, {"@path", cmp.Or(r.URL.EscapedPath(), "/")}, {"@query", "?" + r.URL.RawQuery}}
	for _, name := range []string{"content-digest", "content-type", "idempotency-key"} {
		for _, value := range r.Header.Values(name) {
			all = append(all, [2]string{name, strings.Trim(value, " \t")})
		}
	}
	return all
}

func componentList(r *http.Request) string {
	var names []string
	for _, c := range components(r) {
		names = append(names, strconv.Quote(c[0]))
	}
	return strings.Join(names, " ")
}

// signatureBase returns the signed message (RFC 9421, section 2.5).
func signatureBase(r *http.Request) (base []byte) {
	for _, c := range components(r) {
		base = fmt.Appendf(base, "%q: %s\n", c[0], c[1])
	}
	return fmt.Appendf(base, `"@signature-params": %s`, strings.TrimPrefix(r.Header.Get(InputHeader), label))
}

const challengePattern = `[\w-]{1,200}\.\w{16,64}`

var (
	challengeSyntax = regexp.MustCompile(`^` + challengePattern + `$`)
	inputSyntax     = regexp.MustCompile(`^` + label + `\(("@method" "@path" "@query" "content-digest"(?: "content-type")?(?: "idempotency-key")?)\)` +
		`;created=([1-9]\d{0,11});keyid="([0-9a-f]{64})";nonce="(` + challengePattern + `)\.(\w{16,64})";tag="hutong-(\w{2,6})"$`)
)

// A signature is the parsed form of the headers.
type signature struct {
	Nonce
	audience trust.Province
	value    []byte // r ‖ s
}

// parse accepts one encoding only. Its refusal is Malformed.
func parse(r *http.Request) (*signature, error) {
	m := inputSyntax.FindStringSubmatch(strings.Join(r.Header.Values(InputHeader), ","))
	if m == nil || m[1] != componentList(r) {
		return nil, trust.BadField(InputHeader, "want the components and parameters of docs/formats/signed-request.md, in that order")
	}
	s := &signature{Nonce: Nonce{Challenge: m[4], Random: m[5]}, audience: trust.Province(m[6])}
	s.Created, _ = strconv.ParseInt(m[2], 10, 64) // inputSyntax has checked both
	s.Certificate, _ = trust.ParseDigest(m[3])
	text := strings.Join(r.Header.Values(SignatureHeader), ",")
	s.value, _ = base64.StdEncoding.DecodeString(strings.Trim(strings.TrimPrefix(text, label), ":"))
	if len(s.value) != 64 || text != label+byteSequence(s.value) {
		return nil, trust.BadField(SignatureHeader, "want r and s in 64 bytes")
	}
	return s, nil
}

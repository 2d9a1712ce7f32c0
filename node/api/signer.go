package api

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
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// SignatureWindow is the largest accepted difference between a signature's time and a node's clock,
// in seconds.
const SignatureWindow = 120

// The codes with which a node refuses a signed request, in addition to those of package trust. They
// appear in Problem.Code.
const (
	// the request or its body is not the signed one
	WrongSignature trust.RefusalCode = "wrong-signature"
	// signed for another province
	WrongAudience trust.RefusalCode = "wrong-audience"
	// the cluster has seen this signature
	Replayed trust.RefusalCode = "replayed"
	// its node has restarted or is unreachable; sign again with a new one
	StaleChallenge trust.RefusalCode = "stale-challenge"
	// outside SignatureWindow
	WrongTime trust.RefusalCode = "wrong-time"
	// a limit of memory or work is reached; try again
	LoginLimited trust.RefusalCode = "login-limited"
)

// The headers of a signed request.
const (
	InputHeader     = "Signature-Input"
	SignatureHeader = "Signature"
	DigestHeader    = "Content-Digest"
)

// A Signer signs requests to the nodes of one province (docs/formats/signed-request.md). It is safe
// for concurrent use.
type Signer struct {
	Certificate *certs.Certificate
	Key         *sm2sig.PrivateKey
	// Audience must come from the user. A node that could choose it could pass the request on to
	// another province.
	Audience trust.Province
}

// Sign adds the three headers to r, which must be complete otherwise. challenge comes from GET
// /v1/session/challenge of any node of the cluster.
func (s *Signer) Sign(r *http.Request, body []byte, challenge string, now time.Time) error {
	r.Header.Set(DigestHeader, ContentDigest(sm3.Sum(body)))
	input := fmt.Sprintf(`%s(%s);created=%d;keyid="%s";nonce="%s.%s";tag="hutong-%s"`,
		label, componentList(r), now.Unix(), s.Certificate.Digest(), challenge, rand.Text(), s.Audience)
	if !challengeSyntax.MatchString(challenge) || !inputSyntax.MatchString(input) {
		return fmt.Errorf("signing a request: the challenge %.40q or the province is malformed", challenge)
	}

	r.Header.Set(InputHeader, input)
	value, err := s.Key.SignRaw(SignatureBase(r))
	if err != nil {
		return fmt.Errorf("signing a request: %w", err)
	}

	r.Header.Set(SignatureHeader, label+byteSequence(value))
	return nil
}

const label = "hutong="

func byteSequence(b []byte) string { return ":" + base64.StdEncoding.EncodeToString(b) + ":" }

// ContentDigest returns the value of DigestHeader for a body with the SM3 digest d.
func ContentDigest(d trust.Digest) string { return "sm3=" + byteSequence(d[:]) }

// components returns the names and values that the signature of r must cover.
func components(r *http.Request) [][2]string {
	all := [][2]string{
		{"@method", r.Method},
		{"@path", cmp.Or(r.URL.EscapedPath(), "/")},
		{"@query", "?" + r.URL.RawQuery},
	}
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

// SignatureBase returns the signed message (RFC 9421, section 2.5).
func SignatureBase(r *http.Request) (base []byte) {
	for _, c := range components(r) {
		base = fmt.Appendf(base, "%q: %s\n", c[0], c[1])
	}

	return fmt.Appendf(base, `"@signature-params": %s`, strings.TrimPrefix(r.Header.Get(InputHeader), label))
}

const challengePattern = `[\w-]{1,200}\.\w{16,64}`

var (
	challengeSyntax = regexp.MustCompile(`^` + challengePattern + `$`)
	inputSyntax     = regexp.MustCompile(
		`^` + label + `\(("@method" "@path" "@query" "content-digest"(?: "content-type")?(?: "idempotency-key")?)\)` +
			`;created=([1-9]\d{0,11});keyid="([0-9a-f]{64})";nonce="(` + challengePattern +
			`)\.(\w{16,64})";tag="hutong-(\w{2,6})"$`,
	)
)

// Signed reports whether r claims a signature of this profile. Signatures of others, such as a
// gateway, have other labels.
func Signed(r *http.Request) bool { return strings.HasPrefix(r.Header.Get(InputHeader), label) }

// A Signature is the parsed form of the headers of a signed request.
type Signature struct {
	Certificate       trust.Digest // of the signer's certificate
	Created           int64        // Unix seconds
	Challenge, Random string       // the two parts of the nonce
	Audience          trust.Province
	Value             []byte // r ‖ s, 64 bytes, over SignatureBase
}

// ParseSignature reads the headers that Signer.Sign writes. It verifies nothing and accepts one
// encoding only. Its refusal is Malformed.
func ParseSignature(r *http.Request) (*Signature, error) {
	m := inputSyntax.FindStringSubmatch(strings.Join(r.Header.Values(InputHeader), ","))
	if m == nil || m[1] != componentList(r) {
		return nil, trust.BadField(
			InputHeader,
			"want the components and parameters of docs/formats/signed-request.md, in that order",
		)
	}

	s := &Signature{Challenge: m[4], Random: m[5], Audience: trust.Province(m[6])}
	s.Created, _ = strconv.ParseInt(m[2], 10, 64) // inputSyntax has checked both
	s.Certificate, _ = trust.ParseDigest(m[3])
	text := strings.Join(r.Header.Values(SignatureHeader), ",")
	s.Value, _ = base64.StdEncoding.DecodeString(strings.Trim(strings.TrimPrefix(text, label), ":"))
	if len(s.Value) != 64 || text != label+byteSequence(s.Value) {
		return nil, trust.BadField(SignatureHeader, "want r and s in 64 bytes")
	}

	return s, nil
}

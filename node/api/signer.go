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

// SignatureWindowSeconds is the largest accepted difference between a signature's time and a node's
// clock, in seconds.
const SignatureWindowSeconds = 120

// The codes with which a node refuses a signed request, in addition to those of package trust. They
// appear in Problem.Code.
const (
	// the request or its body differs from what was signed
	CodeWrongSignature trust.RefusalCode = "wrong-signature"
	// the request was signed for a different province
	CodeWrongAudience trust.RefusalCode = "wrong-audience"
	// the cluster has already seen this signature
	CodeReplayed trust.RefusalCode = "replayed"
	// the node that issued the challenge has restarted or is unreachable; sign again with a new
	// challenge
	CodeStaleChallenge trust.RefusalCode = "stale-challenge"
	// the signature's time is outside SignatureWindowSeconds
	CodeWrongTime trust.RefusalCode = "wrong-time"
	// a limit on memory or work has been reached; try again
	CodeLoginLimited trust.RefusalCode = "login-limited"
)

// The headers of a signed request.
const (
	SignatureInputHeader = "Signature-Input"
	SignatureHeader      = "Signature"
	DigestHeader         = "Content-Digest"
)

// A RequestSigner signs requests to the nodes of one province (docs/formats/signed-request.md). It
// is safe for concurrent use.
type RequestSigner struct {
	Certificate *certs.Certificate
	Key         *sm2sig.PrivateKey
	// Audience must come from the user. A node that could choose it could pass the request on to
	// another province.
	Audience trust.Province
}

// Sign adds the three headers to r, which must otherwise be complete. challenge comes from GET
// /v1/session/challenge of any node of the cluster.
func (s *RequestSigner) Sign(r *http.Request, body []byte, challenge string, now time.Time) error {
	r.Header.Set(DigestHeader, ContentDigest(sm3.Sum(body)))
	signatureInput := fmt.Sprintf(`%s(%s);created=%d;keyid="%s";nonce="%s.%s";tag="hutong-%s"`,
		signatureLabel, componentList(r), now.Unix(), s.Certificate.Digest(), challenge, rand.Text(), s.Audience)
	if !challengeSyntax.MatchString(challenge) || !signatureInputSyntax.MatchString(signatureInput) {
		return fmt.Errorf("signing a request: the challenge %.40q or the province is malformed", challenge)
	}

	r.Header.Set(SignatureInputHeader, signatureInput)
	signature, err := s.Key.SignRaw(SignatureBase(r))
	if err != nil {
		return fmt.Errorf("signing a request: %w", err)
	}

	r.Header.Set(SignatureHeader, signatureLabel+encodeByteSequence(signature))
	return nil
}

const signatureLabel = "hutong="

func encodeByteSequence(b []byte) string { return ":" + base64.StdEncoding.EncodeToString(b) + ":" }

// ContentDigest returns the value of DigestHeader for a body with the SM3 digest d.
func ContentDigest(d trust.Digest) string { return "sm3=" + encodeByteSequence(d[:]) }

// coveredComponents returns the names and values that the signature of r must cover.
func coveredComponents(r *http.Request) [][2]string {
	components := [][2]string{
		{"@method", r.Method},
		{"@path", cmp.Or(r.URL.EscapedPath(), "/")},
		{"@query", "?" + r.URL.RawQuery},
	}
	for _, name := range []string{"content-digest", "content-type", "idempotency-key"} {
		for _, value := range r.Header.Values(name) {
			components = append(components, [2]string{name, strings.Trim(value, " \t")})
		}
	}

	return components
}

func componentList(r *http.Request) string {
	var names []string
	for _, c := range coveredComponents(r) {
		names = append(names, strconv.Quote(c[0]))
	}

	return strings.Join(names, " ")
}

// SignatureBase returns the signed message (RFC 9421, section 2.5).
func SignatureBase(r *http.Request) (base []byte) {
	for _, c := range coveredComponents(r) {
		base = fmt.Appendf(base, "%q: %s\n", c[0], c[1])
	}

	return fmt.Appendf(base, `"@signature-params": %s`,
		strings.TrimPrefix(r.Header.Get(SignatureInputHeader), signatureLabel))
}

const challengePattern = `[\w-]{1,200}\.\w{16,64}`

var (
	challengeSyntax      = regexp.MustCompile(`^` + challengePattern + `$`)
	signatureInputSyntax = regexp.MustCompile(
		`^` + signatureLabel + `\(("@method" "@path" "@query" "content-digest"(?: "content-type")?(?: "idempotency-key")?)\)` +
			`;created=([1-9]\d{0,11});keyid="([0-9a-f]{64})";nonce="(` + challengePattern +
			`)\.(\w{16,64})";tag="hutong-(\w{2,6})"$`,
	)
)

// HasSignature reports whether r claims a signature of this profile. Signatures added by other
// parties, such as a gateway, have different labels.
func HasSignature(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get(SignatureInputHeader), signatureLabel)
}

// A RequestSignature is the parsed form of the headers of a signed request.
type RequestSignature struct {
	CertificateDigest trust.Digest // identifies the signer's certificate
	CreatedAt         int64        // Unix seconds
	Challenge, Random string       // the two parts of the nonce
	Audience          trust.Province
	Value             []byte // r ‖ s, 64 bytes, over SignatureBase
}

// ParseSignature reads the headers that RequestSigner.Sign writes. It verifies nothing and accepts
// one encoding only. Its refusal is Malformed.
func ParseSignature(r *http.Request) (*RequestSignature, error) {
	match := signatureInputSyntax.FindStringSubmatch(strings.Join(r.Header.Values(SignatureInputHeader), ","))
	if match == nil || match[1] != componentList(r) {
		return nil, trust.BadField(SignatureInputHeader,
			"must list the components and parameters specified in docs/formats/signed-request.md, in that order")
	}

	s := &RequestSignature{Challenge: match[4], Random: match[5], Audience: trust.Province(match[6])}
	s.CreatedAt, _ = strconv.ParseInt(match[2], 10, 64) // signatureInputSyntax has checked both
	s.CertificateDigest, _ = trust.ParseDigest(match[3])
	headerValue := strings.Join(r.Header.Values(SignatureHeader), ",")
	s.Value, _ = base64.StdEncoding.DecodeString(strings.Trim(strings.TrimPrefix(headerValue, signatureLabel), ":"))
	if len(s.Value) != 64 || headerValue != signatureLabel+encodeByteSequence(s.Value) {
		return nil, trust.BadField(SignatureHeader, "must contain r and s in 64 bytes")
	}

	return s, nil
}

package eseal

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// A TimeStamp is a time-stamp token (RFC 3161; GM/T 0033 with SM3 and SM2), in which a third party
// attests that a value existed.
type TimeStamp struct {
	Time trust.Time // genTime

	imprint []byte            // digest of the stamped value
	digest  digests.Algorithm // its algorithm
	token   *Message
}

// ParseTimeStamp parses a token or a TimeStampResp that contains one. It is strict: genTime must
// have a zone and the imprint must be an SM3 or SHA-2 digest. The signed content type must be
// TSTInfo, so that no other signed message can pass as a time stamp.
func ParseTimeStamp(der []byte) (*TimeStamp, error) {
	s, imprint, r := readToken(der)
	switch m := s.token; {
	case r.err != nil:
		return nil, r.err
	case m.attributes == nil || m.contentType != oidTSTInfo:
		r.malformed("time stamp: the signed content type is not TSTInfo")
	case !m.digestAlgorithm.Accepted():
		r.fail(ErrAlgorithm)
	case !NewContent(nil, m.Content).hasDigest(m.digestAlgorithm, m.digest, nil):
		r.malformed("time stamp: messageDigest does not match the content")
	case len(r.defects) != 0:
		r.malformed("genTime, want a GeneralizedTime with a zone")
	}

	s.digest = imprint.digestAlgorithm("messageImprint algorithm")
	s.imprint = imprint.octets("hashedMessage")
	imprint.end("messageImprint")
	if !s.digest.Accepted() {
		r.fail(ErrAlgorithm)
	} else if len(s.imprint) != s.digest.Size() {
		r.malformed("messageImprint of %d bytes, want %d", len(s.imprint), s.digest.Size())
	}

	// accuracy, ordering, nonce, tsa, extensions
	for _, t := range []asn1.Tag{asn1.SEQUENCE, asn1.BOOLEAN, asn1.INTEGER, tag(0), tag(1)} {
		r.optional(t, "TSTInfo after genTime")
	}

	r.end("TSTInfo")
	return result(s, r)
}

// readToken reads a token, or a TimeStampResp that grants one, up to genTime. It returns readers
// for messageImprint and for the rest of TSTInfo. Their findings contain any error, and the defects
// of genTime.
func readToken(der []byte) (s *TimeStamp, imprint, rest reader) {
	r := new(findings).openBER(der, "time stamp")
	if r.peek(asn1.SEQUENCE) {
		status := r.sequence("PKIStatusInfo")
		if code := status.integer("PKIStatus"); code != 0 && code != 1 {
			r.malformed("PKIStatus, want granted")
		}

		der = r.rest
	}

	if r.err != nil {
		return new(TimeStamp), r, r
	}

	token, err := ParseMessage(der)
	if err != nil {
		r.fail(err)
		return new(TimeStamp), r, r
	}

	r = new(findings).open(token.Content, "TSTInfo")
	if r.integer("TSTInfo version") != 1 {
		r.malformed("TSTInfo version, want 1")
	}

	r.oid("TSTInfo policy")
	imprint = r.sequence("messageImprint")
	r.enter(asn1.INTEGER, "TSTInfo serialNumber")
	s = &TimeStamp{Time: r.time(asn1.GeneralizedTime, "genTime"), token: token}
	return s, imprint, r
}

// Covers reports whether the stamp was made over value.
func (s *TimeStamp) Covers(value []byte) bool {
	return NewContent(nil, value).hasDigest(s.digest, s.imprint, nil)
}

// IsSigner reports whether the token names c as its signer.
func (s *TimeStamp) IsSigner(c *certs.Certificate) bool { return s.token.IsSigner(c) }

// Certificates returns the readable certificates that the token carries.
func (s *TimeStamp) Certificates() (all []*certs.Certificate) {
	for _, der := range s.token.Certificates {
		if c, err := certs.Parse(der); err == nil {
			all = append(all, c)
		}
	}

	return all
}

// Verify checks the token's signature under the key of authority. The caller must check that the
// certificate allows time stamping. The errors are ErrSignature and ErrAlgorithm.
func (s *TimeStamp) Verify(authority *certs.Certificate) error {
	b := s.token.signed(NewContent(nil))
	return b.Verify(authority)
}

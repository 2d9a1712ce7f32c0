package eseal

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// A Timestamp is a timestamp token (RFC 3161; GM/T 0033 with SM3 and SM2), in which a third party
// attests that a value existed.
type Timestamp struct {
	Time trust.Time // genTime

	imprint          []byte // digest of the stamped value
	imprintAlgorithm digests.Algorithm
	token            *Message
}

// ParseTimestamp parses a token or a TimeStampResp that contains one. It is strict: genTime must
// have a zone and the imprint must be an SM3 or SHA-2 digest. The signed content type must be
// TSTInfo, so that no other signed message can pass as a timestamp.
func ParseTimestamp(der []byte) (*Timestamp, error) {
	stamp, imprintReader, r := readTimestampToken(der)
	switch token := stamp.token; {
	case r.err != nil:
		return nil, r.err
	case token.signedAttributes == nil || token.contentType != oidTSTInfo:
		r.failMalformed("timestamp: the signed content type is not TSTInfo")
	case !token.digestAlgorithm.IsAccepted():
		r.fail(ErrAlgorithm)
	case !NewContent(nil, token.Content).hasDigest(token.digestAlgorithm, token.messageDigest, nil):
		r.failMalformed("timestamp: messageDigest does not match the content")
	case len(r.defects) != 0:
		r.failMalformed("genTime: expected a GeneralizedTime with a zone")
	}

	stamp.imprintAlgorithm = imprintReader.readDigestAlgorithm("messageImprint algorithm")
	stamp.imprint = imprintReader.readOctets("hashedMessage")
	imprintReader.expectEnd("messageImprint")
	if !stamp.imprintAlgorithm.IsAccepted() {
		r.fail(ErrAlgorithm)
	} else if len(stamp.imprint) != stamp.imprintAlgorithm.Size() {
		r.failMalformed("messageImprint: size is %d bytes, expected %d",
			len(stamp.imprint), stamp.imprintAlgorithm.Size())
	}

	// Skip accuracy, ordering, nonce, tsa and extensions.
	for _, t := range []asn1.Tag{asn1.SEQUENCE, asn1.BOOLEAN, asn1.INTEGER, contextTag(0), contextTag(1)} {
		r.enterOptional(t, "TSTInfo after genTime")
	}

	r.expectEnd("TSTInfo")
	return valueOrError(stamp, r)
}

// readTimestampToken reads a token, or a TimeStampResp that grants one, up to genTime. It returns
// readers for messageImprint and for the rest of TSTInfo. Their parseState contains any error, and
// the defects of genTime.
func readTimestampToken(der []byte) (stamp *Timestamp, imprint, rest reader) {
	r := new(parseState).openBER(der, "encoded timestamp")
	if r.nextHasTag(asn1.SEQUENCE) {
		status := r.readSequence("PKIStatusInfo")
		if code := status.readInteger("PKIStatus"); code != 0 && code != 1 {
			r.failMalformed("PKIStatus: expected granted")
		}

		der = r.rest
	}

	if r.err != nil {
		return new(Timestamp), r, r
	}

	token, err := ParseMessage(der)
	if err != nil {
		r.fail(err)
		return new(Timestamp), r, r
	}

	r = new(parseState).openDER(token.Content, "TSTInfo")
	if r.readInteger("TSTInfo version") != 1 {
		r.failMalformed("TSTInfo version: must be 1")
	}

	r.readOID("TSTInfo policy")
	imprint = r.readSequence("messageImprint")
	r.enter(asn1.INTEGER, "TSTInfo serialNumber")
	stamp = &Timestamp{Time: r.readTime(asn1.GeneralizedTime, "genTime"), token: token}
	return stamp, imprint, r
}

// Covers reports whether the stamp was made over value.
func (t *Timestamp) Covers(value []byte) bool {
	return NewContent(nil, value).hasDigest(t.imprintAlgorithm, t.imprint, nil)
}

// IsSigner reports whether the token names c as its signer.
func (t *Timestamp) IsSigner(c *certs.Certificate) bool { return t.token.IsSigner(c) }

// Certificates returns the readable certificates that the token carries.
func (t *Timestamp) Certificates() (certificates []*certs.Certificate) {
	for _, der := range t.token.Certificates {
		if c, err := certs.Parse(der); err == nil {
			certificates = append(certificates, c)
		}
	}

	return certificates
}

// Verify checks the token's signature under the key of timestamper. The caller must check that the
// certificate allows timestamping. The errors are ErrSignature and ErrAlgorithm.
func (t *Timestamp) Verify(timestamper *certs.Certificate) error {
	data := t.token.signedData()
	return data.Verify(timestamper)
}

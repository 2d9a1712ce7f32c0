package eseal

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

const (
	oidSignedData       = "1.2.156.10197.6.1.4.2.2"
	oidSignedDataPKCS7  = "1.2.840.113549.1.7.2"
	oidData             = "1.2.156.10197.6.1.4.2.1"
	oidDataPKCS7        = "1.2.840.113549.1.7.1"
	oidTSTInfo          = "1.2.840.113549.1.9.16.1.4"
	oidZero             = "0.0"
	oidContentType      = "1.2.840.113549.1.9.3"
	oidMessageDigest    = "1.2.840.113549.1.9.4"
	oidSigningTime      = "1.2.840.113549.1.9.5"
	oidTimeStampToken   = "1.2.840.113549.1.9.16.2.14"
	maxSignedAttributes = MaxSealSize // bytes; they may contain a seal or CRLs
)

// A Message is a signed message of GB/T 35275, PKCS #7 or CMS with one signer. Its fields are
// read-only.
type Message struct {
	Content      []byte   // nil if the message is detached
	Certificates [][]byte // DER, in their original order
	Issuer       []byte   // issuer name of the signer's certificate, in DER; nil if the message names a key instead
	Serial       []byte   // content octets of its serial number
	Time         trust.Time
	Defects      []Defect

	attributes  []byte // DER with the tag of a SET; nil: none
	digest      []byte // messageDigest of the attributes
	contentType string // from the attributes; "" if absent
	keyID       []byte // the signer's subjectKeyIdentifier, if Issuer is nil
	timeStamp   []byte // an unsigned attribute; nil if absent

	digestAlgorithm digests.Algorithm
	algorithm       string // OID
	value           []byte
}

// ParseMessage parses a ContentInfo with SignedData. It accepts the content types of GB/T 35275 and
// PKCS #7.
func ParseMessage(der []byte) (*Message, error) {
	r := within(der, MaxSize, "signed message").openBER(der, "signed message")
	return result(readMessage(r), r)
}

func readMessage(r reader) *Message {
	if kind := r.oid("contentType"); kind != oidSignedData && kind != oidSignedDataPKCS7 {
		r.malformed("contentType %.40s, want signedData", kind)
	}

	wrapped := r.enter(tag(0), "content of the signed message")
	r.end("signed message")
	data := r.openBER(wrapped.rest, "SignedData")

	// time stamps use 3 and 4
	if version := data.integer("SignedData version"); version != 1 && version != 3 && version != 4 {
		r.malformed("SignedData version, want 1, 3 or 4")
	}

	announced := data.enter(asn1.SET, "digestAlgorithms").apart()
	m := &Message{Content: readContent(data.sequence("contentInfo"))}
	m.readCertificates(data.optional(tag(0), "certificates"))
	data.optional(tag(1), "crls")
	signers := data.enter(asn1.SET, "signerInfos")
	data.end("SignedData")
	if n := signers.count(); n > 1 {
		r.fail(credential.UnacceptedFormError("a signed message with several signers"))
	} else if n != 1 {
		r.malformed("signerInfos: %d signers, want 1", n)
	}

	m.readSigner(signers.sequence("SignerInfo"))
	for n := 0; announced.more() && n < maxAttributes; n++ { // nobody signs this set, and it may be empty
		if announced.digestAlgorithm("digestAlgorithms") != m.digestAlgorithm {
			r.note(StrayDigest)
		}
	}

	signed := m.signed(NewContent(nil))
	m.Defects = append(r.defects, signed.defects()...)
	return m
}

// readContent reads contentInfo. It returns nil for a detached message, which some signers write
// with an empty content.
func readContent(r reader) (content []byte) {
	switch kind := r.oid("contentInfo type"); kind {
	case oidData, oidDataPKCS7, oidTSTInfo:
	case oidZero:
		r.note(ContentTypeZero)
	default:
		r.malformed("contentInfo type %.40s, want data", kind)
	}

	wrapped := r.optional(tag(0), "contentInfo content")
	r.end("contentInfo")
	switch {
	case !wrapped.more():
	case wrapped.peek(asn1.OCTET_STRING | constructed):
		content = wrapped.pieces("contentInfo content")
	default: // PKCS #7 allows any type
		content = wrapped.enter(asn1.Tag(wrapped.rest[0]), "contentInfo content").rest
	}

	wrapped.end("contentInfo content")
	if len(content) == 0 {
		return nil
	}

	return content
}

func (m *Message) readCertificates(list reader) {
	for n := 0; list.more(); n++ {
		switch {
		case n == maxMessageCerts:
			list.tooLarge("more than %d certificates in a signed message", maxMessageCerts)
		case list.peek(tag(1)), list.peek(tag(2)): // time-stamping devices add attribute certificates
			list.enter(asn1.Tag(list.rest[0]), "certificates")
		default:
			_, certificate := list.element(asn1.SEQUENCE, "certificates")
			m.Certificates = append(m.Certificates, certificate)
		}
	}
}

func (m *Message) readSigner(r reader) {
	switch r.integer("SignerInfo version") {
	case 1:
		name := r.sequence("issuerAndSerialNumber")
		_, m.Issuer = name.element(asn1.SEQUENCE, "issuer")
		m.Serial = name.enter(asn1.INTEGER, "serialNumber").rest
		name.end("issuerAndSerialNumber")
	case 3:
		m.keyID = r.enter(asn1.Tag(0).ContextSpecific(), "subjectKeyIdentifier").rest
	default:
		r.malformed("SignerInfo version, want 1 or 3")
	}

	m.digestAlgorithm = r.digestAlgorithm("digestAlgorithm")
	if r.peek(tag(0)) {
		r.ber = false // their encoding is signed
		m.readAttributes(r.element(tag(0), "authenticatedAttributes"))
		r.ber = true
	}

	m.algorithm = r.oid("digestEncryptionAlgorithm")
	m.value = r.pieces("encryptedDigest")
	m.readTimeStamp(r.optional(tag(1), "unauthenticatedAttributes").apart())
	r.end("SignerInfo")
}

// readTimeStamp finds the first time stamp among the unsigned attributes (RFC 3161, appendix A). It
// stops at a malformed one.
func (m *Message) readTimeStamp(r reader) {
	for n := 0; r.more() && n < maxAttributes && m.timeStamp == nil; n++ {
		if attribute := r.sequence("attribute"); attribute.oid("attribute type") == oidTimeStampToken {
			values := attribute.enter(asn1.SET, "attribute values")
			_, m.timeStamp = values.element(asn1.SEQUENCE, "timeStamp")
		}
	}
}

// readAttributes keeps the attributes exactly as encoded. Real signers do not sort the SET, so
// re-encoding would change the signed bytes.
func (m *Message) readAttributes(r reader, raw []byte) {
	if len(raw) > maxSignedAttributes {
		r.tooLarge("attributes of %d bytes, want at most %d", len(raw), maxSignedAttributes)
	}

	if r.err != nil {
		return
	}

	m.attributes = bytes.Clone(raw)
	m.attributes[0] = byte(asn1.SET)
	seen := make(map[string]bool)
	for r.more() {
		attribute := r.sequence("attribute")
		kind := attribute.oid("attribute type")
		values := attribute.enter(asn1.SET, "attribute values")
		attribute.end("attribute")
		if seen[kind] || len(seen) == maxAttributes {
			r.malformed("authenticatedAttributes: duplicate %s, or more than %d attributes", kind, maxAttributes)
		}

		seen[kind] = true
		switch kind {
		case oidMessageDigest:
			m.digest = values.octets("messageDigest")
			values.end("messageDigest")
		case oidContentType:
			m.contentType = values.oid("contentType")
			values.end("contentType")
		case oidSigningTime:
			m.Time = values.time(asn1.UTCTime, "signingTime")
			values.end("signingTime")
		}
	}

	if m.digest == nil {
		r.malformed("authenticatedAttributes: no messageDigest")
	}
}

// IsSigner reports whether the message names c as its signer. Some vendors re-encode the issuer
// name, so the order and the string types may differ.
func (m *Message) IsSigner(c *certs.Certificate) bool {
	if m.Issuer == nil {
		return len(m.keyID) > 0 && bytes.Equal(m.keyID, c.SubjectKeyID)
	}

	serial := c.SerialDER[2:]
	own := m.Serial
	for len(own) > 1 && ((own[0] == 0 && own[1] < 0x80) || (own[0] == 0xff && own[1] >= 0x80)) {
		own = own[1:]
	}

	return bytes.Equal(own, serial) && (bytes.Equal(m.Issuer, c.RawIssuer) || certs.SameName(m.Issuer, c.RawIssuer))
}

// NamesExactly reports whether the issuer name and serial number in the message, if any, match
// those of c byte for byte.
func (m *Message) NamesExactly(c *certs.Certificate) bool {
	return m.Issuer == nil || (bytes.Equal(m.Issuer, c.RawIssuer) && bytes.Equal(m.Serial, c.SerialDER[2:]))
}

// checkContent implements Value.CheckContent. The message must be detached, contain c, or contain
// the digest of c. If it has attributes, their messageDigest must match.
func (m *Message) checkContent(c *Content, signer *certs.Certificate) error {
	if signed := m.signed(NewContent(nil)); signed.accepted() == "" {
		return ErrAlgorithm
	}

	if m.Content != nil {
		if !c.equals(m.Content) && !c.hasDigest(m.digestAlgorithm, m.Content, signer) {
			return ErrContent
		}

		c = NewContent(c.budget, m.Content)
	}

	if m.attributes != nil && !c.hasDigest(m.digestAlgorithm, m.digest, signer) {
		return ErrContent
	}

	return nil
}

// signed returns the signed bytes: the attributes if present, otherwise the message's content,
// otherwise c. The signature only vouches for c if checkContent accepts it.
func (m *Message) signed(c *Content) Signed {
	b := Signed{algorithm: m.algorithm, digest: m.digestAlgorithm, value: m.value}
	if len(m.Content) == sha1Size { // adbe.pkcs7.sha1: whatever signs it, only SHA-1 ties it to the document
		b.digest = digests.SHA1
	}

	switch {
	case m.attributes != nil:
		b.Message = m.attributes
	case m.Content != nil:
		b.Message = m.Content
	default:
		b.Message = c.joined()
	}

	return b
}

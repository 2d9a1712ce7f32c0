package eseal

import (
	"bytes"
	"encoding/base64"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

const (
	oidSignedData           = "1.2.156.10197.6.1.4.2.2"
	oidSignedDataPKCS7      = "1.2.840.113549.1.7.2"
	oidData                 = "1.2.156.10197.6.1.4.2.1"
	oidDataPKCS7            = "1.2.840.113549.1.7.1"
	oidTSTInfo              = "1.2.840.113549.1.9.16.1.4"
	oidZero                 = "0.0"
	oidContentType          = "1.2.840.113549.1.9.3"
	oidMessageDigest        = "1.2.840.113549.1.9.4"
	oidSigningTime          = "1.2.840.113549.1.9.5"
	oidTimestampToken       = "1.2.840.113549.1.9.16.2.14"
	maxSignedAttributesSize = MaxSealSize // bytes; they may contain a seal or CRLs
)

// A Message is a signed message of GB/T 35275, PKCS #7 or CMS with one signer. Its fields are
// read-only.
type Message struct {
	Content      []byte   // nil if the message is detached
	Certificates [][]byte // DER, in their original order
	Issuer       []byte   // issuer name of the signer's certificate, in DER; nil if the message names a key instead
	Serial       []byte   // content octets of its serial number
	SigningTime  trust.Time
	Defects      []Defect

	signedAttributes []byte // DER with the tag of a SET; nil if absent
	messageDigest    []byte // messageDigest of the attributes
	contentType      string // from the attributes; "" if absent
	keyID            []byte // the signer's subjectKeyIdentifier, if Issuer is nil
	timestamp        []byte // an unsigned attribute; nil if absent

	digestAlgorithm digests.Algorithm
	signatureOID    string // of the signature algorithm
	signature       []byte
}

// ParseMessage parses a ContentInfo with SignedData. It accepts the content types of GB/T 35275 and
// PKCS #7.
func ParseMessage(der []byte) (*Message, error) {
	r := newParseState(der, MaxValueSize, "signed message").openBER(der, "signed message")
	return valueOrError(readMessage(r), r)
}

func readMessage(r reader) *Message {
	if contentType := r.readOID("contentType"); contentType != oidSignedData && contentType != oidSignedDataPKCS7 {
		r.failMalformed("contentType %.40s: expected signedData", contentType)
	}

	wrapped := r.enter(contextTag(0), "content of the signed message")
	r.expectEnd("signed message")
	signedData := r.openBER(wrapped.rest, "SignedData")

	// Timestamps use versions 3 and 4.
	if version := signedData.readInteger("SignedData version"); version != 1 && version != 3 && version != 4 {
		r.failMalformed("SignedData version: must be 1, 3 or 4")
	}

	declaredDigests := signedData.enter(asn1.SET, "digestAlgorithms").withNewState()
	m := &Message{Content: readContent(signedData.readSequence("contentInfo"))}
	m.readCertificates(signedData.enterOptional(contextTag(0), "certificates"))
	signedData.enterOptional(contextTag(1), "crls")
	signers := signedData.enter(asn1.SET, "signerInfos")
	signedData.expectEnd("SignedData")
	if n := signers.countElements(); n > 1 {
		r.fail(credential.UnacceptedFormError("a signed message with several signers"))
	} else if n != 1 {
		r.failMalformed("signerInfos: found %d signers, expected 1", n)
	}

	m.readSigner(signers.readSequence("SignerInfo"))
	for n := 0; declaredDigests.hasMore() && n < maxAttributes; n++ { // this set is unsigned, and may be empty
		if declaredDigests.readDigestAlgorithm("digestAlgorithms") != m.digestAlgorithm {
			r.addDefect(StrayDigest)
		}
	}

	signed := m.signedData()
	m.Defects = append(r.defects, signed.defects()...)
	return m
}

// readContent reads contentInfo. It returns nil for a detached message, which some signers write
// with an empty content.
func readContent(r reader) (content []byte) {
	switch contentType := r.readOID("contentInfo type"); contentType {
	case oidData, oidDataPKCS7, oidTSTInfo:
	case oidZero:
		r.addDefect(ContentTypeZero)
	default:
		r.failMalformed("contentInfo type %.40s: expected data", contentType)
	}

	wrapper := r.enterOptional(contextTag(0), "contentInfo content")
	r.expectEnd("contentInfo")
	switch {
	case !wrapper.hasMore():
	case wrapper.nextHasTag(asn1.OCTET_STRING | constructedBit):
		content = wrapper.readChunkedOctets("contentInfo content")
	default: // PKCS #7 allows any type
		content = wrapper.enter(asn1.Tag(wrapper.rest[0]), "contentInfo content").rest
	}

	wrapper.expectEnd("contentInfo content")
	if len(content) == 0 {
		return nil
	}

	return content
}

func (m *Message) readCertificates(list reader) {
	for n := 0; list.hasMore(); n++ {
		switch {
		case n == maxMessageCerts:
			list.failTooLarge("more than %d certificates in a signed message", maxMessageCerts)
		case list.nextHasTag(contextTag(1)), list.nextHasTag(contextTag(2)):
			// timestamping devices add attribute certificates
			list.enter(asn1.Tag(list.rest[0]), "certificates")
		default:
			_, certificate := list.readElement(asn1.SEQUENCE, "certificates")
			m.Certificates = append(m.Certificates, certificate)
		}
	}
}

func (m *Message) readSigner(r reader) {
	switch r.readInteger("SignerInfo version") {
	case 1:
		issuerAndSerial := r.readSequence("issuerAndSerialNumber")
		_, m.Issuer = issuerAndSerial.readElement(asn1.SEQUENCE, "issuer")
		m.Serial = issuerAndSerial.enter(asn1.INTEGER, "serialNumber").rest
		issuerAndSerial.expectEnd("issuerAndSerialNumber")
	case 3:
		m.keyID = r.enter(asn1.Tag(0).ContextSpecific(), "subjectKeyIdentifier").rest
	default:
		r.failMalformed("SignerInfo version: must be 1 or 3")
	}

	m.digestAlgorithm = r.readDigestAlgorithm("digestAlgorithm")
	if r.nextHasTag(contextTag(0)) {
		r.allowBER = false // the encoding of the attributes is signed
		m.readSignedAttributes(r.readElement(contextTag(0), "authenticatedAttributes"))
		r.allowBER = true
	}

	m.signatureOID = r.readOID("digestEncryptionAlgorithm")
	m.signature = r.readChunkedOctets("encryptedDigest")
	m.readTimestamp(r.enterOptional(contextTag(1), "unauthenticatedAttributes").withNewState())
	r.expectEnd("SignerInfo")
}

// readTimestamp finds the first timestamp among the unsigned attributes (RFC 3161, appendix A). It
// stops at a malformed attribute.
func (m *Message) readTimestamp(r reader) {
	for n := 0; r.hasMore() && n < maxAttributes && m.timestamp == nil; n++ {
		if attribute := r.readSequence("attribute"); attribute.readOID("attribute type") == oidTimestampToken {
			values := attribute.enter(asn1.SET, "attribute values")
			_, m.timestamp = values.readElement(asn1.SEQUENCE, "timeStamp")
		}
	}
}

// readSignedAttributes keeps the attributes exactly as encoded. Real signers do not sort the SET,
// so re-encoding would change the signed bytes.
func (m *Message) readSignedAttributes(r reader, raw []byte) {
	if len(raw) > maxSignedAttributesSize {
		r.failTooLarge("size of the attributes is %d bytes, must be at most %d", len(raw), maxSignedAttributesSize)
	}

	if r.err != nil {
		return
	}

	m.signedAttributes = bytes.Clone(raw)
	m.signedAttributes[0] = byte(asn1.SET)
	seenTypes := make(map[string]bool)
	for r.hasMore() {
		attribute := r.readSequence("attribute")
		attributeType := attribute.readOID("attribute type")
		values := attribute.enter(asn1.SET, "attribute values")
		attribute.expectEnd("attribute")
		if seenTypes[attributeType] || len(seenTypes) == maxAttributes {
			r.failMalformed("authenticatedAttributes: duplicate %s, or more than %d attributes",
				attributeType, maxAttributes)
		}

		seenTypes[attributeType] = true
		switch attributeType {
		case oidMessageDigest:
			m.messageDigest = values.readOctets("messageDigest")
			values.expectEnd("messageDigest")
		case oidContentType:
			m.contentType = values.readOID("contentType")
			values.expectEnd("contentType")
		case oidSigningTime:
			m.SigningTime = values.readTime(asn1.UTCTime, "signingTime")
			values.expectEnd("signingTime")
		}
	}

	if m.messageDigest == nil {
		r.failMalformed("authenticatedAttributes: missing messageDigest")
	}
}

// IsSigner reports whether the message names cert as its signer. Some vendors re-encode the issuer
// name, so the order and the string types may differ.
func (m *Message) IsSigner(cert *certs.Certificate) bool {
	if m.Issuer == nil {
		return len(m.keyID) > 0 && bytes.Equal(m.keyID, cert.SubjectKeyID)
	}

	certSerial := cert.SerialDER[2:]
	messageSerial := m.Serial
	for len(messageSerial) > 1 &&
		((messageSerial[0] == 0 && messageSerial[1] < 0x80) || (messageSerial[0] == 0xff && messageSerial[1] >= 0x80)) {
		messageSerial = messageSerial[1:]
	}

	return bytes.Equal(messageSerial, certSerial) &&
		(bytes.Equal(m.Issuer, cert.RawIssuer) || certs.SameNameIgnoringOrder(m.Issuer, cert.RawIssuer))
}

// MatchesSignerExactly reports whether the issuer name and serial number in the message, if any,
// match those of cert byte for byte.
func (m *Message) MatchesSignerExactly(cert *certs.Certificate) bool {
	return m.Issuer == nil || (bytes.Equal(m.Issuer, cert.RawIssuer) && bytes.Equal(m.Serial, cert.SerialDER[2:]))
}

// checkContent implements Value.CheckContent. The message must be detached, contain content, or
// contain the digest of content. If it has attributes, their messageDigest must match.
func (m *Message) checkContent(content *Content, signer *certs.Certificate) error {
	if signed := m.signedData(); signed.acceptedAlgorithm() == "" {
		return ErrAlgorithm
	}

	if m.Content != nil {
		if !content.equals(m.Content) && !content.hasDigest(m.digestAlgorithm, m.embeddedDigest(), signer) {
			return ErrContentMismatch
		}

		content = NewContent(content.budget, m.Content)
	}

	if m.signedAttributes != nil && !content.hasDigest(m.digestAlgorithm, m.messageDigest, signer) {
		return ErrContentMismatch
	}

	return nil
}

// embeddedDigest interprets the message's content as a digest. ofdrw (commit dc118137,
// GBT35275DSContainer.setEnableFileHashBase64) can sign the digest as base64 text, because some
// readers accept only that. Only the exact, padded encoding is decoded.
func (m *Message) embeddedDigest() []byte {
	if !m.digestAlgorithm.IsAccepted() || len(m.Content) != base64.StdEncoding.EncodedLen(m.digestAlgorithm.Size()) {
		return m.Content
	}

	digest, err := base64.StdEncoding.Strict().AppendDecode(nil, m.Content)
	if err != nil {
		return m.Content
	}

	return digest
}

// signedData returns the signed bytes: the attributes if present, otherwise the message's content.
// Message is nil if the message has neither, because it then signs the document's content directly.
func (m *Message) signedData() SignedData {
	data := SignedData{signatureOID: m.signatureOID, digestAlgorithm: m.digestAlgorithm, encodedSignature: m.signature}
	if len(m.Content) == sha1Size { // adbe.pkcs7.sha1: whatever signs it, only SHA-1 ties it to the document
		data.digestAlgorithm = digests.SHA1
	}

	data.Message = m.Content
	if m.signedAttributes != nil {
		data.Message = m.signedAttributes
	}

	return data
}

package eseal

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

const (
	oidSignedData       = "1.2.156.10197.6.1.4.2.2"
	oidSignedDataPKCS7  = "1.2.840.113549.1.7.2"
	oidData             = "1.2.156.10197.6.1.4.2.1"
	oidDataPKCS7        = "1.2.840.113549.1.7.1"
	oidTSTInfo          = "1.2.840.113549.1.9.16.1.4"
	oidContentType      = "1.2.840.113549.1.9.3"
	oidMessageDigest    = "1.2.840.113549.1.9.4"
	oidSigningTime      = "1.2.840.113549.1.9.5"
	maxSignedAttributes = 1 << 20 // bytes
)

// A Message is a GB/T 35275 signed message with one signer. Its fields are read-only.
type Message struct {
	Content      []byte   // nil if the message is detached
	Certificates [][]byte // DER, in their original order
	Issuer       []byte   // issuer name of the signer's certificate, in DER
	Serial       []byte   // content octets of its serial number
	Time         trust.Time
	Defects      []Defect

	attributes  []byte // DER with the tag of a SET; nil: none
	digest      []byte // messageDigest of the attributes
	contentType string // from the attributes; "" if absent
	algorithm   string
	value       []byte
}

// ParseMessage parses a ContentInfo with SignedData. It accepts the content types of GB/T 35275 and PKCS #7.
func ParseMessage(der []byte) (*Message, error) {
	r := open(der, MaxSize, "signed message")
	return result(readMessage(r), r)
}

func readMessage(r reader) *Message {
	if kind := r.oid("contentType"); kind != oidSignedData && kind != oidSignedDataPKCS7 {
		r.malformed("contentType %.40s, want signedData", kind)
	}
	wrapped := r.enter(tag(0), "content of the signed message")
	r.end("signed message")
	data := r.open(wrapped.rest, "SignedData")
	if version := data.integer("SignedData version"); version != 1 && version != 3 { // time stamps use version 3
		r.malformed("SignedData version, want 1")
	}
	for algorithms := data.enter(asn1.SET, "digestAlgorithms"); algorithms.more(); { // may be empty
		if !isSM3(algorithms.oid("digestAlgorithms")) {
			r.malformed("digestAlgorithms, want SM3")
		}
	}
	m := &Message{Content: readContent(data.sequence("contentInfo"))}
	for list := data.optional(tag(0), "certificates"); list.more(); {
		if len(m.Certificates) == maxMessageCerts {
			r.tooLarge("more than %d certificates in a signed message", maxMessageCerts)
		}
		_, certificate := list.element(asn1.SEQUENCE, "certificates")
		m.Certificates = append(m.Certificates, certificate)
	}
	data.optional(tag(1), "crls")
	signers := data.enter(asn1.SET, "signerInfos")
	data.end("SignedData")
	if n := signers.count(); n != 1 {
		r.malformed("signerInfos: %d signers, want 1", n)
	}
	m.readSigner(signers.sequence("SignerInfo"))
	signed := m.signed(NewContent(nil))
	m.Defects = append(r.defects, signed.defects()...)
	return m
}

// readContent reads contentInfo. It returns nil for a detached message.
func readContent(r reader) []byte {
	if kind := r.oid("contentInfo type"); kind != oidData && kind != oidDataPKCS7 && kind != oidTSTInfo {
		r.malformed("contentInfo type %.40s, want data", kind)
	}
	if !r.more() {
		return nil
	}
	wrapped := r.enter(tag(0), "contentInfo content").rest
	r.end("contentInfo")
	var content cryptobyte.String
	if !wrapped.ReadAnyASN1(&content, nil) || !wrapped.Empty() {
		r.malformed("contentInfo content")
	}
	return append([]byte{}, content...) // non-nil even if empty
}

func (m *Message) readSigner(r reader) {
	if r.integer("SignerInfo version") != 1 {
		r.malformed("SignerInfo version, want 1")
	}
	name := r.sequence("issuerAndSerialNumber")
	_, m.Issuer = name.element(asn1.SEQUENCE, "issuer")
	m.Serial = name.enter(asn1.INTEGER, "serialNumber").rest
	name.end("issuerAndSerialNumber")
	digest := r.oid("digestAlgorithm")
	if r.peek(tag(0)) {
		m.readAttributes(r.element(tag(0), "authenticatedAttributes"))
	}
	m.algorithm = r.oid("digestEncryptionAlgorithm")
	m.value = r.octets("encryptedDigest")
	r.optional(tag(1), "unauthenticatedAttributes")
	r.end("SignerInfo")
	if !isSM3(digest) {
		m.algorithm = digest // verify then returns ErrAlgorithm
	}
}

// readAttributes keeps the attributes exactly as encoded. Real signers do not sort the SET, so re-encoding would change the signed bytes.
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

// IsSigner reports whether the message names c as its signer. Some vendors re-encode the issuer name, so the order and the string types
// may differ.
func (m *Message) IsSigner(c *certs.Certificate) bool {
	serial := c.SerialDER[2:]
	own := m.Serial
	for len(own) > 1 && (own[0] == 0 && own[1] < 0x80 || own[0] == 0xff && own[1] >= 0x80) {
		own = own[1:]
	}
	return bytes.Equal(own, serial) && (bytes.Equal(m.Issuer, c.RawIssuer) || certs.SameName(m.Issuer, c.RawIssuer))
}

// NamesExactly reports whether the issuer name and serial number in the message match those of c byte for byte.
func (m *Message) NamesExactly(c *certs.Certificate) bool {
	return bytes.Equal(m.Issuer, c.RawIssuer) && bytes.Equal(m.Serial, c.SerialDER[2:])
}

// checkContent returns ErrContent unless the message is about c. The message must be detached, contain c, or contain the SM3 of c, as
// one government authority's messages do. If it has attributes, their messageDigest must match.
func (m *Message) checkContent(c *Content) error {
	if m.Content != nil {
		if !c.equals(m.Content) && !c.hasSum(oidSM3, m.Content) {
			return ErrContent
		}
		c = NewContent(c.budget, m.Content)
	}
	if m.attributes != nil && !c.hasSum(oidSM3, m.digest) {
		return ErrContent
	}
	return nil
}

// signed returns the signed bytes: the attributes if present, otherwise the message's content, otherwise c. The signature only vouches
// for c if checkContent accepts it.
func (m *Message) signed(c *Content) Signed {
	b := Signed{algorithm: m.algorithm, value: m.value}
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

package certs_test

import (
	stdasn1 "encoding/asn1"
	"slices"
	"testing"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A certDraft is a hand-built certificate, which may be malformed.
type certDraft struct {
	version         int    // 0 for v1; −1 leaves it out
	serial          []byte // content of the INTEGER
	algorithm       []byte // whole AlgorithmIdentifier
	outerAlgorithm  []byte // the unsigned one, if it is to differ
	issuer          []byte
	subject         []byte
	validity        []byte
	spki            []byte
	extensions      []extension
	afterTBS        []byte                  // inside tbsCertificate, at its end
	afterSignature  []byte                  // inside the certificate, after the signature
	encodeSignature func(der []byte) []byte // encodes the signature; nil means DER
}

// The ASN.1 tags of hand-built values.
const (
	tagInteger         = 2
	tagBitString       = 3
	tagOctetString     = 4
	tagUTF8String      = 12
	tagPrintableString = 19
	tagIA5String       = 22
	tagUTCTime         = 23
	tagGeneralizedTime = 24
	tagUniversalString = 28
	tagBMPString       = 30
	tagSet             = 0x31
)

// The OIDs of certificate extensions.
const (
	oidSubjectKeyID     = "2.5.29.14"
	oidKeyUsage         = "2.5.29.15"
	oidSubjectAltName   = "2.5.29.17"
	oidBasicConstraints = "2.5.29.19"
	oidNameConstraints  = "2.5.29.30"
	oidExtKeyUsage      = "2.5.29.37"
	oidOrganizationCode = "1.2.156.10260.4.1.4"
)

// The values of extension.critical.
const (
	isCritical  = true
	notCritical = false
)

type extension struct {
	oid      string
	critical bool
	value    []byte
}

var (
	sm2WithSM3         = sequence(oid(1, 2, 156, 10197, 1, 501))
	basicConstraintsCA = extension{oidBasicConstraints, isCritical, sequence([]byte{1, 1, 0xff})}
)

func newCertDraft(issuer authority, key *sm2sig.PrivateKey) certDraft {
	return certDraft{
		version:   2,
		serial:    []byte{5},
		algorithm: sm2WithSM3,
		issuer:    issuer.RawSubject,
		subject:   commonName("Crafted"),
		validity:  sequence(utcTime("260101000000Z"), utcTime("270101000000Z")),
		spki:      key.Public().Bytes(),
	}
}

func (c certDraft) sign(t testing.TB, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	var content [][]byte
	if c.version >= 0 {
		content = append(content, element(0xa0, element(tagInteger, []byte{byte(c.version)})))
	}

	content = append(content, element(tagInteger, c.serial), c.algorithm, c.issuer, c.validity, c.subject, c.spki)
	if len(c.extensions) > 0 {
		var all [][]byte
		for _, e := range c.extensions {
			id, err := stdasn1.Marshal(parseOID(e.oid))
			if err != nil {
				t.Fatal(err)
			}

			parts := [][]byte{id}
			if e.critical {
				parts = append(parts, []byte{1, 1, 0xff})
			}

			all = append(all, sequence(append(parts, element(tagOctetString, e.value))...))
		}

		content = append(content, element(0xa3, sequence(all...)))
	}

	tbs := sequence(append(content, c.afterTBS)...)
	signature, err := key.Sign(tbs)
	if err != nil {
		t.Fatal(err)
	}

	if c.encodeSignature != nil {
		signature = c.encodeSignature(signature)
	}

	outer := c.algorithm
	if c.outerAlgorithm != nil {
		outer = c.outerAlgorithm
	}

	return sequence(tbs, outer, element(tagBitString, append([]byte{0}, signature...)), c.afterSignature)
}

func keyUsage(usage certs.KeyUsage) extension {
	var b [2]byte
	for i := range 9 {
		if usage&(1<<i) != 0 {
			b[i/8] |= 0x80 >> (i % 8)
		}
	}

	return extension{oidKeyUsage, isCritical, element(tagBitString, append([]byte{7}, b[:]...))}
}

func commonName(name string) []byte {
	return sequence(element(tagSet, sequence(oid(2, 5, 4, 3), element(tagUTF8String, []byte(name)))))
}

func asn1Null() []byte { return []byte{5, 0} }

func utcTime(text string) []byte { return element(tagUTCTime, []byte(text)) }

func oid(arcs ...int) []byte {
	der, err := stdasn1.Marshal(stdasn1.ObjectIdentifier(arcs))
	if err != nil {
		panic(err)
	}

	return der
}

func parseOID(text string) (id stdasn1.ObjectIdentifier) {
	arc := 0
	for _, c := range text + "." {
		if c == '.' {
			id = append(id, arc)
			arc = 0
			continue
		}

		arc = arc*10 + int(c-'0')
	}

	return id
}

func sequence(parts ...[]byte) []byte { return element(0x30, slices.Concat(parts...)) }

func element(tag byte, content []byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(asn1.Tag(tag), func(b *cryptobyte.Builder) { b.AddBytes(content) })
	return b.BytesOrPanic()
}

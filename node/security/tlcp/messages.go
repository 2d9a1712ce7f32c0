package tlcp

import (
	"encoding/binary"
	"math/big"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Handshake message types (GB/T 38636, 6.4.5).
const (
	typeClientHello        = 1
	typeServerHello        = 2
	typeCertificate        = 11
	typeServerKeyExchange  = 12
	typeCertificateRequest = 13
	typeServerHelloDone    = 14
	typeCertificateVerify  = 15
	typeClientKeyExchange  = 16
	typeFinished           = 20
)

const (
	maxMessageBytes   = 32 << 10 // a real Certificate message is 1 to 8 KiB
	maxSessionIDBytes = 32
	certTypeECDSASign = 64 // the certificate type that means SM2
)

// vector16 and vector24 prefix b with its length.
func vector16(b []byte) []byte { return vector24(b)[1:] }

func vector24(b []byte) []byte {
	return slices.Concat([]byte{byte(len(b) >> 16), byte(len(b) >> 8), byte(len(b))}, b)
}

func parseVector16(s cryptobyte.String) ([]byte, error) {
	var content cryptobyte.String
	if !s.ReadUint16LengthPrefixed(&content) || !s.Empty() {
		return nil, errMalformed
	}

	return content, nil
}

// Both hellos have an empty session ID, which rules out resumption, and no compression.
func marshalClientHello(random []byte, suites []Suite) []byte {
	var suiteList []byte
	for _, suite := range suites {
		suiteList = binary.BigEndian.AppendUint16(suiteList, uint16(suite))
	}

	return slices.Concat(
		[]byte{protocolVersion >> 8, protocolVersion & 0xff},
		random,
		[]byte{0},
		vector16(suiteList),
		[]byte{1, 0},
	)
}

func marshalServerHello(random []byte, suite Suite) []byte {
	return slices.Concat(
		[]byte{protocolVersion >> 8, protocolVersion & 0xff},
		random,
		[]byte{0, byte(suite >> 8), byte(suite), 0},
	)
}

// readHelloStart reads version, random and session ID.
func readHelloStart(s *cryptobyte.String) (random []byte, err error) {
	var peerVersion uint16
	var sessionID cryptobyte.String
	if !s.ReadUint16(&peerVersion) ||
		!s.ReadBytes(&random, randomSize) ||
		!s.ReadUint8LengthPrefixed(&sessionID) ||
		len(sessionID) > maxSessionIDBytes {
		return nil, errMalformed
	}

	if peerVersion != protocolVersion {
		return nil, ErrNotTLCP
	}

	return random, nil
}

// hasOnlyExtensions reports whether s is empty or a well-formed list of TLS extensions. Browsers
// send them, and this package ignores them.
func hasOnlyExtensions(s cryptobyte.String) bool {
	var list, content cryptobyte.String
	if !s.Empty() && !s.ReadUint16LengthPrefixed(&list) {
		return false
	}

	for !list.Empty() {
		if !list.Skip(2) || !list.ReadUint16LengthPrefixed(&content) {
			return false
		}
	}

	return s.Empty()
}

func parseClientHello(s cryptobyte.String) (random []byte, suites []Suite, err error) {
	if random, err = readHelloStart(&s); err != nil {
		return nil, nil, err
	}

	var suiteList, compressionMethods cryptobyte.String
	if !s.ReadUint16LengthPrefixed(&suiteList) || len(suiteList)%2 != 0 ||
		!s.ReadUint8LengthPrefixed(&compressionMethods) ||
		!slices.Contains(compressionMethods, 0) ||
		!hasOnlyExtensions(s) {
		return nil, nil, errMalformed
	}

	for suite := uint16(0); suiteList.ReadUint16(&suite); {
		suites = append(suites, Suite(suite))
	}

	return random, suites, nil
}

func parseServerHello(s cryptobyte.String) (random []byte, suite Suite, err error) {
	if random, err = readHelloStart(&s); err != nil {
		return nil, 0, err
	}

	var compression uint8
	if !s.ReadUint16((*uint16)(&suite)) || !s.ReadUint8(&compression) || compression != 0 || !hasOnlyExtensions(s) {
		return nil, 0, errMalformed
	}

	return random, suite, nil
}

// marshalCertificates returns an empty list for a nil id.
func marshalCertificates(id *Identity) []byte {
	if id == nil {
		return vector24(nil)
	}

	list := vector24(id.SignCert.Raw)
	if id.EncryptCert != nil {
		list = append(list, vector24(id.EncryptCert.Raw)...)
	}

	for _, c := range id.Chain {
		list = append(list, vector24(c.Raw)...)
	}

	return vector24(list)
}

func parseCertificates(s cryptobyte.String) (rawCerts [][]byte, err error) {
	var list, der cryptobyte.String
	if !s.ReadUint24LengthPrefixed(&list) || !s.Empty() {
		return nil, errMalformed
	}

	for !list.Empty() {
		if !list.ReadUint24LengthPrefixed(&der) {
			return nil, errMalformed
		}

		if rawCerts = append(rawCerts, der); len(rawCerts) > maxCertificates {
			return nil, errTooLarge
		}
	}

	return rawCerts, nil
}

// marshalCertificateRequest names the CAs, because some clients send no certificate otherwise. If
// they do not fit, it names none, which means that any CA is acceptable.
func marshalCertificateRequest(caPool *CAPool) []byte {
	var caNames []byte
	if caPool != nil {
		for _, root := range caPool.roots {
			caNames = append(caNames, vector16(root.RawSubject)...)
		}
	}

	if len(caNames) > maxMessageBytes-4 {
		caNames = nil
	}

	return append([]byte{1, certTypeECDSASign}, vector16(caNames)...)
}

// checkCertificateRequest checks only that the message is well formed, because a client has just
// one identity to offer.
func checkCertificateRequest(s cryptobyte.String) error {
	var types, names, name cryptobyte.String
	ok := s.ReadUint8LengthPrefixed(&types) && !types.Empty() && s.ReadUint16LengthPrefixed(&names) && s.Empty()
	for ok && !names.Empty() {
		ok = names.ReadUint16LengthPrefixed(&name)
	}

	if !ok {
		return errMalformed
	}

	return nil
}

// marshalCiphertext converts 04 ‖ x ‖ y ‖ C3 ‖ C2 to the SM2Cipher structure of GB/T 35276.
func marshalCiphertext(ciphertext []byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1BigInt(new(big.Int).SetBytes(ciphertext[1:33]))
		b.AddASN1BigInt(new(big.Int).SetBytes(ciphertext[33:65]))
		b.AddASN1OctetString(ciphertext[65:sm2sig.CiphertextOverhead])
		b.AddASN1OctetString(ciphertext[sm2sig.CiphertextOverhead:])
	})

	return b.BytesOrPanic()
}

// parseCiphertext reverses marshalCiphertext for the ciphertext of a premaster secret. It accepts
// only DER.
func parseCiphertext(s cryptobyte.String) ([]byte, error) {
	var fields cryptobyte.String
	var x, y, c3, c2 []byte
	if !s.ReadASN1(&fields, asn1.SEQUENCE) ||
		!s.Empty() ||
		!fields.ReadASN1Integer(&x) ||
		!fields.ReadASN1Integer(&y) ||
		!fields.ReadASN1Bytes(&c3, asn1.OCTET_STRING) ||
		!fields.ReadASN1Bytes(&c2, asn1.OCTET_STRING) ||
		!fields.Empty() ||
		len(x) > 32 ||
		len(y) > 32 ||
		len(c3) != macSize ||
		len(c2) != secretSize {
		return nil, errMalformed
	}

	return slices.Concat([]byte{4}, make([]byte, 32-len(x)), x, make([]byte, 32-len(y)), y, c3, c2), nil
}

package policy

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The kind for each type that a signed format declares. Some of the packages that define these
// types import the key server's client, so the types are spelled out.
var (
	kindByPayloadType = map[string]string{
		"application/vnd.hutong.national-list+json":    "national-list",
		"application/vnd.hutong.trust-list+json":       "trust-list",
		"application/vnd.hutong.head+json":             "head",
		"application/vnd.hutong.batch-receipt+json":    "receipt",
		"application/vnd.hutong.receipt+json":          "receipt",
		"application/vnd.hutong.feed+json":             "feed",
		"application/vnd.hutong.province-request+json": "province-request",
		"application/vnd.hutong.province-move+json":    "province-request",
		"application/vnd.hutong.issuer-request+json":   "issuer-request",
		"application/vnd.hutong.issuer-heartbeat+json": "issuer-heartbeat",
		"application/vnd.hutong.audit-signature+json":  "audit-signature",
		"application/vnd.hutong.signed-file+json":      "signed-file",
		"application/vnd.hutong.bundle+json":           "bundle",
		"application/vnd.hutong.settings+json":         "settings",
	}
	kindByCOSEType = map[string]string{ // the external data repeats the type
		"application/vnd.hutong.status-batch+cbor": "status-batch",
		"application/vnd.hutong.qr+cwt":            "code",
	}
)

// classifyMessage returns the kind of message and, for an envelope, its payload. TLCP is tried
// last, because the peer chooses its first bytes.
func classifyMessage(message []byte) (kind string, payload []byte) {
	if kind, payload = classifyEnvelope(message); kind != "" {
		return kind, payload
	}

	return cmp.Or(classifyKeyProof(message), classifyEncryptedMessage(message), classifyCOSE(message),
		classifyDER(message), classifyHTTPRequest(message), classifyHandshake(message), "unknown"), nil
}

// classifyEnvelope reverses dsse.PAE.
func classifyEnvelope(message []byte) (kind string, payload []byte) {
	parts := bytes.SplitN(message, []byte(" "), 5)
	if len(parts) != 5 ||
		string(parts[0]) != "DSSEv1" ||
		string(parts[1]) != strconv.Itoa(len(parts[2])) ||
		string(parts[3]) != strconv.Itoa(len(parts[4])) {
		return "", nil
	}

	return kindByPayloadType[string(parts[2])], parts[4]
}

func classifyKeyProof(message []byte) string {
	for _, role := range []national.Role{national.RoleNational, national.RoleList, national.RoleHead} {
		province, found := bytes.CutPrefix(message, national.KeyProofMessage(role, ""))
		isNationalProof := found && role == national.RoleNational && len(province) == 0
		isProvincialProof := found && role != national.RoleNational && trust.Province(province).Valid()
		if isNationalProof || isProvincialProof {
			return "key-proof-" + string(role)
		}
	}

	return ""
}

func classifyEncryptedMessage(message []byte) string {
	if !bytes.HasPrefix(message, []byte("hutong/query/1")) {
		return ""
	}

	if _, err := query.ReadMessage(slices.Concat(message, make([]byte, sm2sig.RawSignatureSize))); err != nil {
		return ""
	}

	return "encrypted-message"
}

// classifyCOSE reads a Sig_structure (RFC 9052, 4.4).
func classifyCOSE(message []byte) string {
	var sigStructure struct {
		_                            struct{} `cbor:",toarray"`
		Context                      string
		Protected, External, Payload []byte
	}
	var header struct {
		Type string `cbor:"16,keyasint"`
	}
	if !bytes.HasPrefix(message, []byte("\x84\x6aSignature1")) ||
		cbor.Unmarshal(message, &sigStructure) != nil ||
		strictCBOR.Unmarshal(sigStructure.Protected, &header) != nil {
		return ""
	}

	if string(sigStructure.External) != header.Type {
		return ""
	}

	return kindByCOSEType[header.Type]
}

var strictCBOR, _ = cbor.DecOptions{DupMapKey: cbor.DupMapKeyEnforcedAPF}.DecMode() // constant, valid options

// classifyHTTPRequest recognizes a signature base (RFC 9421, 2.5).
func classifyHTTPRequest(message []byte) string {
	const maxBytes = 16 << 10
	if len(message) > maxBytes || !bytes.HasPrefix(message, []byte(`"@method": `)) ||
		!bytes.HasPrefix(message[bytes.LastIndexByte(message, '\n')+1:], []byte(`"@signature-params": (`)) {
		return ""
	}

	return "http-request"
}

// derStructures lists the first tags of each DER sequence: TBSCertificate and TBSCertList (RFC
// 5280), CertificationRequestInfo (RFC 2986), SES_SealInfo and TBS_Sign (GB/T 38540).
var derStructures = []struct {
	kind string
	tags []asn1.Tag
}{
	{
		"certificate",
		[]asn1.Tag{0xa0, asn1.INTEGER, asn1.SEQUENCE, asn1.SEQUENCE, asn1.SEQUENCE, asn1.SEQUENCE, asn1.SEQUENCE},
	},
	{"crl", []asn1.Tag{asn1.INTEGER, asn1.SEQUENCE, asn1.SEQUENCE, asn1.UTCTime}},
	{"crl", []asn1.Tag{asn1.INTEGER, asn1.SEQUENCE, asn1.SEQUENCE, asn1.GeneralizedTime}},
	{"certificate-request", []asn1.Tag{asn1.INTEGER, asn1.SEQUENCE, asn1.SEQUENCE, 0xa0}},
	{"seal", []asn1.Tag{asn1.SEQUENCE, asn1.IA5String, asn1.SEQUENCE, asn1.SEQUENCE}},
	{"sealed-file", []asn1.Tag{asn1.INTEGER, asn1.SEQUENCE, asn1.GeneralizedTime, asn1.BIT_STRING, asn1.IA5String}},
}

func classifyDER(message cryptobyte.String) string {
	var content cryptobyte.String
	if !message.ReadASN1(&content, asn1.SEQUENCE) || !message.Empty() {
		return ""
	}

	for _, s := range derStructures {
		rest := content
		if !slices.ContainsFunc(s.tags, func(tag asn1.Tag) bool { return !rest.SkipASN1(tag) }) {
			return s.kind
		}
	}

	return ""
}

// classifyHandshake recognizes TLCP (GB/T 38636). A client signs the handshake or its digest. A
// server signs both random values and its encryption certificate.
func classifyHandshake(message cryptobyte.String) string {
	if len(message) == len(trust.Digest{}) || isHandshakeTranscript(message) {
		return "tlcp-client"
	}

	var certificate, content, tbs cryptobyte.String
	if message.Skip(2*32) && message.ReadUint24LengthPrefixed(&certificate) && message.Empty() &&
		certificate.ReadASN1(&content, asn1.SEQUENCE) && certificate.Empty() &&
		content.ReadASN1Element(&tbs, asn1.SEQUENCE) && classifyDER(tbs) == "certificate" {
		return "tlcp-server"
	}

	return ""
}

// isHandshakeTranscript reports whether s is the TLCP messages from ClientHello to
// ClientKeyExchange, with certificates on both sides.
func isHandshakeTranscript(s cryptobyte.String) bool {
	for _, wantType := range []uint8{1, 2, 11, 12, 13, 14, 11, 16} {
		var messageType uint8
		var body cryptobyte.String
		if !s.ReadUint8(&messageType) || messageType != wantType || !s.ReadUint24LengthPrefixed(&body) {
			return false
		}
	}

	return s.Empty()
}

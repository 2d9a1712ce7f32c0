package qrcode

import (
	"bytes"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// MediaTypeHT1 is both the protected typ and the external_aad of an HT1 code. It prevents confusion
// between credentials and other COSE messages with the same algorithm, such as status batches.
const MediaTypeHT1 = "application/vnd.hutong.qr+cwt"

// AlgorithmSM2 is the private COSE algorithm number of SM2-with-SM3 with a raw r ‖ s of 64 bytes.
const AlgorithmSM2 = -70001

// HT1Version is the only supported version of the HT1 private claims.
const HT1Version = 1

// COSE header labels and CWT claim keys. All private claims share the key claimHutong, so this long
// key is encoded only once.
const (
	tagSign1 = 18

	labelAlgorithm = 1
	labelKID       = 4
	labelType      = 16
	labelX5Chain   = 33

	claimIssuer    = 1
	claimExpires   = 4
	claimNotBefore = 5
	claimIssuedAt  = 6
	claimHutong    = -70001

	kindCredential    = 0
	kindPresentation  = 1
	privateClaimCount = 7

	signatureSize = 64
)

// negIntArgument returns the argument with which CBOR encodes the negative integer n.
func negIntArgument(n int64) uint64 { return uint64(-1 - n) }

// readHT1 parses an HT1 COSE_Sign1, which has exactly one valid encoding.
func readHT1(cose []byte) (*credential.Credential, error) {
	r := cborReader{data: cose}
	r.expectHead(majorTag, tagSign1, "the tag")
	r.expectHead(majorArray, 4, "the number of COSE_Sign1 elements")
	protected := r.readBytes(1, MaxInflatedSize, "the protected header")
	r.expectHead(majorMap, 0, "the number of unprotected labels")
	payload := r.readBytes(1, MaxInflatedSize, "the payload")
	signature := r.readBytes(signatureSize, signatureSize, "the signature")
	r.expectEnd("the COSE_Sign1")
	if r.problem != "" {
		return nil, stageErrorf(StageCOSE, "%s", r.problem)
	}

	// One allocation holds message and signature; all slices of the result point into it.
	buf, headerOffset, headerLen := appendSigStructure(make([]byte, 0, len(cose)+64), protected, MediaTypeHT1, payload)
	message := buf[:len(buf):len(buf)]
	buf = append(buf, signature...)
	cred := &credential.Credential{
		Format:    FormatHT1,
		Algorithm: "SM2",
		Message:   message,
		Signature: buf[len(message):len(buf):len(buf)],
		Digest:    sm3.Sum(cose),
	}
	if problem := readProtectedHeader(cred, message[headerOffset:headerOffset+headerLen]); problem != "" {
		return nil, stageErrorf(StageCOSE, "%s", problem)
	}

	readPayload := readClaims
	if bytes.HasPrefix(payload, copyPayloadPrefix) {
		readPayload = readCopyClaims
	}

	if problem := readPayload(cred, message[len(message)-len(payload):]); problem != "" {
		return nil, stageErrorf(StageClaims, "%s", problem)
	}

	return cred, nil
}

// appendSigStructure appends the signed bytes of a COSE_Sign1, the Sig_structure (RFC 9052 section
// 4.4). The protected header is out[headerOffset:headerOffset+headerLen], and the payload is at the
// end of out.
func appendSigStructure(dst, protected []byte, aad string, payload []byte) (out []byte, headerOffset, headerLen int) {
	dst = appendCBORHead(dst, majorArray, 4)
	dst = appendCBORHead(dst, majorText, len("Signature1"))
	dst = append(dst, "Signature1"...)
	dst = appendCBORHead(dst, majorBytes, len(protected))
	headerOffset = len(dst)
	dst = append(dst, protected...)
	dst = appendCBORHead(dst, majorBytes, len(aad))
	dst = append(dst, aad...)
	dst = appendCBORHead(dst, majorBytes, len(payload))
	return append(dst, payload...), headerOffset, len(protected)
}

// readProtectedHeader reads {1: -70001, 4: kid, 16: typ, ? 33: x5chain}. It returns a description
// of the error, or "".
func readProtectedHeader(cred *credential.Credential, header []byte) string {
	r := cborReader{data: header}
	labelCount := r.readCount(majorMap, 3, 4, "the protected header")
	r.expectHead(majorUint, labelAlgorithm, "the first protected label")
	r.expectHead(majorNegInt, negIntArgument(AlgorithmSM2), "the CBOR argument of the algorithm")
	r.expectHead(majorUint, labelKID, "the second protected label")
	cred.KID = r.readBytes(KIDSize, KIDSize, "the kid")
	r.expectHead(majorUint, labelType, "the third protected label")
	start, end := r.readSpan(majorText, 0, MaxInflatedSize, "typ")
	if r.problem == "" && string(header[start:end]) != MediaTypeHT1 {
		r.failf("wrong typ, expected %s", MediaTypeHT1)
	}

	if labelCount == 4 {
		r.expectHead(majorUint, labelX5Chain, "the fourth protected label")
		cred.Chain = readChain(&r)
	}

	r.expectEnd("the protected header")
	return r.problem
}

// readChain reads an x5chain (RFC 9360): one certificate as a byte string, several as an array of them.
func readChain(r *cborReader) [][]byte {
	if r.nextHasMajorType(majorBytes) {
		return [][]byte{r.readBytes(1, MaxCertificateSize, "the x5chain certificate")}
	}

	chain := make([][]byte, r.readCount(majorArray, 2, MaxChainLen, "x5chain"))
	for i := range chain {
		chain[i] = r.readBytes(1, MaxCertificateSize, "an x5chain certificate")
	}

	return chain
}

// readClaims reads the payload
//
//	{1: iss, ? 4: exp, ? 5: nbf, 6: iat, -70001: [version, kind, anchor, type, authority, handle, [*[name, value]]]}
//
// and returns a description of the error, or "".
func readClaims(cred *credential.Credential, payload []byte) string {
	r := cborReader{data: payload, text: string(payload)}
	var claims Claims
	remainingClaims := r.readCount(majorMap, 3, 5, "the claims")
	r.expectHead(majorUint, claimIssuer, "the first claim key")
	claims.Province = trust.Province(r.readString(1, 16, "iss"))

	// Keys are in ascending order. Three are required, and remainingClaims counts the optional
	// ones.
	remainingClaims -= 3
	key := r.readHead(majorUint, "a claim key")
	if remainingClaims > 0 && key == claimExpires {
		claims.ExpiresAt = trust.Time(r.readPositiveInt(maxTime, "exp"))
		key = r.readHead(majorUint, "a claim key")
		remainingClaims--
	}

	if remainingClaims > 0 && key == claimNotBefore {
		claims.NotBefore = trust.Time(r.readPositiveInt(maxTime, "nbf"))
		key = r.readHead(majorUint, "a claim key")
		remainingClaims--
	}

	if r.problem == "" && (remainingClaims != 0 || key != claimIssuedAt) {
		r.failf("claim key %d is unknown, repeated or out of order", key)
	}

	claims.IssuedAt = trust.Time(r.readPositiveInt(maxTime, "iat"))
	r.expectHead(majorNegInt, negIntArgument(claimHutong), "the CBOR argument of the last claim key")

	r.expectHead(majorArray, privateClaimCount, "the number of HT1 private claims")
	r.expectHead(majorUint, HT1Version, "the version")
	switch kind := r.readHead(majorUint, "the kind"); {
	case r.problem == "" && kind > kindPresentation:
		r.failf("kind %d is unknown", kind)
	default:
		claims.IsPresentation = kind == kindPresentation
	}

	claims.Anchor = r.readString(1, MaxAnchorLen, "the anchor ID")
	claims.Type = r.readString(1, MaxTypeLen, "the credential type")
	claims.Authority = r.readString(1, MaxAuthorityLen, "the authority")
	handle := r.readBytes(HandleSize, HandleSize, "the handle")
	copy(claims.Handle[:], handle)
	claims.Fields = readFields(&r)
	r.expectEnd("the claims")
	if r.problem != "" {
		return r.problem
	}

	if problem := claims.findProblem(); problem != "" {
		return problem
	}

	cred.IsPresentation = claims.IsPresentation
	cred.Province = claims.Province
	cred.Anchor = claims.Anchor
	cred.Type = claims.Type
	cred.Authority = claims.Authority
	cred.Handle = handle
	cred.IssuedAt = claims.IssuedAt
	cred.NotBefore = claims.NotBefore
	cred.ExpiresAt = claims.ExpiresAt
	cred.Fields = claims.Fields
	var isUnique bool
	if cred.Identifier, isUnique = credential.FieldValue(cred.Fields, fields.Identifier); !isUnique {
		return "the claims state two identifiers"
	}

	return ""
}

func readFields(r *cborReader) []credential.Claim {
	n := r.readCount(majorArray, 0, MaxFields, "the list of fields")
	if n == 0 {
		return nil
	}

	claims := make([]credential.Claim, n)
	for i := range claims {
		r.expectHead(majorArray, 2, "the number of elements in a field")
		claims[i].Name = r.readString(1, MaxFieldNameLen, "a field's name")
		claims[i].Value = r.readString(1, MaxFieldValueLen, "a field's value")
	}

	return claims
}

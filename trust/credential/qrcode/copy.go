package qrcode

import (
	"bytes"
	"compress/zlib"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The code on the page of an annotated copy is HT1 with a different payload. The maker of a copy
// knows neither the trust list nor the subject key, so the code carries a certificate and the
// identifier in place of the anchor and the handle. See "The code of a printout" in
// docs/formats/copy.md.

const (
	claimCopy      = -70002
	copyClaimCount = 13

	maxIdentifierLen = 256  // bytes
	maxCauseLen      = 1360 // bytes: 340 characters
)

// copyPayloadPrefix begins the payload of a copy's code: a map of three claims, the first of which
// is exp. Other payloads begin with iss.
var copyPayloadPrefix = []byte{majorMap<<5 | 3, claimExpires}

type (
	copyPayload struct {
		ExpiresAt     int64      `cbor:"4,keyasint"`
		IssuedAt      int64      `cbor:"6,keyasint"`
		PrivateClaims copyClaims `cbor:"-70002,keyasint"`
	}
	copyClaims struct {
		_                                   struct{} `cbor:",toarray"`
		Type, Authority, Identifier         string
		NotBefore, ExpiresAt                int64
		Cause                               string
		Fields                              [][2]string
		Seal                                []any
		OriginalIssuedAt, OriginalStampedAt int64
		Issuance, Signer                    []byte
		OriginalSeal                        []any
	}
)

// EncodeCopy returns the code for the printouts of the copy cred, which must have Signer, Original,
// one cause, and the makers of both seals. key is the private key of Signer. The code includes the
// entries of cred.Fields that HT1 can hold. EncodeCopy fails if the text would exceed
// MaxPrintableLen, or if Decode would reject it.
func EncodeCopy(cred *credential.Credential, key *sm2sig.PrivateKey) (string, error) {
	claims := copyClaims{
		Type:              cred.Type,
		Authority:         cred.Authority,
		Identifier:        cred.Identifier,
		NotBefore:         int64(max(0, cred.NotBefore)),
		ExpiresAt:         int64(cred.ExpiresAt),
		Cause:             cred.CopyCauses[0],
		Fields:            [][2]string{},
		Seal:              sealClaim(cred.Seals),
		OriginalIssuedAt:  int64(cred.Original.IssuedAt),
		OriginalStampedAt: int64(cred.Original.StampedAt),
		Issuance:          cred.Original.Issuance[:],
		Signer:            cred.Original.Signer.Raw,
		OriginalSeal:      sealClaim(cred.Original.Seals),
	}
	for _, claim := range cred.Fields {
		if isValidCopyField(claim) && len(claims.Fields) < MaxFields {
			claims.Fields = append(claims.Fields, [2]string{claim.Name, claim.Value})
		}
	}

	return signAndEncode(
		copyPayload{int64(cred.CopyExpiresAt), int64(cred.IssuedAt), claims},
		key,
		[][]byte{cred.Signer.Raw},
		appendZlibDeflated,
	)
}

func isValidCopyField(c credential.Claim) bool {
	return isDisplayableText(c.Name, MaxFieldNameLen) &&
		isDisplayableText(c.Value, MaxFieldValueLen) &&
		fields.Lookup(c.Name) != fields.Identifier
}

// sealClaim returns the subject, the maker and the date of the first seal, or nothing. Decode
// rejects a seal without its maker.
func sealClaim(seals []credential.Seal) []any {
	if len(seals) == 0 {
		return []any{}
	}

	if s := seals[0]; s.Maker != nil {
		return []any{s.Subject[:], s.Maker.Raw, int64(max(1, s.CreatedAt))}
	}

	return []any{seals[0].Subject[:]}
}

// appendZlibDeflated appends data as a compressed zlib stream. Compression pays off here, because a
// copy and its original often have the same signer and seal.
func appendZlibDeflated(dst, data []byte) []byte {
	out := bytes.NewBuffer(dst)
	w, _ := zlib.NewWriterLevel(out, zlib.BestCompression) // the level is valid
	_, _ = w.Write(data)                                   // a Buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}

// readCopyClaims reads the payload {4: exp, 6: iat, -70002: copyClaims}, and returns a description
// of the error, or "".
func readCopyClaims(cred *credential.Credential, payload []byte) string {
	r := cborReader{data: payload, text: string(payload), pos: len(copyPayloadPrefix)}
	cred.IsPrintout = true
	cred.CopyExpiresAt = trust.Time(r.readPositiveInt(maxTime, "exp"))
	r.expectHead(majorUint, claimIssuedAt, "the second claim key")
	cred.IssuedAt = trust.Time(r.readPositiveInt(maxTime, "iat"))
	r.expectHead(majorNegInt, negIntArgument(claimCopy), "the CBOR argument of the last claim key")
	r.expectHead(majorArray, copyClaimCount, "the number of claims in a copy")
	cred.Type = r.readString(0, MaxTypeLen, "the credential type")
	cred.Authority = r.readString(0, MaxAuthorityLen, "the authority")
	cred.Identifier = r.readString(1, maxIdentifierLen, "the identifier")
	cred.NotBefore = readOptionalTime(&r, "the licence's start of validity")
	cred.ExpiresAt = readOptionalTime(&r, "the licence's expiry")
	cred.CopyCauses = []string{r.readString(1, maxCauseLen, "the cause")}
	cred.Fields = readFields(&r)
	cred.Seals = readSeal(&r, cred.IssuedAt)
	original := &credential.Original{IssuedAt: trust.Time(r.readPositiveInt(maxTime, "the original's time"))}
	original.StampedAt = readOptionalTime(&r, "the original's timestamp")
	copy(original.Issuance[:], r.readBytes(len(original.Issuance), len(original.Issuance), "the original's issuance"))
	signerDER := r.readBytes(1, MaxCertificateSize, "the original's certificate")
	original.Seals = readSeal(&r, original.IssuedAt)
	r.expectEnd("the claims")
	if r.problem != "" {
		return r.problem
	}

	var err error
	if original.Signer, err = certs.Parse(signerDER); err != nil {
		return "the original's certificate is unreadable"
	}

	cred.Original = original
	metadata := ofd.NewMetadata([]ofd.MetadataItem{
		{Name: "ZZLXDM", Value: cred.Type},
		{Name: "ZZBFJGDM", Value: cred.Authority},
		{Name: "ZZBS", Value: cred.Identifier},
	})
	// The type and the authority must agree with the identifier. Otherwise, revocations by the
	// authority named in the identifier would not apply to the code.
	if metadata.HasFatalDefect() {
		return "the type or the authority contradicts the identifier"
	}

	cred.Type = metadata.TypeCode
	cred.Authority = metadata.AuthorityCode
	return findCopyProblem(cred)
}

// findCopyProblem describes the first violated rule for the texts of a copy's code, or returns "".
// It never quotes values.
func findCopyProblem(c *credential.Credential) string {
	switch {
	case identifier.Check(identifier.VerbatimPrefix+c.Identifier) != nil:
		return "the identifier is malformed"
	case !isDisplayableText(c.Type+c.Authority+c.CopyCauses[0], MaxTypeLen+MaxAuthorityLen+maxCauseLen):
		return "the type, the authority or the cause is not plain text"
	case slices.ContainsFunc(c.Fields, func(f credential.Claim) bool { return !isValidCopyField(f) }):
		return "a field is not plain text, or is a second identifier"
	}

	return ""
}

// readOptionalTime reads a time, or 0 for none.
func readOptionalTime(r *cborReader, itemName string) trust.Time {
	n := r.readHead(majorUint, itemName)
	if n > maxTime {
		r.failf("%s is after 9999", itemName)
	}

	return trust.Time(min(n, maxTime))
}

// readSeal reads the result of sealClaim, for a seal that was used at sealedAt.
func readSeal(r *cborReader, sealedAt trust.Time) []credential.Seal {
	switch n := r.readHead(majorArray, "a seal"); n {
	case 0:
		return nil
	case 3:
	default:
		r.failf("a seal has %d elements, expected 0 or 3", n)
		return nil
	}

	seal := credential.Seal{SealedAt: sealedAt}
	copy(seal.Subject[:], r.readBytes(len(seal.Subject), len(seal.Subject), "a seal's subject"))
	var err error
	if seal.Maker, err = certs.Parse(r.readBytes(1, MaxCertificateSize, "a seal's maker")); err != nil {
		r.failf("the certificate of a seal's maker is unreadable")
	}

	seal.CreatedAt = trust.Time(r.readPositiveInt(maxTime, "a seal's date"))
	return []credential.Seal{seal}
}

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

// The code on the page of an annotated copy is HT1 with another payload. Its maker knows no trust
// list and no subject key, so it has a certificate and the identifier in place of anchor and
// handle. See "The code of a printout" in docs/formats/copy.md.

const (
	claimCopy    = -70002
	copyElements = 13

	maxIdentifier = 256  // bytes
	maxCause      = 1360 // bytes: 340 characters
)

// copyStart begins the payload of a copy's code: a map of three claims, the first of which is exp.
// Other payloads begin with iss.
var copyStart = []byte{majorMap<<5 | 3, claimExpires}

type (
	copyPayload struct {
		Until  int64      `cbor:"4,keyasint"`
		Issued int64      `cbor:"6,keyasint"`
		Own    copyClaims `cbor:"-70002,keyasint"`
	}
	copyClaims struct {
		_                               struct{} `cbor:",toarray"`
		Type, Authority, Identifier     string
		NotBefore, Expires              int64
		Cause                           string
		Fields                          [][2]string
		Seal                            []any
		OriginalIssued, OriginalStamped int64
		Issuance, Signer                []byte
		OriginalSeal                    []any
	}
)

// EncodeCopy returns the code for the printouts of the copy c, which needs Signer, Original, one
// cause, and the makers of both seals. key is Signer's. The code has those of c.Fields that HT1 can
// hold. It fails if the text would exceed MaxPrintable, or if Decode would reject it.
func EncodeCopy(c *credential.Credential, key *sm2sig.PrivateKey) (string, error) {
	own := copyClaims{
		Type:            c.Type,
		Authority:       c.Authority,
		Identifier:      c.Identifier,
		NotBefore:       int64(max(0, c.NotBefore)),
		Expires:         int64(c.ExpiresAt),
		Cause:           c.CopyCauses[0],
		Fields:          [][2]string{},
		Seal:            namedSeal(c.Seals),
		OriginalIssued:  int64(c.Original.IssuedAt),
		OriginalStamped: int64(c.Original.StampedAt),
		Issuance:        c.Original.Issuance[:],
		Signer:          c.Original.Signer.Raw,
		OriginalSeal:    namedSeal(c.Original.Seals),
	}
	for _, claim := range c.Fields {
		if fitsCopy(claim) && len(own.Fields) < MaxFields {
			own.Fields = append(own.Fields, [2]string{claim.Name, claim.Value})
		}
	}

	return sign(copyPayload{int64(c.CopyExpiresAt), int64(c.IssuedAt), own}, key, [][]byte{c.Signer.Raw}, appendDeflated)
}

func fitsCopy(c credential.Claim) bool {
	return isFieldText(c.Name, MaxFieldName) &&
		isFieldText(c.Value, MaxFieldValue) &&
		fields.Lookup(c.Name) != fields.Identifier
}

// namedSeal returns the subject, the maker and the date of the first seal, or nothing. Decode
// rejects a seal without its maker.
func namedSeal(seals []credential.Seal) []any {
	if len(seals) == 0 {
		return []any{}
	}

	if s := seals[0]; s.Maker != nil {
		return []any{s.Subject[:], s.Maker.Raw, int64(max(1, s.CreatedAt))}
	}

	return []any{seals[0].Subject[:]}
}

// appendDeflated compresses, because a copy and its original often have the same signer and seal.
func appendDeflated(dst, data []byte) []byte {
	out := bytes.NewBuffer(dst)
	w, _ := zlib.NewWriterLevel(out, zlib.BestCompression) // the level is valid
	_, _ = w.Write(data)                                   // a Buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}

// readCopyClaims reads the payload {4: exp, 6: iat, -70002: copyClaims}, and returns a description
// of the error, or "".
func readCopyClaims(c *credential.Credential, payload []byte) string {
	r := reader{data: payload, text: string(payload), at: len(copyStart)}
	c.IsPrintout = true
	c.CopyExpiresAt = trust.Time(r.positive(maxTime, "exp"))
	r.exactly(majorUint, claimIssued, "the second claim key")
	c.IssuedAt = trust.Time(r.positive(maxTime, "iat"))
	r.exactly(majorNint, nint(claimCopy), "the last claim key's negative number")
	r.exactly(majorArray, copyElements, "the count of a copy's claims")
	c.Type = r.string(0, MaxType, "the credential type")
	c.Authority = r.string(0, MaxAuthority, "the authority")
	c.Identifier = r.string(1, maxIdentifier, "the identifier")
	c.NotBefore = readOptionalTime(&r, "the licence's start")
	c.ExpiresAt = readOptionalTime(&r, "the licence's expiry")
	c.CopyCauses = []string{r.string(1, maxCause, "the cause")}
	c.Fields = readFields(&r)
	c.Seals = readSeal(&r, c.IssuedAt)
	o := &credential.Original{IssuedAt: trust.Time(r.positive(maxTime, "the original's time"))}
	o.StampedAt = readOptionalTime(&r, "the original's time stamp")
	copy(o.Issuance[:], r.bytes(len(o.Issuance), len(o.Issuance), "the original's issuance"))
	signer := r.bytes(1, MaxCertificate, "the original's certificate")
	o.Seals = readSeal(&r, o.IssuedAt)
	r.end("the claims")
	if r.fault != "" {
		return r.fault
	}

	var err error
	if o.Signer, err = certs.Parse(signer); err != nil {
		return "the original's certificate is unreadable"
	}

	c.Original = o
	m := ofd.NewMetadata([]ofd.Item{
		{Name: "ZZLXDM", Value: c.Type},
		{Name: "ZZBFJGDM", Value: c.Authority},
		{Name: "ZZBS", Value: c.Identifier},
	})
	if m.HasFatalDefect() { // the revocations of the identifier's own authority would miss it
		return "the type or the authority contradicts the identifier"
	}

	c.Type = m.TypeCode
	c.Authority = m.AuthorityCode
	return copyFault(c)
}

// copyFault describes the first violated rule for the texts of a copy's code, or returns "". It
// quotes nothing.
func copyFault(c *credential.Credential) string {
	switch {
	case identifier.Check(identifier.VerbatimPrefix+c.Identifier) != nil:
		return "the identifier is malformed"
	case !isFieldText(c.Type+c.Authority+c.CopyCauses[0], MaxType+MaxAuthority+maxCause):
		return "the type, the authority or the cause is not plain text"
	case slices.ContainsFunc(c.Fields, func(f credential.Claim) bool { return !fitsCopy(f) }):
		return "a face claim is not plain text, or is a second identifier"
	}

	return ""
}

// readOptionalTime reads a time, or 0 for none.
func readOptionalTime(r *reader, what string) trust.Time {
	n := r.head(majorUint, what)
	if n > maxTime {
		r.fail("%s is after 9999", what)
	}

	return trust.Time(min(n, maxTime))
}

// readSeal reads the result of namedSeal, for a seal that was used at the given time.
func readSeal(r *reader, at trust.Time) []credential.Seal {
	switch n := r.head(majorArray, "a seal"); n {
	case 0:
		return nil
	case 3:
	default:
		r.fail("a seal has %d elements, want 0 or 3", n)
		return nil
	}

	seal := credential.Seal{SealedAt: at}
	copy(seal.Subject[:], r.bytes(len(seal.Subject), len(seal.Subject), "a seal's subject"))
	var err error
	if seal.Maker, err = certs.Parse(r.bytes(1, MaxCertificate, "a seal's maker")); err != nil {
		r.fail("the certificate of a seal's maker is unreadable")
	}

	seal.CreatedAt = trust.Time(r.positive(maxTime, "a seal's date"))
	return []credential.Seal{seal}
}

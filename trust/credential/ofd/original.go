package ofd

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// OriginalField is the name of the metadata field of OriginalItem.
const OriginalField = "HutongOriginal"

// OriginalItem returns the metadata field in which a copy names its original's signature
// (docs/formats/copy.md).
func OriginalItem(sig *Signature) MetadataItem {
	issuance := statuslog.IssuanceSubject(sig.Message, sig.Value)
	value := fmt.Sprint(int64(sig.SigningTime))
	if stampedAt := sig.UnverifiedTimestamp(); stampedAt != 0 {
		value += fmt.Sprint("/", int64(stampedAt))
	}

	value += fmt.Sprintf(" %x %s", issuance[:], base64.StdEncoding.EncodeToString(sig.Signer.Raw))
	if sig.Seal != nil {
		sealSubject := statuslog.SealSubject(sig.Seal.ID, sig.Seal.Name)
		value += fmt.Sprintf(" %x %s %d",
			sealSubject[:], base64.StdEncoding.EncodeToString(sig.Seal.Maker), int64(max(1, sig.Seal.CreatedAt)))
	}

	return MetadataItem{OriginalField, value}
}

// parseOriginal reverses OriginalItem. It returns nil for a malformed value.
func parseOriginal(value string) *credential.Original {
	fields := strings.SplitN(value, " ", 7)
	if len(fields) == 2 { // without the issuance, nothing can prove the original's age
		fields = slices.Insert(fields, 1, strings.Repeat("0", 64))
	}

	issuedText, stampedText, hasStamp := strings.Cut(fields[0], "/")
	original := &credential.Original{IssuedAt: parseUnixTime(issuedText), StampedAt: parseUnixTime(stampedText)}
	if original.IssuedAt == 0 || (hasStamp && original.StampedAt == 0) || (len(fields) != 3 && len(fields) != 6) {
		return nil
	}

	if original.Issuance, original.Signer = parseSubjectAndCert(fields[1], fields[2]); original.Signer == nil {
		return nil
	}

	if len(fields) == 6 {
		seal := credential.Seal{SealedAt: original.IssuedAt, CreatedAt: parseUnixTime(fields[5])}
		seal.Subject, seal.Maker = parseSubjectAndCert(fields[3], fields[4])
		if seal.Maker == nil || seal.CreatedAt == 0 {
			return nil
		}

		original.Seals = []credential.Seal{seal}
	}

	return original
}

// parseUnixTime parses a Unix time before the year 9999. It returns 0 for any other text.
func parseUnixTime(text string) trust.Time {
	n, err := strconv.ParseUint(text, 10, 37)
	if err != nil {
		return 0
	}

	return trust.Time(n)
}

// parseSubjectAndCert parses a subject in hexadecimal and a certificate in base64. The certificate
// is nil if either is malformed.
func parseSubjectAndCert(subjectHex, certBase64 string) (s trust.Subject, _ *certs.Certificate) {
	der, err := base64.StdEncoding.DecodeString(certBase64)
	if err != nil || s.UnmarshalText([]byte(subjectHex)) != nil {
		return s, nil
	}

	c, err := certs.Parse(der)
	if err != nil {
		return s, nil
	}

	return s, c
}

package ofd

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const originalField = "HutongOriginal"

// OriginalItem returns the metadata field in which a copy names its original's signature (docs/formats/copy.md).
func OriginalItem(s *Signature) Item {
	issuance := statuslog.IssuanceSubject(s.Message, s.Value)
	return Item{originalField, fmt.Sprintf("%d %x %s", int64(s.SigningTime), issuance[:], base64.StdEncoding.EncodeToString(s.Signer.Raw))}
}

// parseOriginal reverses OriginalItem. It returns nil for a malformed value.
func parseOriginal(value string) *credential.Original {
	seconds, rest, _ := strings.Cut(value, " ")
	subject, encoded, _ := strings.Cut(rest, " ")
	var issuance trust.Subject
	issued, err := strconv.ParseUint(seconds, 10, 37) // ends before the year 9999
	if err != nil || issued == 0 || issuance.UnmarshalText([]byte(subject)) != nil {
		return nil
	}
	der, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil
	}
	signer, err := certs.Parse(der)
	if err != nil {
		return nil
	}
	return &credential.Original{Signer: signer, Issued: trust.Time(issued), Issuance: issuance}
}

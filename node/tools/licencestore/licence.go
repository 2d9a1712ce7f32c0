package licencestore

import (
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// MaxFileBytes is the size in bytes of the largest original. It leaves room for the marks within
// the 8 MiB of an answer.
const MaxFileBytes = 7 << 20

// A Licence is the metadata of an original. It is personal data.
type Licence struct {
	Fields map[string]string `json:"fields"` // by long name, where GB/T 36903 has one
	From   trust.Time        `json:"from,omitzero"`
	Until  trust.Time        `json:"until,omitzero"`
	Signer []byte            `json:"signer"` // key ID
}

// Identifier returns the 证照标识.
func (l *Licence) Identifier() string { return l.Fields[dialect.FieldIdentifier] }

// Summary returns the identifier and the title.
func (l *Licence) Summary() query.SearchResult {
	return query.SearchResult{Identifier: l.Identifier(), Name: l.Fields[dialect.FieldTitle]}
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

func (l *Licence) status() string {
	switch now := now(); {
	case now < l.From:
		return "not-yet-valid"
	case !l.Until.IsZero() && now > l.Until:
		return "expired"
	}

	return "active"
}

func parseLicenceFile(file []byte) (*Licence, error) {
	if len(file) > MaxFileBytes {
		return nil, trust.Refuse(trust.TooLarge, "the file exceeds %d bytes", MaxFileBytes)
	}

	cred, err := ofd.Read(file, budget.New(verdict.MaxWork, nil))
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "not a sealed OFD file: %v", err)
	}

	if !hasIntactSeals(file) {
		return nil, trust.Refuse(trust.Malformed, "the file has an invalid seal")
	}

	id, _, err := identifier.ParseLicence(cred.Identifier)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "the file has no valid identifier (证照标识)")
	}

	l := &Licence{Fields: map[string]string{}, Signer: cred.KID}
	l.From, l.Until = cred.WithLastIssuerSignature(func(*credential.Credential) bool { return true }).Period()
	for _, claim := range cred.Fields {
		name := dialect.LongName(claim.Name)
		value := strings.TrimSpace(claim.Value)
		if name == "" || value == "" {
			continue
		}

		if prevValue, isDuplicate := l.Fields[name]; isDuplicate && prevValue != value {
			return nil, trust.Refuse(trust.Malformed, "the metadata has conflicting values for the same field")
		}

		l.Fields[name] = value
	}

	if !cred.CopyExpiresAt.IsZero() || l.Fields["certificateCopyCause"] != "" {
		return nil, trust.Refuse(trust.Malformed, "the file is an annotated copy, not an original")
	}

	l.Fields[dialect.FieldIdentifier] = id.Text()
	l.Fields[dialect.FieldTypeCode] = id.Type
	return l, nil
}

// hasIntactSeals reports whether the file passes the checks that need no trust list.
func hasIntactSeals(file []byte) bool {
	ofdPackage, err := ofd.Open(file, budget.New(verdict.MaxWork, nil))
	if err != nil {
		return false
	}

	report, err := ofdPackage.Verify(sealcheck.TrustOptions{Now: now(), MaxClockSkew: 300})
	if err != nil {
		return false
	}

	for i := range report.Signatures {
		if report.Signatures[i].Outcome() == sealcheck.Failed {
			return false
		}
	}

	return true
}

// matchQuery returns CannotTell if a stated field cannot be compared and all others agree.
func (l *Licence) matchQuery(q *query.Query) query.Match {
	if q.Type != "" && strings.TrimSpace(q.Type) != l.Fields[dialect.FieldTypeCode] {
		return query.Different
	}

	return dialect.MatchLicence(q.Holder, q.Fields, l.holders(), l.Fields)
}

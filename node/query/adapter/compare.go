package adapter

import (
	"maps"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// MatchHolder compares h with the licence's holders, using names.MatchHolder.
func (l *Licence) MatchHolder(h query.Holder) query.Match { return names.MatchHolder(h, l.Holders) }

// AllFields returns Fields together with those other members of the licence that have a name in
// GB/T 36903. Multiple holders are joined with commas.
func (l *Licence) AllFields() map[string]string {
	var holderNames, holderNumbers []string
	for _, h := range l.Holders {
		holderNames = append(holderNames, h.Name)
		holderNumbers = append(holderNumbers, h.Number)
	}

	fields := map[string]string{}
	maps.Copy(fields, l.Fields)
	for name, value := range map[string]string{
		dialect.FieldIdentifier:   identifier.Canonical(strings.TrimSpace(l.Identifier)),
		"localNumber":             strings.TrimSpace(l.LocalNumber),
		dialect.FieldTypeCode:     l.Type,
		dialect.FieldIssuer:       l.Authority,
		dialect.FieldHolderName:   strings.Join(holderNames, ","),
		dialect.FieldHolderNumber: strings.Join(holderNumbers, ","),
	} {
		if strings.Trim(value, ",") != "" {
			fields[name] = value
		}
	}

	return fields
}

// Compare compares a holder and additional fields, keyed by their long names, with the licence. The
// caller must already have compared the licence's number.
func (l *Licence) Compare(h query.Holder, fields map[string]string) query.Match {
	fields = maps.Clone(fields)
	delete(fields, dialect.FieldIdentifier)
	return dialect.MatchLicence(h, fields, l.Holders, l.AllFields())
}

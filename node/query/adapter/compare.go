package adapter

import (
	"maps"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// HeldBy is names.HeldBy for the licence's holders.
func (l *Licence) HeldBy(h query.Holder) query.Match { return names.MatchHolder(h, l.Holders) }

// AllFields returns Fields, completed with the members that GB/T 36903 has a name for. Several
// holders are joined by commas.
func (l *Licence) AllFields() map[string]string {
	var holders, numbers []string
	for _, h := range l.Holders {
		holders = append(holders, h.Name)
		numbers = append(numbers, h.Number)
	}

	all := map[string]string{}
	maps.Copy(all, l.Fields)
	for name, value := range map[string]string{
		dialect.Identifier:   identifier.Canonical(strings.TrimSpace(l.Identifier)),
		"localNumber":        strings.TrimSpace(l.LocalNumber),
		dialect.TypeCode:     l.Type,
		dialect.Issuer:       l.Authority,
		dialect.HolderName:   strings.Join(holders, ","),
		dialect.HolderNumber: strings.Join(numbers, ","),
	} {
		if strings.Trim(value, ",") != "" {
			all[name] = value
		}
	}

	return all
}

// Compare compares a holder and further fields, by their long names, with the licence. The caller
// has compared the licence's number.
func (l *Licence) Compare(h query.Holder, fields map[string]string) query.Match {
	fields = maps.Clone(fields)
	delete(fields, dialect.Identifier)
	return dialect.Match(h, fields, l.Holders, l.AllFields())
}

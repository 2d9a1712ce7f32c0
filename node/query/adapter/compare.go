package adapter

import (
	"cmp"
	"maps"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
)

// NumberType returns the stated type of a holder's number. Without one, the number is an organisation's if it can only be that, and
// otherwise a citizen's.
func NumberType(h ask.Holder) string {
	number := names.NumberKey(h.Number)
	_, notCitizen := identifier.ParseCitizen(number)
	if _, err := identifier.ParseUSCC(number); err == nil && notCitizen != nil {
		return cmp.Or(h.NumberType, "001")
	}
	return cmp.Or(h.NumberType, names.CitizenType)
}

// agree compares a field, if the asker has stated it.
func agree(field, stated, stored string) ask.Match {
	if strings.TrimSpace(stated) == "" {
		return ask.Same
	}
	return dialect.Compare(field, stated, stored)
}

// HeldBy compares the members that h states with each of the licence's holders. Numbers of different types are different numbers.
func (l *Licence) HeldBy(h ask.Holder) ask.Match {
	best := ask.Different
	for _, own := range l.Holders {
		number := agree(dialect.HolderNumber, h.Number, own.Number)
		if number == ask.Same && strings.TrimSpace(h.Number) != "" && NumberType(h) != NumberType(own) {
			continue
		}
		switch number.And(agree(dialect.HolderName, h.Name, own.Name)) {
		case ask.Same:
			return ask.Same
		case ask.CannotTell:
			best = ask.CannotTell
		}
	}
	return best
}

// AllFields returns Fields, completed with the members that GB/T 36903 has a name for. Several holders are joined by commas.
func (l *Licence) AllFields() map[string]string {
	var holders, numbers []string
	for _, h := range l.Holders {
		holders, numbers = append(holders, h.Name), append(numbers, h.Number)
	}
	all := map[string]string{}
	maps.Copy(all, l.Fields)
	for name, value := range map[string]string{
		dialect.Identifier: identifier.Canonical(strings.TrimSpace(l.Identifier)), "localNumber": strings.TrimSpace(l.LocalNumber), dialect.TypeCode: l.Type,
		dialect.Issuer: l.Authority, dialect.HolderName: strings.Join(holders, ","), dialect.HolderNumber: strings.Join(numbers, ","),
	} {
		if strings.Trim(value, ",") != "" {
			all[name] = value
		}
	}
	return all
}

// Compare compares a holder and further fields, by their long names, with the licence. The caller has compared the licence's number.
func (l *Licence) Compare(h ask.Holder, fields map[string]string) ask.Match {
	h.NumberType = cmp.Or(h.NumberType, fields[dialect.HolderType])
	match, stored := l.HeldBy(h), l.AllFields()
	for name, value := range fields {
		switch name {
		case dialect.Identifier, dialect.HolderName, dialect.HolderNumber, dialect.HolderType:
		default:
			match = match.And(agree(name, value, stored[name]))
		}
	}
	return match
}

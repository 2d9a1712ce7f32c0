package adapter

import (
	"cmp"
	"maps"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/node/services/sharing/dialect"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// Folded removes white space, and unifies letter case and the middle dots of transliterated names.
func Folded(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return -1
		case strings.ContainsRune("•・‧∙", r):
			return '·'
		}
		return unicode.ToUpper(r)
	}, text)
}

// NumberType returns the stated type of a holder's number. Without one, the number is an organisation's if it can only be that, and
// otherwise a citizen's.
func NumberType(h ask.Holder) string {
	_, notCitizen := identifier.ParseCitizen(h.Number)
	if _, err := identifier.ParseUSCC(h.Number); err == nil && notCitizen != nil {
		return cmp.Or(h.NumberType, "001")
	}
	return cmp.Or(h.NumberType, "111")
}

// agree compares a stated value with a stored one. A stored value that is absent or masked agrees with nothing, not even with itself.
func agree(stated, stored string, equal bool) ask.Match {
	switch {
	case stated == "":
		return ask.Same
	case stored == "" || strings.ContainsAny(stored, "*＊"):
		return ask.CannotTell
	case equal:
		return ask.Same
	}
	return ask.Different
}

// both combines two comparisons that must both hold.
func both(a, b ask.Match) ask.Match {
	if a == ask.Same || b == ask.Different {
		return b
	}
	return a
}

// HeldBy compares the members that h states with each of the licence's holders. Numbers of different types are different numbers.
func (l *Licence) HeldBy(h ask.Holder) ask.Match {
	best := ask.Different
	h.Name, h.Number = Folded(h.Name), Folded(h.Number)
	for _, own := range l.Holders {
		own.Name, own.Number = Folded(own.Name), Folded(own.Number)
		number := agree(h.Number, own.Number, h.Number == own.Number && NumberType(h) == NumberType(own))
		switch both(number, agree(h.Name, own.Name, h.Name == own.Name)) {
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
	var names, numbers []string
	for _, h := range l.Holders {
		names, numbers = append(names, h.Name), append(numbers, h.Number)
	}
	all := map[string]string{}
	maps.Copy(all, l.Fields)
	for name, value := range map[string]string{
		dialect.Identifier: identifier.Canonical(strings.TrimSpace(l.Identifier)), "localNumber": strings.TrimSpace(l.LocalNumber), dialect.TypeCode: l.Type,
		dialect.Issuer: l.Authority, dialect.HolderName: strings.Join(names, ","), dialect.HolderNumber: strings.Join(numbers, ","),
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
			match = both(match, agree(value, stored[name], dialect.Equal(name, value, stored[name])))
		}
	}
	return match
}

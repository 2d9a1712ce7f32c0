package dialect

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// Long names of GB/T 36903.
const (
	Identifier   = "certificateIdentifier"
	Title        = "certificateName"
	TypeCode     = "certificateTypeCode"
	Number       = "certificateNumber"
	Issuer       = "certificateIssuingAuthorityCode"
	HolderName   = "certificateHolderName"
	HolderNumber = "certificateHolderCode"
	HolderType   = "certificateHolderTypeCode"
)

// LongName returns a field's long name. A name that GB/T 36903 lacks stays as it is.
func LongName(name string) string {
	if f := fields.Lookup(name); f.IsStandard() {
		return f.EnglishName()
	}

	return name
}

// IdentifierIn returns the first identifier (GB/T 36904) in the text of a code, or "".
var IdentifierIn = regexp.MustCompile(`1\.2\.156\.3005\.2(\.[\w-]+){3}\.\d{3}\.[0-9A-Z*]`).FindString

// ShortNames returns the fields under their names in CertShare.
func ShortNames(long map[string]string) map[string]string {
	short := make(map[string]string, len(long))
	for name, value := range long {
		if f := fields.Lookup(name); f.IsStandard() {
			name = f.ShortName()
		}

		short[name] = value
	}

	return short
}

// Dictionary returns the Chinese names of a licence's standard fields, by their names in CertShare.
func Dictionary() map[string]string {
	all := map[string]string{}
	for f := fields.Identifier; f <= fields.ExpiryDate; f++ {
		all[f.ShortName()] = f.ChineseName()
	}

	return all
}

// Fields reads the non-empty fields of a licence under their long names. Two names of one field
// must agree.
func (r *Reader) Fields(v any) map[string]string {
	fields := map[string]string{}
	for name, v := range r.Object(v) {
		name = LongName(name)
		value := r.field(name, v)
		if value == "" {
			continue
		}

		if other, twice := fields[name]; twice && other != value {
			r.fail(errors.New("a field has two different values"))
		}

		fields[name] = value
	}

	return fields
}

func (r *Reader) field(name string, v any) string {
	switch v := v.(type) {
	case Object, []any, bool:
		text, _ := json.Marshal(v) // it came from JSON
		return string(text)
	case json.Number:
		ms, err := v.Int64()
		if err == nil && len(v) > len("20060102") && len(v) <= 13 && strings.HasSuffix(name, "Date") {
			r.Note("milliseconds", true)
			return time.UnixMilli(ms).In(trust.ChinaZone).Format(time.DateOnly)
		}
	}

	return r.Text(v)
}

// CheckHolder applies names.CheckStated to the texts among a request's members that are a holder's
// name or number, under any of their names.
func CheckHolder[V any](members map[string]V) error {
	for name, value := range members {
		name = LongName(strings.TrimSpace(name))
		text, isText := any(value).(string)
		if !isText || (name != HolderName && name != HolderNumber) {
			continue
		}

		if err := names.CheckNotBlank(name, &text); err != nil {
			return err
		}
	}

	return nil
}

// HolderIn returns the holder's fields, which are lists if a licence has several holders.
func HolderIn(fields map[string]string) query.Holder {
	return query.Holder{Name: fields[HolderName], Number: fields[HolderNumber], NumberType: fields[HolderType]}
}

// Match compares a stated holder and fields with a licence's holders and fields, all by their long
// names. The stated fields complete h.
func Match(h query.Holder, stated map[string]string, holders []query.Holder, stored map[string]string) query.Match {
	more := HolderIn(stated)
	h = query.Holder{
		Name:       cmp.Or(h.Name, more.Name),
		Number:     cmp.Or(h.Number, more.Number),
		NumberType: cmp.Or(h.NumberType, more.NumberType),
	}
	// clients repeat a file's metadata
	if lists := HolderIn(stored); len(holders) > 1 && (h.Name == lists.Name || h.Number == lists.Number) {
		holders = append(slices.Clip(holders), lists)
	}

	match := names.MatchHolder(h, holders)
	for name, value := range stated {
		value = strings.TrimSpace(value)
		if value != "" && name != HolderName && name != HolderNumber && name != HolderType {
			match = match.And(Compare(name, value, stored[name]))
		}
	}

	return match
}

// Compare compares the stated value of a field with the stored one: names and numbers as package
// names does, and dates in any notation. A stored value that is absent or masked agrees with
// nothing, not even with itself.
func Compare(field, stated, stored string) query.Match {
	switch {
	case field == HolderNumber:
		return names.CompareNumbers(stated, stored)
	case strings.HasSuffix(field, "Name") || strings.HasSuffix(field, "姓名"):
		return names.Compare(stated, stored)
	case stored == "" || (field != Identifier && names.IsMasked(stored)):
		return query.CannotTell
	case stated == stored || (strings.HasSuffix(field, "Date") && sameDay(stated, stored)):
		return query.Same
	}

	return query.Different
}

func sameDay(a, b string) bool {
	x, _ := fields.ParseStart(a, trust.ChinaZone) // zero if it is unreadable
	y, _ := fields.ParseStart(b, trust.ChinaZone)
	return x != 0 &&
		y != 0 &&
		x.Std().In(trust.ChinaZone).Format(time.DateOnly) == y.Std().In(trust.ChinaZone).Format(time.DateOnly)
}

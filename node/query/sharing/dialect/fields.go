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

// Long field names from GB/T 36903.
const (
	FieldIdentifier   = "certificateIdentifier"
	FieldTitle        = "certificateName"
	FieldTypeCode     = "certificateTypeCode"
	FieldNumber       = "certificateNumber"
	FieldIssuer       = "certificateIssuingAuthorityCode"
	FieldHolderName   = "certificateHolderName"
	FieldHolderNumber = "certificateHolderCode"
	FieldHolderType   = "certificateHolderTypeCode"
)

// LongName returns a field's long name. A name that GB/T 36903 does not define is returned
// unchanged.
func LongName(name string) string {
	if f := fields.Lookup(name); f.IsStandard() {
		return f.EnglishName()
	}

	return name
}

// FindIdentifier returns the first identifier (GB/T 36904) in the text of a code, or "".
var FindIdentifier = regexp.MustCompile(`1\.2\.156\.3005\.2(\.[\w-]+){3}\.\d{3}\.[0-9A-Z*]`).FindString

// WithShortNames returns the fields under their names in CertShare.
func WithShortNames(byLongName map[string]string) map[string]string {
	byShortName := make(map[string]string, len(byLongName))
	for name, value := range byLongName {
		if f := fields.Lookup(name); f.IsStandard() {
			name = f.ShortName()
		}

		byShortName[name] = value
	}

	return byShortName
}

// ChineseFieldNames returns the Chinese names of a licence's standard fields, by their names in
// CertShare.
func ChineseFieldNames() map[string]string {
	chineseNames := map[string]string{}
	for f := fields.Identifier; f <= fields.ExpiryDate; f++ {
		chineseNames[f.ShortName()] = f.ChineseName()
	}

	return chineseNames
}

// Fields reads the non-empty fields of a licence under their long names. If a field appears under
// two names, the values must agree.
func (r *Reader) Fields(v any) map[string]string {
	fields := map[string]string{}
	for name, v := range r.Object(v) {
		name = LongName(name)
		value := r.fieldValue(name, v)
		if value == "" {
			continue
		}

		if prevValue, isDuplicate := fields[name]; isDuplicate && prevValue != value {
			r.fail(errors.New("a field has two different values"))
		}

		fields[name] = value
	}

	return fields
}

func (r *Reader) fieldValue(name string, v any) string {
	switch v := v.(type) {
	case Object, []any, bool:
		text, _ := json.Marshal(v) // it came from JSON
		return string(text)
	case json.Number:
		ms, err := v.Int64()
		if err == nil && len(v) > len("20060102") && len(v) <= 13 && strings.HasSuffix(name, "Date") {
			r.RecordOddityIf("milliseconds", true)
			return time.UnixMilli(ms).In(trust.ChinaZone).Format(time.DateOnly)
		}
	}

	return r.Text(v)
}

// CheckHolderNotBlank applies names.CheckNotBlank to each string member of a request that holds a
// holder's name or number, whichever name the member has.
func CheckHolderNotBlank[V any](members map[string]V) error {
	for name, value := range members {
		name = LongName(strings.TrimSpace(name))
		text, isText := any(value).(string)
		if !isText || (name != FieldHolderName && name != FieldHolderNumber) {
			continue
		}

		if err := names.CheckNotBlank(name, &text); err != nil {
			return err
		}
	}

	return nil
}

// HolderFromFields returns the holder's fields, which are lists if a licence has several holders.
func HolderFromFields(fields map[string]string) query.Holder {
	return query.Holder{
		Name:       fields[FieldHolderName],
		Number:     fields[FieldHolderNumber],
		NumberType: fields[FieldHolderType],
	}
}

// MatchLicence compares a stated holder and stated fields with a licence's holders and fields. All
// fields are keyed by their long names. Empty parts of holder are filled in from statedFields.
func MatchLicence(
	holder query.Holder,
	statedFields map[string]string,
	holders []query.Holder,
	storedFields map[string]string,
) query.Match {
	fieldHolder := HolderFromFields(statedFields)
	holder = query.Holder{
		Name:       cmp.Or(holder.Name, fieldHolder.Name),
		Number:     cmp.Or(holder.Number, fieldHolder.Number),
		NumberType: cmp.Or(holder.NumberType, fieldHolder.NumberType),
	}
	// Clients copy the joined list of holders from a file's metadata.
	joinedHolders := HolderFromFields(storedFields)
	statesJoinedHolders := holder.Name == joinedHolders.Name || holder.Number == joinedHolders.Number
	if len(holders) > 1 && statesJoinedHolders {
		holders = append(slices.Clip(holders), joinedHolders)
	}

	match := names.MatchHolder(holder, holders)
	for name, value := range statedFields {
		value = strings.TrimSpace(value)
		if value != "" && name != FieldHolderName && name != FieldHolderNumber && name != FieldHolderType {
			match = match.And(CompareField(name, value, storedFields[name]))
		}
	}

	return match
}

// CompareField compares the stated value of a field with the stored one: names and numbers as
// package names does, and dates in any notation. A stored value that is absent or masked matches
// nothing, not even itself.
func CompareField(field, statedValue, storedValue string) query.Match {
	switch {
	case field == FieldHolderNumber:
		return names.CompareNumbers(statedValue, storedValue)
	case strings.HasSuffix(field, "Name") || strings.HasSuffix(field, "姓名"):
		return names.Compare(statedValue, storedValue)
	case storedValue == "" || (field != FieldIdentifier && names.IsMasked(storedValue)):
		return query.CannotTell
	case statedValue == storedValue || (strings.HasSuffix(field, "Date") && isSameDay(statedValue, storedValue)):
		return query.Same
	}

	return query.Different
}

func isSameDay(a, b string) bool {
	x, _ := fields.ParseStart(a, trust.ChinaZone) // zero if it cannot be parsed
	y, _ := fields.ParseStart(b, trust.ChinaZone)
	return x != 0 &&
		y != 0 &&
		x.Std().In(trust.ChinaZone).Format(time.DateOnly) == y.Std().In(trust.ChinaZone).Format(time.DateOnly)
}

package dialect

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/names"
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

// items lists the names of each field: the long one, the Chinese one, the one in CertShare answers, and others in use.
var items = [][]string{
	{Identifier, "证照标识", "cert_identifier", "zzbs", "certIdentifier"},
	{Title, "证照名称", "zzmc", "certName"},
	{TypeCode, "证照类型代码", "zzlxdm", "certTypeCode"},
	{Number, "证照编号", "certno", "zzbh"},
	{HolderName, "持证主体", "czzt", "holder", "certificateHolder"},
	{HolderNumber, "持证主体代码", "czztdm", "holderCode"},
	{HolderType, "持证主体代码类型代码", "czztdmlxdm", "holderTypeCode"},
	{"certificateHolderTypeName", "持证主体代码类型", "czztdmlx"},
	{"certificateTypeName", "证照类型名称", "zzlxmc"},
	{"certificateIssuingAuthorityName", "证照颁发机构", "zzbfjg"},
	{Issuer, "证照颁发机构代码", "zzbfjgdm"},
	{"certificateIssuedDate", "证照颁发日期", "zzbfrq"},
	{"certificateEffectiveDate", "证照有效期起始日期", "zzyxqqsrq"},
	{"certificateExpiringDate", "证照有效期截止日期", "zzyxqjzrq"},
}

var itemByName = func() map[string][]string {
	all := map[string][]string{}
	for _, item := range items {
		for _, name := range item {
			all[strings.ToLower(name)] = item
		}
	}
	return all
}()

func rename(name string, column int) string {
	if item := itemByName[strings.ToLower(name)]; item != nil {
		return item[column]
	}
	return name
}

// LongName returns a field's long name. An unknown name stays as it is.
func LongName(name string) string { return rename(name, 0) }

// IdentifierIn returns the first identifier (GB/T 36904) in the text of a code, or "".
var IdentifierIn = regexp.MustCompile(`1\.2\.156\.3005\.2(\.[\w-]+){3}\.\d{3}\.[0-9A-Z*]`).FindString

// ShortNames returns the fields under their names in CertShare.
func ShortNames(fields map[string]string) map[string]string {
	short := make(map[string]string, len(fields))
	for name, value := range fields {
		short[rename(name, 2)] = value
	}
	return short
}

// Dictionary returns the Chinese names of the standard fields, by their names in CertShare.
func Dictionary() map[string]string {
	all := map[string]string{}
	for _, item := range items {
		all[item[2]] = item[1]
	}
	return all
}

// Fields reads the non-empty fields of a licence under their long names. Two names of one field must agree.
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
		if ms, err := v.Int64(); err == nil && len(v) > len("20060102") && len(v) <= 13 && strings.HasSuffix(name, "Date") {
			r.Note("milliseconds", true)
			return time.UnixMilli(ms).In(trust.China).Format(time.DateOnly)
		}
	}
	return r.Text(v)
}

// Compare compares the stated value of a field with the stored one: names and numbers as package names does, and dates in any notation.
// A stored value that is absent or masked agrees with nothing, not even with itself.
func Compare(field, stated, stored string) ask.Match {
	switch {
	case field == HolderNumber:
		return names.CompareNumbers(stated, stored)
	case strings.HasSuffix(field, "Name") || strings.HasSuffix(field, "姓名"):
		return names.Compare(stated, stored)
	case stored == "" || field != Identifier && names.Masked(stored):
		return ask.CannotTell
	case stated == stored || strings.HasSuffix(field, "Date") && sameDay(stated, stored):
		return ask.Same
	}
	return ask.Different
}

func sameDay(a, b string) bool {
	x, okA := parseTime(a)
	y, okB := parseTime(b)
	return okA && okB && x.Format(time.DateOnly) == y.Format(time.DateOnly)
}

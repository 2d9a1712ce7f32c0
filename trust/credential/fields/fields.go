// Package fields interprets the metadata of a licence (GB/T 36903-2018): which field a name stands
// for, and which time a date stands for.
//
// Sealed files, QR codes, licence stores and database tables spell the same field in many ways, in
// Chinese, in English or abbreviated. If each reader had its own list of names, one would miss an
// expiry date or an identifier that another finds, and their verdicts on the same licence would
// differ. All readers therefore use this package.
package fields

import "strings"

// A Field is a metadata field. The zero value stands for a name that is not known.
type Field uint8

// The fields.
const (
	Identifier Field = 1 + iota
	Title
	TypeCode
	TypeName
	Number
	HolderName
	HolderNumber
	HolderType
	HolderTypeName
	AuthorityName
	AuthorityCode
	IssueDate
	StartDate
	ExpiryDate
	CopyCause
	CopyExpiry

	// PersonName and PersonNumber are not part of the standard. They usually describe the holder,
	// but on a company's licence they may describe its representative.
	PersonName
	PersonNumber
)

// namesByField lists the names of each field in this order: the standard's English name, its
// Chinese name, the name in CertShare responses (GB/T 36906), and other names that are in use.
var namesByField = [...][]string{
	Identifier:     {"certificateIdentifier", "证照标识", "cert_identifier", "zzbs", "电子证照标识"},
	Title:          {"certificateName", "证照名称", "zzmc", "certName"},
	TypeCode:       {"certificateTypeCode", "证照类型代码", "zzlxdm", "certTypeCode"},
	TypeName:       {"certificateTypeName", "证照类型名称", "zzlxmc"},
	Number:         {"certificateNumber", "证照编号", "certno", "zzbh"},
	HolderName:     {"certificateHolderName", "持证主体", "czzt", "持证主体名称", "holder", "certificateHolder"},
	HolderNumber:   {"certificateHolderCode", "持证主体代码", "czztdm", "holderCode"},
	HolderType:     {"certificateHolderTypeCode", "持证主体代码类型代码", "czztdmlxdm", "holderTypeCode"},
	HolderTypeName: {"certificateHolderTypeName", "持证主体代码类型", "czztdmlx"},
	AuthorityName:  {"certificateIssuingAuthorityName", "证照颁发机构", "zzbfjg", "证照颁发机构名称"},
	AuthorityCode:  {"certificateIssuingAuthorityCode", "证照颁发机构代码", "zzbfjgdm"},
	IssueDate:      {"certificateIssuedDate", "证照颁发日期", "zzbfrq"},
	StartDate: {
		"certificateEffectiveDate", "证照有效期起始日期", "zzyxqqsrq", "有效期起始日期", "有效期自", "有效期起",
		"有效起始日期", "ksyxq",
	},
	ExpiryDate: {
		"certificateExpiringDate", "证照有效期截止日期", "zzyxqjzrq", "有效期截止日期", "有效期至", "有效期止",
		"有效截止日期", "有效期限至", "jzyxq",
	},
	CopyCause: {"certificateCopyCause", "加注件制作事由", "jzjzzsy"},
	CopyExpiry: {
		"certificateCopyExpiringTime",
		"加注件有效期截止时间",
		"jzjyxqjzsj",
		"加注件有效期截止日期",
		"加注件有效期截止",
	},
	PersonName:   {"name", "姓名", "xm", "持证人"},
	PersonNumber: {"idNumber", "公民身份号码", "gmsfhm", "身份证号", "身份证号码", "证件号码"},
}

var fieldsByName = func() map[string]Field {
	index := map[string]Field{}
	for field, spellings := range namesByField {
		for _, name := range spellings {
			index[string(appendNormalizedName(nil, name))] = Field(field)
		}
	}

	return index
}()

// appendNormalizedName appends name without separators and with lower-case ASCII letters. It uses
// no Unicode table, because all nodes must accept the same trust lists, whatever their toolchain.
func appendNormalizedName(dst []byte, name string) []byte {
	for i := 0; i < len(name); i++ {
		switch c := name[i]; {
		case c == ' ' || c == ':' || c == '_' || c == '-':
		case strings.HasPrefix(name[i:], "\u3000") || strings.HasPrefix(name[i:], "："):
			i += len("：") - 1
		case 'A' <= c && c <= 'Z':
			dst = append(dst, c+'a'-'A')
		default:
			dst = append(dst, c)
		}
	}

	return dst
}

// Lookup returns the field that a name stands for, or 0. It ignores the case of ASCII letters,
// blanks, colons, hyphens and underscores, so certificate_type_code is CertificateTypeCode.
func Lookup(name string) Field {
	return fieldsByName[string(appendNormalizedName(make([]byte, 0, 64), name))]
}

// IsStandard reports whether GB/T 36903 defines f.
func (f Field) IsStandard() bool { return f != 0 && f < PersonName }

// EnglishName returns the long name of a known field, such as certificateNumber.
func (f Field) EnglishName() string { return namesByField[f][0] }

// ChineseName returns the Chinese name of a known field, such as 证照编号.
func (f Field) ChineseName() string { return namesByField[f][1] }

// ShortName returns the name of a known field in CertShare responses, such as certno.
func (f Field) ShortName() string { return namesByField[f][2] }

// IsEmpty reports whether text is blank, or one of the placeholders that templates and databases
// write into an unused field.
func IsEmpty(text string) bool {
	text = strings.Trim(text, " \t\r\n\u3000-—－–_/／\\")
	if len(text) > len("undefined") {
		return false
	}

	switch strings.ToLower(text) {
	case "", "无", "空", "暂无", "null", "(null)", "nil", "none", "n/a", "undefined":
		return true
	}

	return false
}

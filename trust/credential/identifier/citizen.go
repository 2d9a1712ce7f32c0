package identifier

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// A CitizenNumber is a citizen number (公民身份号码). Printing and encoding never reveal it. Use Number
// to read or compare it.
type CitizenNumber struct {
	// fmt prints unexported fields of an enclosing struct without calling their methods, but it
	// does not follow this pointer.
	number *[18]byte
}

const maskedCitizenNumber = "******************"

// CitizenChecks has the result of each rule for a citizen number.
type CitizenChecks struct {
	FormOK     bool // 17 digits and a digit or capital X
	ChecksumOK bool // both the form and the ISO 7064 MOD 11-2 check character are correct
	DateOK     bool // the birth date exists
	ProvinceOK bool // the first two digits are a province's, or those of a residence permit
}

// OK reports whether all checks passed.
func (c CitizenChecks) OK() bool { return c.FormOK && c.ChecksumOK && c.DateOK && c.ProvinceOK }

// CheckCitizenNumber tests s against each rule.
func CheckCitizenNumber(s string) (checks CitizenChecks) {
	if len(s) != 18 {
		return checks
	}

	checks.FormOK = isDigits(s[:17]) && (isDigits(s[17:]) || s[17] == 'X')
	checks.ChecksumOK = checks.FormOK && s[17] == citizenCheckCharacter(s[:17])
	if birth, err := time.Parse("20060102", s[6:14]); err == nil {
		checks.DateOK = isDigits(s[6:14]) && birth.Year() > 0
	}

	checks.ProvinceOK = isDigits(s[:6]) && citizenProvince(s) != ""
	return checks
}

// ParseCitizenNumber parses a citizen number. It returns a *RefusedError if a check fails. It
// rejects a lower-case x and the obsolete 15-digit form.
func ParseCitizenNumber(s string) (CitizenNumber, error) {
	const kind = "citizen number"
	switch c := CheckCitizenNumber(s); {
	case !c.FormOK:
		return CitizenNumber{}, &RefusedError{MalformedCode, kind}
	case !c.ChecksumOK:
		return CitizenNumber{}, &RefusedError{WrongCheckCharacter, kind}
	case !c.DateOK:
		return CitizenNumber{}, &RefusedError{WrongDate, kind}
	case !c.ProvinceOK:
		return CitizenNumber{}, &RefusedError{UnknownProvince, kind}
	}

	return CitizenNumber{(*[18]byte)([]byte(s))}, nil
}

// Number returns the number itself, "" for the zero CitizenNumber. It must not reach a log, a
// metric or an error.
func (c CitizenNumber) Number() string {
	if c.number == nil {
		return ""
	}

	return string(c.number[:])
}

// Province returns the province of first registration, "" for the zero CitizenNumber.
func (c CitizenNumber) Province() trust.Province {
	if c.number == nil {
		return ""
	}

	return citizenProvince(c.Number())
}

// citizenProvince returns the province of an area code. Residence permits for Hong Kong, Macao and
// Taiwan start with 81, 82 and 83. GB/T 2260 has no entry for 83.
func citizenProvince(number string) trust.Province {
	if number[:2] == "83" {
		return "710000"
	}

	province := trust.Province(number[:2] + "0000")
	if _, ok := provinceNames[province]; !ok || province == CentralBodies {
		return ""
	}

	return province
}

func citizenCheckCharacter(first17 string) byte {
	weights := [17]int{7, 9, 10, 5, 8, 4, 2, 1, 6, 3, 7, 9, 10, 5, 8, 4, 2}
	sum := 0
	for i, w := range weights {
		sum += int(first17[i]-'0') * w
	}

	return "10X98765432"[sum%11]
}

// String returns asterisks.
func (c CitizenNumber) String() string { return maskedCitizenNumber }

// GoString returns asterisks.
func (c CitizenNumber) GoString() string { return maskedCitizenNumber }

// Format writes asterisks, whatever the verb.
func (c CitizenNumber) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, maskedCitizenNumber) }

// LogValue returns asterisks.
func (c CitizenNumber) LogValue() slog.Value { return slog.StringValue(maskedCitizenNumber) }

// MarshalText always fails, to prevent accidental disclosure.
func (c CitizenNumber) MarshalText() ([]byte, error) {
	return nil, errors.New("cannot marshal a citizen number as text; call Number explicitly")
}

package identifier

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

const (
	usccLength   = 18
	usccAlphabet = "0123456789ABCDEFGHJKLMNPQRTUWXY" // 31 characters: no I O S V Z
)

// A USCC is a unified social credit code: registration department (1), kind of body (1), region
// (6), organization code with its own check (9), check character (1).
type USCC string

// ParseUSCC checks the form and the check character of a code. Errors are of type *RefusedError.
// The embedded organization code may fail its own check (see OrganizationCodeOK), because such
// codes have been issued.
func ParseUSCC(s string) (USCC, error) {
	const kind = "unified social credit code"
	if len(s) != usccLength || !isDigits(s[2:8]) || !characters.ConsistsOf(s, usccAlphabet, usccLength) {
		return "", &RefusedError{MalformedCode, kind}
	}

	if s[17] != usccCheckCharacter(s[:17]) {
		return "", &RefusedError{WrongCheckCharacter, kind}
	}

	return USCC(s), nil
}

// isFullyValidUSCC reports whether s is a code with two correct check characters.
func isFullyValidUSCC(s string) bool {
	u, err := ParseUSCC(s)
	return err == nil && u.OrganizationCodeOK()
}

// MakeUSCC builds a code, including both check characters, from these parts: department and kind of
// body (2 characters), region (6 digits), and the first 8 characters of the organization code.
func MakeUSCC(departmentAndKind, region, organization string) (USCC, error) {
	if len(departmentAndKind) != 2 || len(region) != 6 || len(organization) != 8 || !isBase36(organization) {
		return "", fmt.Errorf("making a credit code: the parts have %d, %d and %d characters, must have 2, 6 and 8 from 0-9 A-Z",
			len(departmentAndKind), len(region), len(organization))
	}

	first17 := departmentAndKind + region + organization + string(rune(organizationCheckCharacter(organization)))
	for i := range len(first17) {
		if strings.IndexByte(usccAlphabet, first17[i]) < 0 {
			return "", fmt.Errorf("making a credit code: character %d is not in the code's alphabet", i+1)
		}
	}

	return ParseUSCC(first17 + string(rune(usccCheckCharacter(first17))))
}

// OrganizationCode returns characters 9 to 17, the organization code of GB 11714 without its hyphen.
func (u USCC) OrganizationCode() string { return string(u[8:17]) }

// OrganizationCodeOK reports whether the check character of the organization code is correct.
func (u USCC) OrganizationCodeOK() bool {
	code := u.OrganizationCode()
	return code[8] == organizationCheckCharacter(code[:8])
}

// Region returns the six-digit GB/T 2260 code of the region where the body is registered.
func (u USCC) Region() string { return string(u[2:8]) }

// Defects returns OrganizationCodeCheckFails if it applies, or nil.
func (u USCC) Defects() []Defect {
	if u.OrganizationCodeOK() {
		return nil
	}

	return []Defect{OrganizationCodeCheckFails}
}

// usccCheckCharacter computes the check character of GB 32100 over 17 characters of the alphabet:
// weights 3^i mod 31.
func usccCheckCharacter(first17 string) byte {
	sum := 0
	weight := 1
	for i := range len(first17) {
		sum += strings.IndexByte(usccAlphabet, first17[i]) * weight
		weight = weight * 3 % 31
	}

	return usccAlphabet[(31-sum%31)%31]
}

// organizationCheckCharacter computes the check character of GB 11714 over 8 characters 0-9 A-Z.
func organizationCheckCharacter(first8 string) byte {
	weights := [8]int{3, 7, 9, 10, 5, 8, 4, 2}
	sum := 0
	for i := range len(first8) {
		sum += strings.IndexByte(base36, first8[i]) * weights[i]
	}

	return "0123456789X"[(11-sum%11)%11]
}

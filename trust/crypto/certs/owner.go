package certs

import (
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

// codeExtensions are the further extensions in which CAs write the unified social credit code: the registration and tax numbers of
// GM/T 0015, the three older extensions that preceded that standard, and Guangdong CA's own.
var codeExtensions = []string{
	"1.2.156.10260.4.1.3", "1.2.156.10260.4.1.5", "1.2.86.11.7.3", "1.2.86.11.7.4", "1.2.86.11.7.5", "1.2.86.11.7.7550243.1",
}

// readOtherCode keeps the value of one of the codeExtensions. It ignores a malformed value, because no verdict depends on it.
func (c *Certificate) readOtherCode(id string, value cryptobyte.String) {
	if !slices.Contains(codeExtensions, id) {
		return
	}
	if code, ok := organizationCode(value); ok {
		c.otherCodes = append(c.otherCodes, code)
	}
}

// PossibleCodes returns the texts that may be the code of the certificate's owner: OrganizationCode and the values of other extensions for
// such codes, and each run of digits and capitals in the subject name. The caller must check their form. One may be a citizen number.
func (c *Certificate) PossibleCodes() (inExtensions, inName []string) {
	inName = strings.FieldsFunc(c.SubjectText, func(r rune) bool { return (r < '0' || r > '9') && (r < 'A' || r > 'Z') })
	return append(strings.Fields(c.orgCode), c.otherCodes...), inName
}

// CommonName returns the subject's last common name for display, or SubjectText if it has none.
func (c *Certificate) CommonName() string {
	parts, _ := nameParts(c.RawSubject) // Parse has read the name
	for _, part := range slices.Backward(parts) {
		if name, ok := strings.CutPrefix(part, "CN="); ok && name != "" {
			return strings.ReplaceAll(name, `\`, "")
		}
	}
	return c.SubjectText
}

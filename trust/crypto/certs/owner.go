package certs

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

// additionalOrgCodeOIDs are the additional extensions in which CAs write the unified social credit
// code: the registration and tax numbers of GM/T 0015, the three older extensions that preceded
// that standard, and Guangdong CA's own.
var additionalOrgCodeOIDs = []string{
	"1.2.156.10260.4.1.3",
	"1.2.156.10260.4.1.5",
	"1.2.86.11.7.3",
	"1.2.86.11.7.4",
	"1.2.86.11.7.5",
	"1.2.86.11.7.7550243.1",
}

// readAdditionalOrgCode stores the value of one of the additionalOrgCodeOIDs. It ignores a
// malformed value, because no verdict depends on it.
func (c *Certificate) readAdditionalOrgCode(oid string, value cryptobyte.String) {
	if !slices.Contains(additionalOrgCodeOIDs, oid) {
		return
	}

	if code, ok := parseOrganizationCode(value); ok {
		c.additionalOrgCodes = append(c.additionalOrgCodes, code)
	}
}

// CandidateOwnerCodes returns the texts that may be the code of the certificate's owner:
// OrganizationCode and the values of other extensions for such codes, and each run of digits and
// capitals in the subject name. The caller must check their form. Any of them may be a citizen
// number.
func (c *Certificate) CandidateOwnerCodes() (inExtensions, inName []string) {
	inName = strings.FieldsFunc(c.SubjectText, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'A' || r > 'Z')
	})

	return append(strings.Fields(c.orgCode), c.additionalOrgCodes...), inName
}

// CommonName returns the subject's last common name, or "". It may be a serial number, so use
// DisplayName for display.
func (c *Certificate) CommonName() string { return cmp.Or(c.subjectValues("CN")...) }

var (
	// nameNumberPattern matches what CAs write beside a name: a code or serial number of at least
	// seven digits, and the counters in 041@…@1.
	nameNumberPattern = regexp.MustCompile(`^\d+@|@\d+$|[(（]?(?:[A-Z]*\d){7,}[A-Z]*[)）]?`)
	// wordPattern matches a letter beyond ASCII, or a Latin word of three letters or more. A
	// country code or a serial number has neither.
	wordPattern = regexp.MustCompile(`[^\PL[:ascii:]]|(?:^|[[:^alnum:]])[[:alpha:]]{3,}\d?(?:$|[[:^alnum:]])`)
)

// OwnerName returns the name of the certificate's owner without codes, or "" if the subject has
// none. Some CAs fill the common names with a serial number or "CN", so the result is the last
// common name that contains a word, or else the last such organization. The applicant may have
// chosen the name.
func (c *Certificate) OwnerName() string {
	for _, value := range append(c.subjectValues("CN"), c.subjectValues("O")...) {
		if name := strings.Trim(nameNumberPattern.ReplaceAllString(value, ""), " @_-"); wordPattern.MatchString(name) {
			return name
		}
	}

	return ""
}

// DisplayName returns OwnerName, or SubjectText if there is none.
func (c *Certificate) DisplayName() string { return cmp.Or(c.OwnerName(), c.SubjectText) }

// subjectValues returns the subject's values of an attribute as printable text, the last one first.
func (c *Certificate) subjectValues(attribute string) (values []string) {
	rdns, _ := formatRDNs(c.RawSubject) // Parse has read the name
	for _, rdn := range slices.Backward(rdns) {
		if value, ok := strings.CutPrefix(rdn, attribute+"="); ok {
			values = append(values, strings.ReplaceAll(value, `\`, ""))
		}
	}

	return values
}

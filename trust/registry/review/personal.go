package review

import (
	"bytes"
	"errors"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
	"golang.org/x/text/width"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// The errors for what must not be listed. They do not quote the number.
var (
	ErrIdentityNumber = errors.New("the certificate contains a person's identity number, which the whole country could read for ever; ask its owner for a certificate in the name of the organization or of a job title")
	ErrPersonalName   = errors.New("the name or the id contains a person's identity number, which the whole country could read for ever; use the name of the authority")
)

const (
	identityNumberLength    = 18 // GB 11643-1999
	oldIdentityNumberLength = 15 // GB 11643-1989: without the century and the check character

	// maxAddedDigits is how many digits a CA may add to a number, for the type of document or as a counter.
	maxAddedDigits = 4
	// minAge tells a date of birth from the date in a serial number, in years.
	minAge = 14
	// maxNesting is more than the depth of any name or extension.
	maxNesting = 12
)

var numberPattern = regexp.MustCompile(`(@?)(\d{15,}[Xx]?)`)

// CheckNoIdentityNumber returns ErrIdentityNumber if a name or an extension of c has an identity number.
func CheckNoIdentityNumber(c *certs.Certificate) error {
	if newNumberFinder(c.NotBefore).isInDER(c.Raw, 0) {
		return ErrIdentityNumber
	}

	return nil
}

// DisplaySubject returns the subject of c for display. If c has an identity number, long numbers are masked.
func DisplaySubject(c *certs.Certificate) string {
	if CheckNoIdentityNumber(c) == nil {
		return c.SubjectText
	}

	return numberPattern.ReplaceAllString(width.Narrow.String(c.SubjectText), "$1***")
}

// CheckAnchorNames returns ErrPersonalName if one of the names of a new anchor has an identity number.
func CheckAnchorNames(now trust.Time, names ...string) error {
	if newNumberFinder(now).isInText([]byte(strings.Join(names, " "))) {
		return ErrPersonalName
	}

	return nil
}

// A numberFinder finds the identity numbers of people who were born in lastYear or earlier.
type numberFinder struct{ lastYear string }

func newNumberFinder(writtenAt trust.Time) numberFinder {
	return numberFinder{strconv.Itoa(writtenAt.Std().Year() - minAge)}
}

// isInDER searches each primitive value in content separately, because tags and lengths may look like
// digits. An extension's value may be DER or bare text.
func (f numberFinder) isInDER(content cryptobyte.String, depth int) bool {
	for rest := content; !rest.Empty(); {
		var value cryptobyte.String
		var tag asn1.Tag
		if depth == maxNesting || !rest.ReadAnyASN1(&value, &tag) {
			return f.isInText(content)
		}

		if tag == tag.Constructed() || tag == asn1.OCTET_STRING {
			if f.isInDER(value, depth+1) {
				return true
			}
		} else if f.isInText(value) {
			return true
		}
	}

	return false
}

func (f numberFinder) isInText(text []byte) bool {
	if len(text) < oldIdentityNumberLength {
		return false
	}

	text = width.Narrow.Bytes(bytes.ReplaceAll(text, []byte{0}, nil)) // a BMPString has a zero before each digit
	for _, match := range numberPattern.FindAllSubmatch(text, -1) {
		digits := string(bytes.ToUpper(match[2]))
		if isOldIdentityNumber(digits, len(match[1]) > 0) {
			return true
		}

		addedCount := len(digits) - identityNumberLength
		for i := 0; i <= addedCount && addedCount <= maxAddedDigits; i++ {
			if f.isIdentityNumber(digits[i:][:identityNumberLength]) {
				return true
			}
		}
	}

	return false
}

// isIdentityNumber ignores the area code, so that the result does not depend on a table of provinces.
func (f numberFinder) isIdentityNumber(number string) bool {
	checks := identifier.CheckCitizenNumber(number)
	year := number[6:10]
	return checks.ChecksumOK && checks.DateOK && year >= "1900" && year <= f.lastYear
}

// isOldIdentityNumber has no check character to go by. So it also rules out what else has 15 digits: a
// registration number, whose serial starts low, a tax number, which ends in an organization code, and a
// serial number, unless it stands where a CA writes the holder's number, after an @.
func isOldIdentityNumber(number string, followsAtSign bool) bool {
	if len(number) != oldIdentityNumberLength {
		return false
	}

	checks := identifier.CheckCitizenNumber(number[:6] + "19" + number[6:] + "0")
	isUnlikeOtherNumbers := followsAtSign || (checks.ProvinceOK && !isOrganizationCode(number[6:]))
	return checks.DateOK && number[6] >= '3' && isUnlikeOtherNumbers
}

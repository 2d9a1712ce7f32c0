package review

import (
	"bytes"
	"regexp"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
	"golang.org/x/text/width"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// ErrIdentityNumber is returned for a certificate that must not be listed. It does not quote the number.
var ErrIdentityNumber = trust.Refuse(trust.Malformed,
	"the certificate contains a person's identity number, which the whole country could read for ever; ask its owner for a certificate in the name of the organization or of a job title")

// identityNumberPattern matches a number that has the length of an identity number (GB 11643). Some CAs
// put a digit for the type of document before it.
var identityNumberPattern = regexp.MustCompile(`(?:^|\D)\d?(\d{17}[\dXx])(?:\D|$)`)

// maxNesting is more than the depth of any name or extension.
const maxNesting = 12

// CheckNoIdentityNumber returns ErrIdentityNumber if a name or an extension of c has an identity number
// with a correct check character and a date of birth.
func CheckNoIdentityNumber(c *certs.Certificate) error {
	if hasIdentityNumber(c.Raw, 0) {
		return ErrIdentityNumber
	}

	return nil
}

// hasIdentityNumber searches each primitive value in content separately, because tags and lengths may look
// like digits. An extension's value may be DER or bare text.
func hasIdentityNumber(content cryptobyte.String, depth int) bool {
	for rest := content; !rest.Empty(); {
		var value cryptobyte.String
		var tag asn1.Tag
		if depth == maxNesting || !rest.ReadAnyASN1(&value, &tag) {
			return isTextWithIdentityNumber(content)
		}

		if tag == tag.Constructed() || tag == asn1.OCTET_STRING {
			if hasIdentityNumber(value, depth+1) {
				return true
			}
		} else if isTextWithIdentityNumber(value) {
			return true
		}
	}

	return false
}

func isTextWithIdentityNumber(text []byte) bool {
	const numberLength = 18
	if len(text) < numberLength {
		return false
	}

	text = width.Narrow.Bytes(bytes.ReplaceAll(text, []byte{0}, nil)) // a BMPString has a zero before each digit
	for {
		match := identityNumberPattern.FindSubmatchIndex(text)
		if match == nil {
			return false
		}

		if isIdentityNumber(string(bytes.ToUpper(text[match[2]:match[3]]))) {
			return true
		}

		text = text[match[3]:]
	}
}

// isIdentityNumber ignores the area code, so that the result does not depend on a table of provinces.
func isIdentityNumber(number string) bool {
	checks := identifier.CheckCitizenNumber(number)
	return checks.ChecksumOK && checks.DateOK && slices.Contains([]string{"19", "20"}, number[6:8])
}

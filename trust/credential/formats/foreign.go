package formats

import (
	"errors"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
)

// maxForeign limits the texts that may be a province's own code, or two of them.
const maxForeign = 8 << 10

// readScan parses the text of a QR code. If it is of none of Hutong's formats, the error is a
// credential.Foreign with the text as it was scanned, because such codes are case-sensitive.
func readScan(scanned string) (*credential.Credential, error) {
	text := normalize(scanned)
	if IsReceipt(text) {
		return nil, credential.ReceiptError(text)
	}

	c, err := readText(text)
	if err == nil ||
		text == "" ||
		len(scanned) > maxForeign ||
		wrapped(text) ||
		isJSON(text) ||
		containsCredential(text) ||
		describeFile(text) != nil {
		return c, err
	}

	if MediaType(text) != UnknownType { // any byte of a binary code may count
		scanned = withoutFraming(scanned)
	}

	return nil, credential.NewForeignCodeError(scanned, err)
}

// readScans returns the error for an image of several codes. It keeps those that readScan would pass
// on. If one may be a credential, it keeps none, because nothing chooses between two credentials.
func readScans(codes credential.MultipleForeignCodesError) error {
	var kept credential.MultipleForeignCodesError
	for _, code := range codes {
		_, err := readScan(code.Text())
		if foreign, ok := errors.AsType[credential.ForeignCodeError](err); ok {
			kept = append(kept, foreign)
		} else if text := normalize(code.Text()); err == nil || containsCredential(text) || wrapped(text) {
			return credential.ErrMultipleCodes
		}
	}

	return kept
}

// containsCredential reports whether text is a credential, however damaged, or has one after other
// text. It must not be sent to anybody as a code.
func containsCredential(text string) bool {
	return strings.Contains(strings.Map(toBase45, text), "HT1:")
}

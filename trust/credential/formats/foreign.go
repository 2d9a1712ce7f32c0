package formats

import (
	"errors"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
)

// maxForeignCodeBytes limits the size of a text that may be a province's own code, or two such
// codes.
const maxForeignCodeBytes = 8 << 10

// readScannedText parses the text of a QR code. If the text is not in any of Hutong's formats, the
// error is a credential.ForeignCodeError with the text as it was scanned, because such codes are
// case-sensitive.
func readScannedText(scannedText string) (*credential.Credential, error) {
	text := normalizeScan(scannedText)
	if IsReceipt(text) {
		return nil, credential.ReceiptError(text)
	}

	if IsInvoiceCode(text) {
		return nil, credential.ErrInvoiceCode
	}

	c, err := decodeQRText(text)
	if err == nil {
		return c, nil
	}

	mayBeForeignCode := text != "" && len(scannedText) <= maxForeignCodeBytes && !isWrapped(text) && !isJSON(text) &&
		!containsCredentialPrefix(text) && unsupportedFileError(text) == nil
	if !mayBeForeignCode {
		return nil, err
	}

	if MediaType(text) != UnknownType { // every byte of a binary code may be significant
		scannedText = trimScannerFraming(scannedText)
	}

	return nil, credential.NewForeignCodeError(scannedText, err)
}

// invoiceCodePattern matches the QR code of a tax invoice (增值税发票 or 数电发票). Its fields are the
// version, the kind, the invoice code (empty for 数电发票), the number, the amount, the date, a check
// code and a CRC.
var invoiceCodePattern = regexp.MustCompile(`^01,\d\d,\d*,\d+,-?[\d.]*,\d{8},[\dA-Za-z]*,[\dA-Za-z]*,?$`)

// IsInvoiceCode reports whether text has the form of a tax invoice's QR code.
func IsInvoiceCode(text string) bool {
	const maxBytes = 128
	return len(text) <= maxBytes && strings.HasPrefix(text, "01,") && invoiceCodePattern.MatchString(text)
}

// multipleCodesError returns the error for an image with several codes. The error keeps the codes
// that readScannedText reports as foreign. If any code may be a credential, it keeps none, because
// there is no way to choose between two credentials.
func multipleCodesError(codes credential.MultipleForeignCodesError) error {
	var foreignCodes credential.MultipleForeignCodesError
	for _, code := range codes {
		_, err := readScannedText(code.Text())
		if foreign, ok := errors.AsType[credential.ForeignCodeError](err); ok {
			foreignCodes = append(foreignCodes, foreign)
		} else if text := normalizeScan(code.Text()); err == nil || containsCredentialPrefix(text) || isWrapped(text) {
			return credential.ErrMultipleQRCodes
		}
	}

	return foreignCodes
}

// containsCredentialPrefix reports whether text is a credential, even a corrupt one, or contains a
// credential after other text. Such text must not be sent to anybody as a code.
func containsCredentialPrefix(text string) bool {
	return strings.Contains(strings.Map(toBase45, text), "HT1:")
}

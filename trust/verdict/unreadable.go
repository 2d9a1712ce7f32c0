package verdict

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry"
)

// JudgeReadError returns the verdict for err, an error from a format's parser or from the budget.
// No later step runs. A defect in the input yields NotRead, never Invalid; any other error yields
// Indeterminate. view may be nil. If view requires a newer format version, the verdict reports that
// instead, because the input may be valid in that version. A province's own code is recognised and
// yields Indeterminate.
func JudgeReadError(view *registry.View, err error, input Input) *Verdict {
	if v := judgeFormatVersion(view, input); v != nil {
		return v
	}

	if v := judgeRecognizedCode(view, err, input); v != nil {
		return v
	}

	v := newVerdict(input)
	finding, detail := readErrorFinding(err)
	if reasonsByFinding[finding].Step != StepStructure {
		v.markPassed(StepStructure)
	}

	v.report(finding, detail)
	return v.conclude()
}

func readErrorFinding(err error) (finding Finding, detail string) {
	if errors.Is(err, budget.ErrExhausted) { // overrides any finding made before the budget ran out
		return TooCostly, err.Error()
	}

	if qrErr, ok := errors.AsType[*qrcode.Error](err); ok {
		finding := Finding(qrErr.Stage)
		if reasonsByFinding[finding].Step != StepStructure {
			finding = Malformed
		}

		return finding, qrErr.Detail
	}

	if form, ok := errors.AsType[credential.UnacceptedFormError](err); ok {
		return FormNotAccepted, string(form)
	}

	if refusal, ok := trust.AsRefusal(err); ok {
		if refusal.Code == trust.TooLarge {
			return TooLarge, refusal.Detail
		}

		return Malformed, refusal.Detail
	}

	var notCredentialErr credential.NotCredentialError
	var imageErr credential.UnsupportedImageError
	switch {
	case errors.As(err, new(credential.ReceiptError)):
		return IsAReceipt, ""
	case errors.Is(err, credential.ErrPlainNumber):
		return OnlyANumber, ""
	case errors.As(err, &notCredentialErr):
		return NotACredential, string(notCredentialErr)
	case errors.As(err, &imageErr):
		return UnsupportedImage, string(imageErr)
	case errors.Is(err, credential.ErrMultipleCredentials):
		return SeveralCredentials, ""
	case errors.Is(err, credential.ErrNoQRCode):
		return NoQRCode, ""
	case errors.Is(err, credential.ErrMultipleQRCodes):
		return SeveralCodes, ""
	case errors.Is(err, credential.ErrUnsigned):
		return Unsigned, ""
	case errors.Is(err, credential.ErrInvoiceCode):
		return InvoiceCode, ""
	case errors.Is(err, credential.ErrRewritten):
		return FileRewritten, ""
	case errors.Is(err, credential.ErrEncrypted):
		return FileEncrypted, ""
	case errors.Is(err, credential.ErrUnknownFormat):
		return NotACredential, ""
	}

	return ReadingFailed, ""
}

// judgeFormatVersion returns the verdict of a node that does not support the format version in
// force, or nil if it does.
func judgeFormatVersion(view *registry.View, input Input) *Verdict {
	version := view.UnsupportedFormatVersion()
	if version == 0 {
		return nil
	}

	v := newVerdict(input)
	v.Evidence.NationalList = view.National.Sequence
	v.report(FormatNotRead, fmt.Sprintf("national list %d requires format version %d", view.National.Sequence, version))
	return v.conclude()
}

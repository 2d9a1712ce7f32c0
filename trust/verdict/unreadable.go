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

// Unreadable returns the verdict for err, an error of a format's parser or of the budget. No later
// step runs. A defect of the input yields NotRead, never Invalid; any other error yields
// Indeterminate. view may be nil. If it requires a newer format version, the verdict reports that
// instead, because the input may be valid in that version. A province's own code is recognized, and
// Indeterminate.
func Unreadable(view *registry.View, err error, in Input) *Verdict {
	if v := outdated(view, in); v != nil {
		return v
	}

	if v := recognized(view, err, in); v != nil {
		return v
	}

	v := newVerdict(in)
	code, detail := structureFinding(err)
	if reasons[code].Step != StepStructure {
		v.pass(StepStructure)
	}

	v.report(code, detail)
	return v.conclude()
}

func structureFinding(err error) (code Finding, detail string) {
	if errors.Is(err, budget.ErrExhausted) { // overrides any finding made before the budget ran out
		return TooCostly, err.Error()
	}

	var coded *qrcode.Error
	if errors.As(err, &coded) {
		code := Finding(coded.Stage)
		if reasons[code].Step != StepStructure {
			code = Malformed
		}

		return code, coded.Detail
	}

	if form, ok := errors.AsType[credential.UnacceptedFormError](err); ok {
		if form == credential.ErrBareRSA {
			return AlgorithmNotAccepted, string(form)
		}

		return FormNotAccepted, string(form)
	}

	if refusal, ok := trust.AsRefusal(err); ok {
		if refusal.Code == trust.TooLarge {
			return TooLarge, refusal.Detail
		}

		return Malformed, refusal.Detail
	}

	var foreign credential.NotCredentialError
	var image credential.UnsupportedImageError
	switch {
	case errors.As(err, new(credential.ReceiptError)):
		return IsAReceipt, ""
	case errors.Is(err, credential.ErrNumber):
		return OnlyANumber, ""
	case errors.As(err, &foreign):
		return NotACredential, string(foreign)
	case errors.As(err, &image):
		return UnsupportedImage, string(image)
	case errors.Is(err, credential.ErrMultipleCredentials):
		return SeveralCredentials, ""
	case errors.Is(err, credential.ErrNoCode):
		return NoQRCode, ""
	case errors.Is(err, credential.ErrMultipleCodes):
		return SeveralCodes, ""
	case errors.Is(err, credential.ErrUnsigned):
		return Unsigned, ""
	case errors.Is(err, credential.ErrRewritten):
		return FileRewritten, ""
	case errors.Is(err, credential.ErrEncrypted):
		return FileEncrypted, ""
	case errors.Is(err, credential.ErrUnknownFormat):
		return NotACredential, ""
	}

	return ReadingFailed, ""
}

// outdated returns the verdict of a node that does not support the format version in force, or nil
// if it does.
func outdated(view *registry.View, in Input) *Verdict {
	version := view.UnsupportedFormatVersion()
	if version == 0 {
		return nil
	}

	v := newVerdict(in)
	v.Evidence.NationalList = view.National.Sequence
	v.report(FormatNotRead, fmt.Sprintf("national list %d asks for format version %d", view.National.Sequence, version))
	return v.conclude()
}

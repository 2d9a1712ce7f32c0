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

// Unreadable returns the verdict on what could not be read as a credential, or costs too much to judge: step 1 did not pass,
// and no other step was taken. err is what the format's reader returned, or the budget. What the reader found out about the text or
// file gives NotRead, never Invalid: nothing was judged. Any other error leaves the step unknown. view is that of whoever judges, nil where there is none: what an outdated node cannot read may be good.
func Unreadable(view *registry.View, err error, q Input) *Verdict {
	if v := outdated(view, q); v != nil {
		return v
	}
	v := newVerdict(q)
	code, detail := structureCode(err)
	v.find(code, detail)
	return v.conclude()
}

func structureCode(err error) (code Code, detail string) {
	if errors.Is(err, budget.ErrSpent) { // first: nothing that was found before counts
		return TooCostly, err.Error()
	}
	var coded *qrcode.Error
	if errors.As(err, &coded) {
		code := Code(coded.Stage)
		if reasons[code].Step != StepStructure {
			code = Malformed
		}
		return code, coded.Detail
	}
	if refusal, ok := trust.AsRefusal(err); ok {
		if refusal.Code == trust.TooLarge {
			return TooLarge, refusal.Detail
		}
		return Malformed, refusal.Detail
	}
	var foreign credential.NotCredential
	var picture credential.UnsupportedImage
	switch {
	case errors.As(err, &foreign):
		return NotACredential, string(foreign)
	case errors.As(err, &picture):
		return PictureFormat, string(picture)
	case errors.Is(err, credential.ErrSeveral):
		return SeveralCredentials, ""
	case errors.Is(err, credential.ErrNoCode):
		return NoCode, ""
	case errors.Is(err, credential.ErrManyCodes):
		return SeveralCodes, ""
	case errors.Is(err, credential.ErrUnsigned):
		return Unsigned, ""
	case errors.Is(err, credential.ErrUnknown):
		return NotACredential, ""
	}
	return ReadingFailed, ""
}

// outdated returns the answer to every question at a node that does not know the rules which the national list has put in force; nil: it
// knows them.
func outdated(view *registry.View, q Input) *Verdict {
	version := view.UnreadFormat()
	if version == 0 {
		return nil
	}
	v := newVerdict(q)
	v.Evidence.NationalList = view.National.Sequence
	v.find(FormatNotRead, fmt.Sprintf("national list %d asks for format version %d", view.National.Sequence, version))
	return v.conclude()
}

package formats

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/photo"
)

// MaxFrame is the size limit of a camera's frame, in bytes. The console's frames have a tenth to a
// third of it.
const MaxFrame = 1 << 20

// A Detection says whether a frame of a live camera is worth a verdict. It says nothing about a
// credential.
type Detection struct {
	Codes string `json:"codes"` // none; one, which Read can judge or explain; or several credentials
}

// Detect looks for QR codes in a JPEG frame, as Read does. A frame that exhausts b has none.
// Refusals: TooLarge, Malformed.
func Detect(frame []byte, b *budget.Budget) (Detection, error) {
	if len(frame) > MaxFrame {
		return Detection{}, trust.Refuse(trust.TooLarge, "the frame has %d bytes, want at most %d",
			len(frame), MaxFrame)
	}

	if photo.Kind(frame) != photo.JPEG {
		return Detection{}, trust.Refuse(trust.Malformed, "the frame is not JPEG")
	}

	switch _, err := readImage(frame, b); {
	case err == nil, errors.As(err, new(credential.MultipleForeignCodesError)): // a verdict tells a province's own code from a shop's
		return Detection{"one"}, nil
	case errors.Is(err, credential.ErrMultipleCodes):
		return Detection{"several"}, nil
	case errors.Is(err, credential.ErrNoCode) || b.Err() != nil:
		return Detection{"none"}, nil
	default:
		return Detection{}, err
	}
}

package formats

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/photo"
)

// MaxFrameBytes is the size limit of a camera frame. The console's frames are between a tenth and a
// third of this size.
const MaxFrameBytes = 1 << 20

// A Detection says whether a frame of a live camera is worth a verdict. It says nothing about a
// credential.
type Detection struct {
	// Codes is "none", "one" for a code that Read can judge or explain, or "several" for more than
	// one credential.
	Codes string `json:"codes"`
}

// DetectQRCodes looks for QR codes in a JPEG frame, as Read does. A frame that exhausts b is
// treated as having no code. Refusals: TooLarge, Malformed.
func DetectQRCodes(frame []byte, b *budget.Budget) (Detection, error) {
	if len(frame) > MaxFrameBytes {
		return Detection{}, trust.Refuse(trust.TooLarge, "frame size is %d bytes, must be at most %d",
			len(frame), MaxFrameBytes)
	}

	if photo.MediaType(frame) != photo.JPEG {
		return Detection{}, trust.Refuse(trust.Malformed, "the frame must be a JPEG image")
	}

	switch _, err := scanImage(frame, b); {
	case err == nil, errors.As(err, new(credential.MultipleForeignCodesError)):
		// It takes a verdict to distinguish a province's own code from, say, a shop's code.
		return Detection{"one"}, nil
	case errors.Is(err, credential.ErrMultipleQRCodes):
		return Detection{"several"}, nil
	case errors.Is(err, credential.ErrNoQRCode) || b.Err() != nil:
		return Detection{"none"}, nil
	default:
		return Detection{}, err
	}
}

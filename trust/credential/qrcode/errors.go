package qrcode

import "fmt"

// A Stage is the decoding stage that rejected a code. It serves as a verdict's reason code and as a
// metric label.
type Stage string

// Decoding stages, in order.
const (
	StageSize        Stage = "too-large"        // the text or the decompressed data is too large
	StagePayload     Stage = "not-a-qr-payload" // no format prefix at all
	StagePrefix      Stage = "wrong-prefix"     // an unsupported format prefix
	StageBase45      Stage = "bad-base45"       // invalid base45 (RFC 9285)
	StageCompression Stage = "bad-compression"  // not exactly one complete zlib stream
	StageCOSE        Stage = "bad-cose"         // not the format's COSE_Sign1
	StageClaims      Stage = "bad-claims"       // the signed claims break the format's rules
)

// An Error describes why a code is malformed.
type Error struct {
	Stage  Stage
	Detail string // names the field or the limit; never a claim's value
}

// Error returns the stage and the detail.
func (e *Error) Error() string { return "reading a QR code: " + string(e.Stage) + ": " + e.Detail }

func stageErrorf(stage Stage, format string, args ...any) error {
	return &Error{Stage: stage, Detail: fmt.Sprintf(format, args...)}
}

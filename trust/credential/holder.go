package credential

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// A Holder verifies that the presenter of a credential is the holder to whom it was issued.
type Holder interface {
	// CheckBinding verifies the proof presented with the credential. The error wraps ErrNotBound or one of the ErrBinding errors. It does
	// not check the issuer.
	CheckBinding(Expected) error
}

// Expected describes the proof that a verifier requested.
type Expected struct {
	Now      trust.Time
	Nonce    string        // the verifier's challenge; "" skips the check
	Audience string        // the verifier's identity; "" skips the check
	Skew     time.Duration // tolerated clock difference
}

// MaxBindingAge is the maximum age of a holder's proof.
const MaxBindingAge = 5 * time.Minute

// Errors returned by CheckBinding.
var (
	ErrBindingAbsent    = errors.New("the holder presented no proof")
	ErrNotBound         = errors.New("a proof was presented, but the credential has no holder key")
	ErrBindingSignature = errors.New("the proof is not signed with the key of the credential") // or uses the wrong algorithm
	ErrBindingHash      = errors.New("the proof belongs to another credential or presentation")
	ErrBindingNonce     = errors.New("the proof has the wrong nonce")
	ErrBindingAudience  = errors.New("the proof was made for another verifier")
	ErrBindingTime      = errors.New("the proof is too old, or from the future")
)

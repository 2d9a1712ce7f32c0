package dsse

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// ErrPayloadType is returned when an envelope has an unexpected payload type.
var ErrPayloadType = errors.New("payload type does not match")

// A ThresholdError is returned when too few of the listed keys signed.
type ThresholdError struct {
	// Got is the number of distinct listed keys that signed, and Want is the threshold.
	Got, Want int
	// Signers are the keys that signed, in the order of the caller's list.
	Signers []trust.KeyID
}

// Error reports both numbers.
func (e *ThresholdError) Error() string {
	return fmt.Sprintf("found %d valid signatures by distinct listed keys, but the threshold is %d", e.Got, e.Want)
}

// Verify checks that at least threshold of the keys signed the envelope, and returns the signers in
// the order of keys.
//
// Each key counts once, even if it is listed twice or signed twice. A signature is tried only under
// the key that its keyid names. Unknown and invalid signatures are ignored. Errors: ErrPayloadType,
// *ThresholdError, and a plain error if threshold is below 1 or above the number of distinct keys.
// On error, signers is nil.
func (e *Envelope) Verify(
	payloadType string,
	keys []*sm2sig.PublicKey,
	threshold int,
) (signers []trust.KeyID, err error) {
	if e.PayloadType != payloadType {
		return nil, fmt.Errorf("verifying an envelope: %w: got %.100q, expected %q",
			ErrPayloadType, e.PayloadType, payloadType)
	}

	if len(e.Signatures) > MaxSignatures {
		return nil, fmt.Errorf("verifying an envelope: it has %d signatures, must have at most %d",
			len(e.Signatures), MaxSignatures)
	}

	keysByID := make(map[string]*sm2sig.PublicKey, len(keys))
	for i, key := range keys {
		if key == nil || key.ID().IsZero() {
			return nil, fmt.Errorf("verifying an envelope: listed key %d is not set", i)
		}

		keysByID[key.ID().String()] = key
	}

	if threshold < 1 || threshold > len(keysByID) {
		return nil, fmt.Errorf("verifying an envelope: invalid threshold %d for %d distinct keys, must be 1 to %d",
			threshold, len(keysByID), len(keysByID))
	}

	// Anybody can add false signatures, so a large payload is hashed once per key, not per signature.
	sigsByKeyID := make(map[string][][]byte, len(e.Signatures))
	for _, s := range e.Signatures {
		sigsByKeyID[s.KeyID] = append(sigsByKeyID[s.KeyID], s.Sig)
	}

	prefix := paePrefix(e.PayloadType, e.Payload)
	for _, key := range keys {
		id := key.ID().String()
		if key.VerifyAny(prefix, e.Payload, sigsByKeyID[id]...) {
			signers = append(signers, key.ID())
		}

		delete(sigsByKeyID, id) // count a duplicate key once
	}

	if len(signers) < threshold {
		return nil, fmt.Errorf("verifying an envelope: %w", &ThresholdError{
			Got:     len(signers),
			Want:    threshold,
			Signers: signers,
		})
	}

	return signers, nil
}

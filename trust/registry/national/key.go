package national

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
)

const keyProofPrefix = "hutong/key-proof/v1"

// KeyProofMessage returns the message that binds a key to a role and a province:
// "hutong/key-proof/v1" 0x00 role 0x00 code. The province code is empty for RoleNational.
func KeyProofMessage(role Role, province trust.Province) []byte {
	return []byte(keyProofPrefix + "\x00" + string(role) + "\x00" + string(province))
}

// NewKey returns the public half of privateKey with its proof. province must be empty for
// RoleNational and is required for the other roles.
func NewKey(privateKey *sm2sig.PrivateKey, role Role, province trust.Province) (Key, error) {
	switch role {
	case RoleNational:
		if province != "" {
			return Key{}, fmt.Errorf("proving a key: role %s must not have a province code, got %q", role, province)
		}
	case RoleList, RoleHead:
		if !province.Valid() {
			return Key{}, fmt.Errorf("proving a key: role %s needs a province code, got %.20q", role, province)
		}
	default:
		return Key{}, fmt.Errorf("proving a key: unknown role %.20q", role)
	}

	proof, err := privateKey.Sign(KeyProofMessage(role, province))
	if err != nil {
		return Key{}, fmt.Errorf("proving a key for role %s: %w", role, err)
	}

	return Key{Key: privateKey.Public(), Proof: proof}, nil
}

// HasValidProof reports whether the key's proof is valid for this role and province.
func (k Key) HasValidProof(role Role, province trust.Province) bool {
	return k.Key.Verify(KeyProofMessage(role, province), k.Proof)
}

// PublicKeys returns the keys without their proofs, in the same order.
func PublicKeys(keys []Key) []*sm2sig.PublicKey {
	publicKeys := make([]*sm2sig.PublicKey, len(keys))
	for i, k := range keys {
		publicKeys[i] = k.Key
	}

	return publicKeys
}

// CheckThreshold returns a ThresholdMissed refusal if fewer than threshold distinct keys signed e.
// keysLabel describes the keys in the refusal. Any other error means that keys and threshold are
// inconsistent.
func CheckThreshold(e *dsse.Envelope, payloadType string, keys []Key, threshold int, keysLabel string) error {
	_, err := e.Verify(payloadType, PublicKeys(keys), threshold)
	if thresholdErr, ok := errors.AsType[*dsse.ThresholdError](err); ok {
		return trust.Refuse(trust.ThresholdMissed, "valid signatures: %d from %s, but the threshold is %d",
			thresholdErr.Got, keysLabel, thresholdErr.Want)
	}

	return err
}

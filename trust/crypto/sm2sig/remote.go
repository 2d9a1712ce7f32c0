package sm2sig

import (
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/sm2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// ErrUnavailable is returned when the key server of a key is unreachable, is too slow or sends a
// wrong response. It says nothing about the input, and a later call may succeed.
var ErrUnavailable = errors.New("the key server is unavailable")

// A Remote uses one private key outside this process. Its methods must be safe for concurrent use
// and must return in bounded time.
type Remote interface {
	// Sign returns r ‖ s for a message, which is not a digest.
	Sign(message []byte) ([]byte, error)
	// Decrypt decrypts C1 ‖ C3 ‖ C2. It returns ErrDecryption only if the ciphertext is at fault.
	Decrypt(ciphertext []byte) ([]byte, error)
	// DeriveKey returns the same secret for the same key and purpose.
	DeriveKey(purpose string) ([32]byte, error)
}

// NewRemote returns a key whose private half stays with remote. Sign verifies each signature before
// it returns it. The key cannot be exported.
func NewRemote(public *PublicKey, remote Remote) *PrivateKey {
	return &PrivateKey{public: public, remote: remote}
}

// Remote returns the argument of NewRemote, or nil if the key is in this process.
func (k *PrivateKey) Remote() Remote { return k.remote }

func (k *PrivateKey) signRemote(message []byte) ([]byte, error) {
	fail := func(err error) ([]byte, error) {
		return nil, fmt.Errorf("signing with key %s: %w", k.public.ID().Short(), err)
	}

	rs, err := k.remote.Sign(message)
	if err != nil {
		return fail(err)
	}

	if !k.public.VerifyRaw(message, rs) {
		return fail(fmt.Errorf("%w: it returned an invalid signature", ErrUnavailable))
	}

	return appendDER(nil, (*[RawSignatureSize]byte)(rs)), nil
}

func (k *PrivateKey) decryptRemote(ciphertext []byte, order CiphertextOrder) ([]byte, error) {
	plaintextSize := len(ciphertext) - CiphertextOverhead
	if order == C1C2C3 {
		c2 := ciphertext[uncompressedPointSize : uncompressedPointSize+plaintextSize]
		c3 := ciphertext[uncompressedPointSize+plaintextSize:]
		ciphertext = append(append(ciphertext[:uncompressedPointSize:uncompressedPointSize], c3...), c2...)
	}

	message, err := k.remote.Decrypt(ciphertext)
	if err != nil {
		return message, err
	}

	if len(message) != plaintextSize {
		return nil, fmt.Errorf("%w: it returned %d bytes of plaintext, expected %d",
			ErrUnavailable, len(message), plaintextSize)
	}

	return message, nil
}

// Scalar returns the secret as 32 big-endian bytes, so that a key server can wrap it. It fails for
// a remote key.
func (k *PrivateKey) Scalar() ([]byte, error) {
	if k == nil || k.localKey == nil {
		return nil, errors.New("exporting a private key: the key is not held by this process")
	}

	return k.localKey.D.FillBytes(make([]byte, 32)), nil
}

// FromScalar reverses Scalar. The number must be in [1, n−2].
func FromScalar(scalar []byte) (*PrivateKey, error) {
	key, err := sm2.NewPrivateKey(scalar)
	if err != nil {
		return nil, fmt.Errorf("reading a private key: %w", err)
	}

	return newPrivateKey(key)
}

// MessageDigest returns e = SM3(ZA ‖ message), the value that a device signs (GB/T 32918.2, 6.1).
func (k *PublicKey) MessageDigest(message []byte) trust.Digest { return sm3.Sum(k.za[:], message) }

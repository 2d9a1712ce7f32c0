package sm2sig

import (
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/emmansun/gmsm/sm2"
)

// A PrivateKey is an SM2 key for signing or decryption. It is safe for concurrent use. Printing it
// shows only the public key ID, and only the EncryptPEM methods and Scalar export it. The zero
// value cannot sign. Each use of a key from NewRemote may take seconds or fail with ErrUnavailable.
type PrivateKey struct {
	localKey *sm2.PrivateKey
	remote   Remote // set in place of localKey
	public   *PublicKey
}

// Generate generates a key with randomness from random, or from crypto/rand if random is nil.
func Generate(random io.Reader) (*PrivateKey, error) {
	if random == nil {
		random = rand.Reader
	}

	key, err := sm2.GenerateKey(random)
	if err != nil {
		return nil, fmt.Errorf("generating an SM2 key: %w", err)
	}

	return newPrivateKey(key)
}

func newPrivateKey(key *sm2.PrivateKey) (*PrivateKey, error) {
	public, err := FromECDSA(&key.PublicKey)
	if err != nil {
		return nil, err
	}

	return &PrivateKey{localKey: key, public: public}, nil
}

// Public returns the public key.
func (k *PrivateKey) Public() *PublicKey { return k.public }

// Sign signs message, which is not a digest and must not be empty. It returns DER, as used in
// envelopes and certificates.
func (k *PrivateKey) Sign(message []byte) ([]byte, error) {
	if k != nil && k.remote != nil {
		return k.signRemote(message)
	}

	if k == nil || k.localKey == nil {
		return nil, errors.New("signing: no key was set")
	}

	// Without this option, the library treats message as a digest and truncates it.
	der, err := k.localKey.Sign(rand.Reader, message, sm2.NewSM2SignerOption(true, nil))
	if err != nil {
		return nil, fmt.Errorf("signing with key %s: %w", k.public.ID().Short(), err)
	}

	return der, nil
}

// SignRaw is like Sign, but returns the 64 bytes r ‖ s, as used in COSE.
func (k *PrivateKey) SignRaw(message []byte) ([]byte, error) {
	der, err := k.Sign(message)
	if err != nil {
		return nil, err
	}

	rs, form := Normalize(der)
	if form != FormDER {
		return nil, fmt.Errorf("signing with key %s: the library returned a malformed signature of %d bytes",
			k.public.ID().Short(), len(der))
	}

	return rs, nil
}

// CryptoSigner adapts k for creating certificates. Its Public returns an *ecdsa.PublicKey on
// sm2p256v1. Its Sign expects the full message and rejects options that specify a hash.
func (k *PrivateKey) CryptoSigner() crypto.Signer { return cryptoSigner{k} }

type cryptoSigner struct{ *PrivateKey }

func (s cryptoSigner) Public() crypto.PublicKey { return s.public.point }

func (s cryptoSigner) Sign(_ io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if opts != nil && opts.HashFunc() != 0 {
		return nil, fmt.Errorf("signing with key %s: cannot sign a %s digest; pass the full message",
			s.public.ID().Short(), opts.HashFunc())
	}

	return s.PrivateKey.Sign(message)
}

// String describes the key without revealing it.
func (k PrivateKey) String() string {
	if k.public == nil {
		return "SM2 private key (none)"
	}

	return "SM2 private key of " + k.public.ID().String()
}

// GoString is the same as String.
func (k PrivateKey) GoString() string { return k.String() }

// Format writes String for every verb. Otherwise %d and %x would print the secret.
func (k PrivateKey) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, k.String()) }

// LogValue returns String as a log value.
func (k PrivateKey) LogValue() slog.Value { return slog.StringValue(k.String()) }

// MarshalText always fails. Use EncryptPEM to export a private key.
func (k PrivateKey) MarshalText() ([]byte, error) {
	return nil, errors.New("writing a private key as text: only its encrypted PEM form may be written")
}

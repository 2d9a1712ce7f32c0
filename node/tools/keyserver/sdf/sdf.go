// Package sdf uses keys that are kept inside a cryptographic device (an HSM) with the SDF interface
// of GM/T 0018.
//
// That interface is a C library from the device's vendor. It is loaded by child processes of the
// program hutong-sdf, with one device session each, and not by the key server. The key server
// therefore stays a static Go program, and a library that crashes or hangs costs only the current
// call. After a failure, a new child process opens the device again. A rejected PIN is not retried,
// because repeated attempts would lock the device.
package sdf

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// The requests to hutong-sdf, which reads them from descriptor 3 and responds on descriptor 4. Key
// is the index as four big-endian bytes. The response is frame.OK, frame.Refused for a wrong PIN,
// frame.BadCiphertext if a decryption fails, or frame.Failed.
const (
	OpOpen             frame.Code = iota + 0x40 // PIN; the first request
	OpInfo                                      // → maker, model and serial number
	OpGetSigningKey                             // → uncompressed point
	OpGetEncryptionKey                          // → uncompressed point
	OpSign                                      // SM3(ZA ‖ M) → r ‖ s
	OpDecrypt                                   // C1 ‖ C3 ‖ C2 → message
)

// MaxPlaintextBytes is the longest message that a device decrypts, in bytes. Some libraries copy
// ciphertexts into fixed buffers.
const MaxPlaintextBytes = 128

// Settings describe a device and how to call it.
type Settings struct {
	Program        string `json:"program"`        // absolute path of hutong-sdf
	Library        string `json:"library"`        // absolute path of the vendor's library
	MasterIndex    uint32 `json:"masterIndex"`    // index of the encryption key that wraps secrets
	Sessions       int    `json:"sessions"`       // concurrent calls, 1 to 64
	TimeoutSeconds int    `json:"timeoutSeconds"` // for one call, 1 to 60
	ShortDecrypt   bool   `json:"shortDecrypt"`   // the vendor's SDF_InternalDecrypt_ECC has no uiAlgID
}

func (s Settings) validate() error {
	if !filepath.IsAbs(s.Program) || !filepath.IsAbs(s.Library) || s.MasterIndex == 0 ||
		s.Sessions < 1 || s.Sessions > 64 || s.TimeoutSeconds < 1 || s.TimeoutSeconds > 60 {
		return errors.New("invalid device settings: paths must be absolute, the master index at least 1, the number of sessions 1 to 64, and the timeout 1 to 60 seconds")
	}

	return nil
}

var errKeyMismatch = errors.New("the device's response does not match the key")

func newRequest(op frame.Code, index uint32, data []byte) frame.Frame {
	return frame.Frame{Code: op, Key: binary.BigEndian.AppendUint32(nil, index), Data: data}
}

// Info returns the device's maker, model and serial number.
func (d *Device) Info() (info string, err error) {
	err = d.withSession(0, func(s *session) error {
		text, err := s.call(newRequest(OpInfo, 0, nil))
		info = strings.ToValidUTF8(string(text), "?")
		return err
	})

	return info, err
}

// PublicKey returns the encryption key or the signing key at index.
func (d *Device) PublicKey(index uint32, forEncryption bool) (key *sm2sig.PublicKey, err error) {
	op := OpGetSigningKey
	if forEncryption {
		op = OpGetEncryptionKey
	}

	err = d.withSession(index, func(s *session) error {
		point, err := s.call(newRequest(op, index, nil))
		if err != nil {
			return err
		}

		key, err = sm2sig.FromPoint(point)
		return err
	})

	return key, err
}

// Sign signs message with the signing key at index. It returns r ‖ s after verifying the signature
// under public.
func (d *Device) Sign(index uint32, public *sm2sig.PublicKey, message []byte) ([]byte, error) {
	var signature []byte
	e := public.MessageDigest(message)
	err := d.withSession(index, func(s *session) (err error) {
		signature, err = s.call(newRequest(OpSign, index, e[:]))
		if err == nil && !public.VerifyRaw(message, signature) {
			return errKeyMismatch
		}

		return err
	})
	if err != nil {
		return nil, err
	}

	return signature, nil
}

// Decrypt decrypts C1 ‖ C3 ‖ C2 with the encryption key at index. Vendors' error codes differ, so it
// returns sm2sig.ErrDecryption only if the same session then decrypts a good ciphertext for public.
func (d *Device) Decrypt(index uint32, public *sm2sig.PublicKey, ciphertext []byte) (message []byte, err error) {
	const pointSize = 65
	plaintextLen := len(ciphertext) - sm2sig.CiphertextOverhead
	if plaintextLen < 1 {
		return nil, sm2sig.ErrDecryption
	}

	if _, err := sm2sig.FromPoint(ciphertext[:pointSize]); err != nil { // a point off the curve could reveal the key
		return nil, sm2sig.ErrDecryption
	}

	if plaintextLen > MaxPlaintextBytes {
		return nil, fmt.Errorf("the message is too long: a key in a device can decrypt at most %d bytes",
			MaxPlaintextBytes)
	}

	err = d.withSession(index, func(s *session) (err error) {
		message, err = s.call(newRequest(OpDecrypt, index, ciphertext))
		if errors.Is(err, errDeviceDecrypt) {
			if err := s.probeDecryption(index, public); err != nil {
				return err
			}

			return sm2sig.ErrDecryption
		}

		if err != nil {
			return err
		}

		if len(message) != plaintextLen {
			return errKeyMismatch
		}

		return nil
	})

	return message, err
}

func (s *session) probeDecryption(index uint32, public *sm2sig.PublicKey) error {
	want := []byte(rand.Text())
	ciphertext, err := public.Encrypt(want, sm2sig.C1C3C2)
	if err != nil {
		return err
	}

	got, err := s.call(newRequest(OpDecrypt, index, ciphertext))
	if err != nil {
		return err
	}

	if !bytes.Equal(got, want) {
		return errKeyMismatch
	}

	return nil
}

// Wrap encrypts secret with SM4-GCM under a new key, and that key with SM2 to the master index. It
// checks that the device can unwrap the result.
func (d *Device) Wrap(secret []byte) ([]byte, error) {
	public, err := d.PublicKey(d.settings.MasterIndex, true)
	if err != nil {
		return nil, err
	}

	var key [sm4.KeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	ciphertext, err := public.Encrypt(key[:], sm2sig.C1C3C2)
	if err != nil {
		return nil, err
	}

	ciphertext = append(ciphertext, sm4.New(key).Encrypt(secret, nil)...)
	_, err = d.Unwrap(ciphertext)
	return ciphertext, err
}

// Unwrap reverses Wrap.
func (d *Device) Unwrap(wrapped []byte) ([]byte, error) {
	const wrappedKeySize = sm2sig.CiphertextOverhead + sm4.KeySize
	if len(wrapped) < wrappedKeySize {
		return nil, sm4.ErrDecryption
	}

	public, err := d.PublicKey(d.settings.MasterIndex, true)
	if err != nil {
		return nil, err
	}

	key, err := d.Decrypt(d.settings.MasterIndex, public, wrapped[:wrappedKeySize])
	if err != nil { // not %w, because the caller's own ciphertext is not at fault
		return nil, fmt.Errorf("unwrapping with index %d of the device: %v", d.settings.MasterIndex, err)
	}

	return sm4.New([sm4.KeySize]byte(key)).Decrypt(wrapped[wrappedKeySize:], nil)
}

// Package atrest encrypts and authenticates stored data with SM4-GCM. It protects against an
// attacker who can read or write a disk or a backup but does not have the storage key.
//
// A file is a header and a sequence of frames that are authenticated one by one, so a reader need
// not load all of it and still releases only authenticated bytes. Each file has a key of its own,
// derived from the private storage key, a random salt and the file's purpose. Nobody else can forge
// a file, or pass one off for another purpose.
//
// Readers detect changed, reordered, foreign and missing frames, except at the end of a journal, an
// append-only file that a crash may leave short. They cannot detect a rollback to an older file
// with the same purpose.
//
// # Keys
//
//	secret       the 32 bytes that the storage key derives for "hutong/v1/storage"; in software, HMAC-SM3(private scalar, that text)
//	check value  the first 8 bytes of HMAC-SM3(secret, "check")
//	file key     the first 16 bytes of HMAC-SM3(secret, "file" ‖ salt ‖ purpose)
//	pseudonym    the first 8 bytes of HMAC-SM3(secret, "name" ‖ name), in hexadecimal
//
// A file does not contain its purpose; the reader supplies it. For a Pebble file it is "state/" or
// "records/" and the file's name, and for the data of a Raft entry "raft/INDEX/TERM/TYPE", in
// decimal.
//
// # Layout
//
// Numbers are big-endian, and sizes in bytes. The header is:
//
//	16  "HUTONGSM4GCM", 0, 0, 0, 1
//	 8  the start of the storage key's id
//	 8  the check value, which tells a wrong secret from a changed file
//	24  random salt
//	16  the SM4-GCM tag of an empty plaintext, with a zero nonce and the 56 earlier bytes as associated data
//	 4  CRC-32C of the earlier bytes
//
// Each frame is:
//
//	     2  n, at most 4096; a frame with n = 0 is a marker
//	n + 16  ciphertext and tag, without associated data; the 12-byte nonce is the frame's offset from the start of the header
//	     4  CRC-32C of the frame's earlier bytes, with which a reader without the key detects accidents
//
// A stream has frames of 4096 bytes, at most one shorter frame, and a marker. A moved frame has the
// wrong nonce, a frame of another file has the wrong key, and a truncated stream is missing its
// marker.
//
// A journal has frames of any length. The writer syncs the header first, and appends a marker after
// each sync. If a marker with a valid CRC follows a bad frame, the journal was altered. Otherwise
// it ends before the bad frame, as after a crash.
package atrest

import (
	"bytes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/sm4"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

var (
	// ErrAltered is returned when data is corrupt, truncated or forged, or was written for another
	// purpose.
	ErrAltered = errors.New("the encrypted data is altered")
	// ErrMissingKey is returned when the key of the data is missing. The data may be intact.
	ErrMissingKey = errors.New("no storage key can decrypt the data")
	// ErrNotEncrypted is returned when data should be encrypted and is not.
	ErrNotEncrypted = errors.New("the data is not encrypted although a storage key is configured")
)

// A header is magic ‖ key id ‖ check value ‖ salt ‖ tag ‖ CRC.
const (
	magic            = "HUTONGSM4GCM\x00\x00\x00\x01"
	keyIDOffset      = len(magic)
	checkValueOffset = keyIDOffset + 8
	saltOffset       = checkValueOffset + 8
	tagOffset        = saltOffset + 24

	// HeaderSize is the number of bytes before the first frame.
	HeaderSize = tagOffset + tagSize + crcSize
)

// Keys are the secrets of a list of storage keys. The first encrypts, and all decrypt. Keys are
// safe for concurrent use. A nil *Keys means that encryption is off: it refuses encrypted data with
// ErrMissingKey, and must not be given to a writer.
type Keys struct{ secrets []secret }

type secret struct {
	headerPrefix []byte // the start of this key's headers, up to the salt
	rootKey      [32]byte
}

// NewKeys derives the secrets, or returns nil for an empty list. No other function needs the private
// keys, so a later outage of their key server has no effect. The errors are those of DeriveKey.
func NewKeys(keys ...*sm2sig.PrivateKey) (*Keys, error) {
	if len(keys) == 0 {
		return nil, nil
	}

	k := new(Keys)
	for _, key := range keys {
		id := key.Public().ID()
		rootKey, err := key.DeriveKey("hutong/v1/storage")
		if err != nil {
			return nil, fmt.Errorf("opening storage key %s: %w", id.Short(), err)
		}

		checkValue := sm3.HMAC(rootKey[:], []byte("check"))
		k.secrets = append(k.secrets, secret{append(append([]byte(magic), id[:8]...), checkValue[:8]...), rootKey})
	}

	return k, nil
}

// CurrentKeyID returns the first 16 hexadecimal digits of the id of the key that encrypts.
func (k *Keys) CurrentKeyID() string {
	return hex.EncodeToString(k.secrets[0].headerPrefix[keyIDOffset:checkValueOffset])
}

// Pseudonym returns 16 hexadecimal digits that replace a name. They change with the key that encrypts.
func (k *Keys) Pseudonym(name string) string {
	sum := sm3.HMAC(k.secrets[0].rootKey[:], []byte("name"+name))
	return hex.EncodeToString(sum[:8])
}

// KeyIDFromHeader returns the key ID in the header at the start of data, in the same form as
// CurrentKeyID. It authenticates nothing. The error wraps ErrNotEncrypted or ErrAltered.
func KeyIDFromHeader(data []byte) (string, error) {
	// The CRC also recognizes a header whose magic is corrupt.
	crcMatches := len(data) >= HeaderSize && hasValidCRC(append([]byte(magic), data[keyIDOffset:HeaderSize]...))
	switch hasMagic := bytes.HasPrefix(data, []byte(magic)); {
	case hasMagic && crcMatches:
		return hex.EncodeToString(data[keyIDOffset:checkValueOffset]), nil
	case hasMagic || crcMatches:
		return "", alteredError(0)
	}

	return "", ErrNotEncrypted
}

// IsUnfinishedFile reports whether data is what a crash can leave of a new file: zeros, or a part
// of a header.
func IsUnfinishedFile(data []byte) bool {
	return len(bytes.TrimLeft(data, "\x00")) == 0 ||
		(len(data) < HeaderSize && bytes.HasPrefix([]byte(magic), data[:min(len(data), keyIDOffset)]))
}

// CheckHeader returns an error unless k has the key named by the header at the start of data. A nil
// k accepts unencrypted data. The error wraps ErrMissingKey, ErrNotEncrypted or ErrAltered.
func (k *Keys) CheckHeader(data []byte) error {
	_, err := k.findSecret(data)
	if k == nil && errors.Is(err, ErrNotEncrypted) {
		return nil
	}

	return err
}

// findSecret returns the secret that header names. It also compares the check value, so that a key
// server that derives a wrong secret causes ErrMissingKey instead of making the data look corrupt.
func (k *Keys) findSecret(header []byte) (*secret, error) {
	id, err := KeyIDFromHeader(header)
	if err != nil {
		return nil, err
	}

	for i := 0; k != nil && i < len(k.secrets); i++ {
		if s := &k.secrets[i]; bytes.HasPrefix(header, s.headerPrefix) {
			return s, nil
		} else if bytes.HasPrefix(header, s.headerPrefix[:checkValueOffset]) {
			return nil, fmt.Errorf("%w: storage key %s now yields a different secret; check its key server",
				ErrMissingKey, id)
		}
	}

	return nil, fmt.Errorf("%w: storage key %s", ErrMissingKey, id)
}

func (s *secret) deriveFileKey(salt []byte, purpose string) fileKey {
	key := sm3.HMAC(s.rootKey[:], []byte("file"+string(salt)+purpose))
	block, err := sm4.NewCipher(key[:16])
	if err != nil {
		panic(err) // the key size is constant
	}

	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // the block size is constant
	}

	return fileKey{gcm}
}

// newHeader returns the key and the header of a new file.
func (k *Keys) newHeader(purpose string) (fileKey, []byte) {
	header := make([]byte, tagOffset, HeaderSize)
	copy(header, k.secrets[0].headerPrefix)
	_, _ = rand.Read(header[saltOffset:]) // never fails
	key := k.secrets[0].deriveFileKey(header[saltOffset:], purpose)
	return key, appendCRC(append(header, key.gcm.Seal(nil, frameNonce(0), nil, header)...), 0)
}

// authenticateHeader authenticates the header at the start of data.
func (k *Keys) authenticateHeader(data []byte, purpose string) (fileKey, error) {
	s, err := k.findSecret(data)
	if err != nil {
		return fileKey{}, err
	}

	key := s.deriveFileKey(data[saltOffset:tagOffset], purpose)
	if _, err := key.gcm.Open(nil, frameNonce(0), data[tagOffset:tagOffset+tagSize], data[:tagOffset]); err != nil {
		return fileKey{}, fmt.Errorf("%w: its header is forged or was written for a different purpose", ErrAltered)
	}

	return key, nil
}

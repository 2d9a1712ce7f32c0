// Package keyfile stores private keys and other secrets in files. A Protector says how they are
// protected: by a passphrase or by a key server.
//
// With a passphrase, a private key is encrypted PEM that OpenSSL and BouncyCastle can read: PKCS #8
// with PBES2 (RFC 8018), 100,000 rounds of PBKDF2-HMAC-SHA256 and AES-256-CBC. With a key server,
// the file has the format of package keyclient and is useless without that server. Loading
// recognizes the format, so callers treat both alike.
//
// A key file that other users can read is rejected. Saving never overwrites an existing file,
// because a lost key cannot be recreated. Errors contain neither keys nor passphrases.
package keyfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

const maxFileBytes = 64 << 10

// ErrExposed is returned when group or others have access to a key or passphrase file.
var ErrExposed = osfile.ErrNotPrivate

// Read returns the content of a file of at most 64 KiB. Only the owner may have access to the file,
// except in the case described at isMountedForGroup.
func Read(path string) ([]byte, error) { return ReadUpTo(path, maxFileBytes) }

// ReadUpTo is Read for a file of at most limit bytes.
func ReadUpTo(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening a key file: %w", err)
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("opening a key file: %w", err)
	}

	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("opening key file %s: not a regular file", path)
	}

	if err := checkPrivate(f, info); err != nil {
		return nil, err
	}

	return userfile.ReadOpen(f, limit)
}

// readAndDecrypt reads a PEM key file and decrypts it.
func readAndDecrypt[K any](path string, protector Protector, decrypt func(data []byte) (K, error)) (key K, err error) {
	data, err := Read(path)
	if err != nil {
		return key, err
	}

	data = charset.DecodeBOM(data)
	if !bytes.Contains(data, []byte("-----END ")) {
		return key, fmt.Errorf("opening key file %s: the file is truncated or is not a key; restore it from a backup",
			path)
	}

	if err := protector.checkCanOpen(data); err != nil {
		return key, fmt.Errorf("opening key file %s: %w", path, err)
	}

	key, err = decrypt(data)
	if err != nil {
		return key, fmt.Errorf("opening key file %s: %w", path, err)
	}

	return key, nil
}

// WriteNew stores data in a new private file (mode 0600) and syncs it. It refuses to replace a
// file. If writing fails, it removes the incomplete file, which would block the next attempt.
func WriteNew(path string, data []byte) error {
	f, err := osfile.Create(path)
	if err != nil {
		return fmt.Errorf("creating a key file: %w", err)
	}

	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("writing key file %s: %w", path, errors.Join(err, os.Remove(path)))
	}

	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("writing key file %s: %w", path, err)
	}

	return nil
}

// LoadSM2 opens an SM2 key.
func LoadSM2(path string, protector Protector) (*sm2sig.PrivateKey, error) {
	return readAndDecrypt(path, protector, protector.openSM2)
}

// SaveSM2 stores an SM2 key in a new file.
func SaveSM2(path string, role keyclient.Role, key *sm2sig.PrivateKey, protector Protector) error {
	data, err := protector.protectSM2(path, role, key)
	return saveEncrypted(path, data, err)
}

// saveEncrypted takes the results of an encryption and writes data to a new file, unless the
// encryption failed.
func saveEncrypted(path string, data []byte, encryptErr error) error {
	if encryptErr != nil {
		return fmt.Errorf("encrypting the key for %s: %w", path, encryptErr)
	}

	return WriteNew(path, data)
}

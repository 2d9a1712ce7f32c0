package tlcpcert

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

const maxFileBytes = 256 << 10 // about 1,900 revoked keys

// A revoked key is a PEM block with one line: the key's id in hexadecimal. That is also valid
// base64, so OpenSSL skips the block.
const revokedBlockFormat = "-----BEGIN HUTONG REVOKED KEY-----\n%s\n-----END HUTONG REVOKED KEY-----\n"

var revokedBlockPattern = regexp.MustCompile(
	`-----BEGIN HUTONG REVOKED KEY-----\r?\n([0-9a-f]{64})\r?\n-----END HUTONG REVOKED KEY-----`)

// TrustStore is the content of Paths.CA.
//
// The file revokes keys, not serial numbers. A renewal keeps the keys, so an attacker could use any
// earlier certificate.
type TrustStore struct {
	Roots       []*certs.Certificate
	RevokedKeys []trust.KeyID
}

// ReadTrustStore parses a file like Paths.CA, of at most 256 KiB.
func ReadTrustStore(path string) (TrustStore, error) { return readVerifiedTrustStore(path, nil) }

// AppendRevokedKeys returns the text of a CA file with keys added as revoked. It skips keys that
// are already listed, and fails if the result would be unreadable.
func AppendRevokedKeys(caPEM []byte, keys []trust.KeyID) ([]byte, error) {
	store, err := ParseTrustStore(caPEM)
	if err != nil {
		return nil, err
	}

	caPEM = slices.Clone(caPEM)
	if caPEM[len(caPEM)-1] != '\n' {
		caPEM = append(caPEM, '\n')
	}

	for _, key := range keys {
		if !slices.Contains(store.RevokedKeys, key) {
			caPEM = fmt.Appendf(caPEM, revokedBlockFormat, key)
			store.RevokedKeys = append(store.RevokedKeys, key)
		}
	}

	_, err = ParseTrustStore(caPEM)
	return caPEM, err
}

// ParseTrustStore is ReadTrustStore for the content of a file.
func ParseTrustStore(text []byte) (store TrustStore, err error) {
	if len(text) > maxFileBytes {
		return store, fmt.Errorf("file size exceeds %d bytes", maxFileBytes)
	}

	for _, match := range revokedBlockPattern.FindAllSubmatch(text, -1) {
		var key trust.KeyID
		if err := key.UnmarshalText(match[1]); err != nil {
			return TrustStore{}, err
		}

		store.RevokedKeys = append(store.RevokedKeys, key)
	}

	// A corrupt block remains in the text, and ParsePEM refuses it.
	if store.Roots, err = certs.ParsePEM(revokedBlockPattern.ReplaceAll(text, nil)); err != nil {
		return TrustStore{}, err
	}

	return store, nil
}

func readVerifiedTrustStore(path string, fileVerifier *signedfile.Verifier) (store TrustStore, err error) {
	data, err := userfile.Read(path, maxFileBytes)
	if err != nil {
		return store, err
	}

	if err := fileVerifier.CheckCoveredFile(path, data); err != nil {
		return store, err
	}

	if store, err = ParseTrustStore(charset.DecodeBOM(data)); err != nil {
		return store, fmt.Errorf("reading %s: %w", path, err)
	}

	return store, nil
}

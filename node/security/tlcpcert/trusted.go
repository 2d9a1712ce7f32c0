package tlcpcert

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

const maxBytes = 256 << 10 // about 1,900 revoked keys

// A revoked key is a PEM block with one line: the key's id in hexadecimal. That is also valid
// base64, so OpenSSL skips the block.
const revokedBlock = "-----BEGIN HUTONG REVOKED KEY-----\n%s\n-----END HUTONG REVOKED KEY-----\n"

var revokedSyntax = regexp.MustCompile(
	`-----BEGIN HUTONG REVOKED KEY-----\r?\n([0-9a-f]{64})\r?\n-----END HUTONG REVOKED KEY-----`,
)

// Trusted is the content of Paths.CA.
//
// The file revokes keys, not serial numbers. A renewal keeps the keys, so a thief could use any
// earlier certificate.
type Trusted struct {
	Roots   []*certs.Certificate
	Revoked []trust.KeyID
}

// ReadTrusted parses a file like Paths.CA, of at most 256 KiB.
func ReadTrusted(path string) (Trusted, error) { return read(path, nil) }

// Revoke returns the text of a CA file with keys added. It skips those that are there, and fails if
// the result would be unreadable.
func Revoke(text []byte, keys []trust.KeyID) ([]byte, error) {
	t, err := ParseTrusted(text)
	if err != nil {
		return nil, err
	}

	text = slices.Clone(text)
	if text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}

	for _, key := range keys {
		if !slices.Contains(t.Revoked, key) {
			text = fmt.Appendf(text, revokedBlock, key)
			t.Revoked = append(t.Revoked, key)
		}
	}

	_, err = ParseTrusted(text)
	return text, err
}

// ParseTrusted is ReadTrusted for the content of a file.
func ParseTrusted(text []byte) (t Trusted, err error) {
	if len(text) > maxBytes {
		return t, fmt.Errorf("over %d bytes", maxBytes)
	}

	for _, match := range revokedSyntax.FindAllSubmatch(text, -1) {
		var key trust.KeyID
		if err := key.UnmarshalText(match[1]); err != nil {
			return Trusted{}, err
		}

		t.Revoked = append(t.Revoked, key)
	}

	// A damaged block remains in the text, and ParsePEM refuses it.
	if t.Roots, err = certs.ParsePEM(revokedSyntax.ReplaceAll(text, nil)); err != nil {
		return Trusted{}, err
	}

	return t, nil
}

func read(path string, signed *signedfile.Verifier) (t Trusted, err error) {
	file, err := os.Open(path)
	if err != nil {
		return t, err
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, maxBytes+1))
	if err != nil {
		return t, err
	}

	if err := signed.CheckCovered(path, data); err != nil {
		return t, err
	}

	if t, err = ParseTrusted(data); err != nil {
		return t, fmt.Errorf("reading %s: %w", path, err)
	}

	return t, nil
}

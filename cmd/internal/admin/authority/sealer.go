package authority

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// These files let a key directory seal copies of originals that a different key has sealed.
const (
	SealFile            = "seal.der"        // the electronic seal for CertificateFile
	CertificateFile     = "certificate.pem" // the credential key's certificate, from the province
	OriginalSignersFile = "originals.pem"   // the certificates that seal the originals
)

// OpenSealer opens the credential key for sealing copies. If SealFile or OriginalSignersFile
// exists, it fails unless all three files are readable. Otherwise the sealer copies only its own
// key's originals and reuses their seals.
func (a *Authority) OpenSealer() (sealer copies.Sealer, err error) {
	if sealer.Key, err = a.OpenCredentialKey(); err != nil {
		return sealer, err
	}

	if sealer.Seal, err = keydir.ReadFile(filepath.Join(a.dir, SealFile)); errors.Is(err, fs.ErrNotExist) {
		// The directory is set up to copy another key's originals, but cannot do so without a seal.
		if _, statErr := os.Stat(filepath.Join(a.dir, OriginalSignersFile)); statErr == nil {
			return sealer, err
		}

		return sealer, nil
	} else if err != nil {
		return sealer, err
	}

	chain, err := keydir.ParseFile(filepath.Join(a.dir, CertificateFile), certs.ParseFile)
	if err != nil {
		return sealer, err
	}

	sealer.Certificate = chain[0].Raw
	sealer.OriginalSigners, err = keydir.ParseFile(filepath.Join(a.dir, OriginalSignersFile), certs.ParseFile)
	return sealer, err
}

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

// The files with which a key directory seals copies of another key's originals.
const (
	SealFile        = "seal.der"        // the electronic seal for CertificateFile
	CertificateFile = "certificate.pem" // of the credential key, from the province
	OriginalsFile   = "originals.pem"   // the certificates that seal the originals
)

// Sealer opens the credential key for sealing copies. With SealFile or OriginalsFile, it fails
// unless all three files are readable. Otherwise the sealer copies only its own key's originals and
// reuses their seals.
func (a *Authority) Sealer() (s copies.Sealer, err error) {
	if s.Key, err = a.SigningKey(); err != nil {
		return s, err
	}

	if s.Seal, err = keydir.Read(filepath.Join(a.dir, SealFile)); errors.Is(err, fs.ErrNotExist) {
		// a copy maker that could copy nothing
		if _, absent := os.Stat(filepath.Join(a.dir, OriginalsFile)); absent == nil {
			return s, err
		}

		return s, nil
	} else if err != nil {
		return s, err
	}

	chain, err := keydir.ParseFile(filepath.Join(a.dir, CertificateFile), certs.ParseFile)
	if err != nil {
		return s, err
	}

	s.Certificate = chain[0].Raw
	s.OriginalSigners, err = keydir.ParseFile(filepath.Join(a.dir, OriginalsFile), certs.ParseFile)
	return s, err
}

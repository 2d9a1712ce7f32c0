package report

import (
	"log/slog"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/signedranges"
)

// maxUnlistedCertificates limits the file and the warnings if a table names many strangers' files.
const maxUnlistedCertificates = 256

// An unlistedSigners records the unlisted signers that the connector meets under one trust list. It
// is safe for concurrent use.
type unlistedSigners struct {
	path string
	log  *slog.Logger

	mu   sync.Mutex // also serializes the updates of the file
	seen map[trust.Digest]bool
}

// NewSignerRecorder returns a function that saves the certificates of a file whose signer is not enrolled, and
// warns once about each signer. The function is safe for concurrent use.
func (f *Folder) NewSignerRecorder() func([]*certs.Certificate) {
	signers := &unlistedSigners{
		path: filepath.Join(f.dir, UnlistedSignersFile),
		log:  f.log,
		seen: map[trust.Digest]bool{},
	}
	return signers.record
}

// record saves the certificates of a file and warns, once for each signer. A failure is only logged,
// because it must not hold back any revocation.
func (u *unlistedSigners) record(certificates []*certs.Certificate) {
	u.mu.Lock()
	defer u.mu.Unlock()

	fingerprint := certificates[0].Digest()
	if u.seen[fingerprint] || len(u.seen) >= maxUnlistedCertificates {
		return
	}

	u.seen[fingerprint] = true
	if err := u.save(certificates); err != nil {
		u.log.Error("saving the certificate of a signer that is not enrolled", "fingerprint", fingerprint, "error", err)
		return
	}

	u.log.Warn("a file is intact, but its signer's certificate is not enrolled for this authority; if the seal was renewed, send the saved certificates to the province's operator",
		"fingerprint", fingerprint, "file", u.path)
}

// save puts certificates at the start of the file. It keeps those of earlier runs, because the
// connector does not read an accepted file again.
func (u *unlistedSigners) save(certificates []*certs.Certificate) error {
	savedCerts, _ := keydir.ParseFile(u.path, certs.ParseFile) // a missing or corrupt file is replaced

	var mergedCerts []*certs.Certificate
	isMerged := map[trust.Digest]bool{}
	for _, cert := range slices.Concat(certificates, savedCerts) {
		if !isMerged[cert.Digest()] && len(mergedCerts) < maxUnlistedCertificates {
			isMerged[cert.Digest()] = true
			mergedCerts = append(mergedCerts, cert)
		}
	}

	return keydir.WriteFile(u.path, signedranges.EncodeCertificates(mergedCerts))
}

package authority

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
)

const foundingFile = "founding.json"

// foundingRecord is the content of foundingFile.
type foundingRecord struct {
	SubjectKeyDigest trust.Digest `json:"subjectKeyDigest"`
}

// BindSubjectKeys ties the key directory to one founding of its province. listedDigests contains
// the digests of the subject keys in the trust list, newest first, and is empty if the node has no
// trust list. The first call stores the digest of the oldest key, which no later list may remove.
// Later calls refuse a list without that key with trust.UnknownKey. Any other error comes from
// reading or writing the directory.
//
// A province that is founded again, for example after a trial, has different subject keys. It would
// accept the stored batches as lost ones, but their subjects would match no identifier and no file,
// so revoked licences would be valid.
func (a *Authority) BindSubjectKeys(listedDigests []trust.Digest) error {
	if len(listedDigests) == 0 {
		return nil
	}

	path := filepath.Join(a.dir, foundingFile)
	var record foundingRecord
	err := keydir.ReadJSON(path, &record)
	if errors.Is(err, fs.ErrNotExist) {
		return foundingRecord{SubjectKeyDigest: listedDigests[len(listedDigests)-1]}.write(path)
	} else if err != nil {
		return keydir.WithRemedy(err, "")
	}

	if !slices.Contains(listedDigests, record.SubjectKeyDigest) {
		return trust.Refuse(
			trust.UnknownKey,
			"the key directory %s was used with subject key %s, which this province does not list; nothing was sent. "+
				"If the province was founded again, run `hutong issuer init` in a new directory, and send all statuses again from your own records",
			a.dir,
			record.SubjectKeyDigest.Short(),
		)
	}

	return nil
}

func (f foundingRecord) write(path string) error {
	err := keydir.WriteJSON(path, f)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return nil // a read-only directory can still issue codes, and stores no batch
	}

	return err
}

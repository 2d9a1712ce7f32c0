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

// founding is the content of foundingFile.
type founding struct {
	SubjectKeyDigest trust.Digest `json:"subjectKeyDigest"`
}

// BindSubjectKeys ties the key directory to one founding of its province. listed has the digests of
// the subject keys in the trust list, newest first, and is empty if the node has no list. The first
// call stores the oldest, which no later list may remove. Later calls refuse a list without it, as
// trust.UnknownKey. Other errors are those of reading or writing the directory.
//
// A province that is founded anew, as after a trial, has other subject keys. It would accept the
// stored batches as lost ones, but their subjects would match no identifier and no file, so revoked
// licences would be valid.
func (a *Authority) BindSubjectKeys(listed []trust.Digest) error {
	if len(listed) == 0 {
		return nil
	}

	path := filepath.Join(a.dir, foundingFile)
	var stored founding
	err := keydir.ReadJSON(path, &stored)
	if errors.Is(err, fs.ErrNotExist) {
		return founding{SubjectKeyDigest: listed[len(listed)-1]}.write(path)
	} else if err != nil {
		return keydir.WithRemedy(err, "")
	}

	if !slices.Contains(listed, stored.SubjectKeyDigest) {
		return trust.Refuse(
			trust.UnknownKey,
			"the key directory %s was used with subject key %s, which this province does not list; nothing was sent. "+
				"If the province was founded anew, run `hutong issuer init` in a new directory, and send all statuses again from your own records",
			a.dir,
			stored.SubjectKeyDigest.Short(),
		)
	}

	return nil
}

func (f founding) write(path string) error {
	err := keydir.WriteJSON(path, f)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return nil // a read-only directory can still issue codes, and stores no batch
	}

	return err
}

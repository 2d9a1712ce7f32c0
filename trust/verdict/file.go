package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// judgeEnd requires the issuer's signature to reach the last byte of a file, whoever the issuer is. What the later bytes do is not
// examined: a harmless update and a replaced page look alike.
func (v *Verdict) judgeEnd(f *credential.File) {
	if v.Credential == nil || f.Sealed == f.Size {
		return
	}
	v.Credential.SealedBytes = uint64(f.Sealed)
	v.report(ChangedAfterSealing, fmt.Sprintf("the sealed version is the first %d of %d bytes", f.Sealed, f.Size))
	v.conclude()
}

// typeGranted reports whether a may issue the credential's type. A bare file claims no type, and gets none from a: an authority seals
// its letters with the key of its licences.
func (j *judgement) typeGranted(a *list.Anchored) bool {
	return j.cred.IsBareFile() || slices.Contains(a.CredentialTypes, j.cred.Type)
}

package statement

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// licenceKeySuffix replaces the last bytes of a licence key's subject. It lets a writer that has only
// the log tell a link to a key from a link to an identifier. Verifiers treat both links alike.
const licenceKeySuffix = "LICENKEY"

// LicenceKeySubject returns the subject for a licence key, which is the primary key of a licence in
// one of an authority's sources. It takes the province's oldest subject key, so that the subject
// survives a rotation.
func LicenceKeySubject(oldestKey *statuslog.SubjectKey, authority, source, licenceKey string) trust.Subject {
	// Subject ignores letter case, but a database may not, so the names are in hexadecimal.
	subject := oldestKey.Subject(fmt.Sprintf("KEY:%s:%X:%X", authority, source, licenceKey))
	copy(subject[len(subject)-len(licenceKeySuffix):], licenceKeySuffix)
	return subject
}

// IsLicenceKey reports whether link, which may be nil, is a result of LicenceKeySubject.
func IsLicenceKey(link *trust.Subject) bool {
	return link != nil && bytes.HasSuffix(link[:], []byte(licenceKeySuffix))
}

package access

import (
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/names"
)

// IdentityDigests returns digests of everything that identifies the owner: both names, and the
// subject and the key of a certificate. Principals that share a digest are the same person. The
// spelling of a name does not matter, and in case of doubt two names are treated as the same.
func (p Principal) IdentityDigests() (digests []trust.Digest) {
	for _, name := range []string{p.Name, p.Person} {
		if name = names.Key(strings.ToLower(norm.NFKC.String(name))); name != "" {
			digests = append(digests, sm3.Sum([]byte("name "+name)))
		}
	}

	if c := p.enrolledCert; c != nil {
		digests = append(digests, sm3.Sum(c.RawSubject), sm3.Sum(c.SM2Key().Bytes()))
	}

	return digests
}

package access

import (
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/names"
)

// Identities returns digests of everything that identifies the owner: both names, and the subject
// and the key of a certificate. Principals that share one are one person. The spelling of a name
// does not matter; in doubt, two are one.
func (p Principal) Identities() (all []trust.Digest) {
	for _, name := range []string{p.Name, p.Person} {
		if name = names.Key(strings.ToLower(norm.NFKC.String(name))); name != "" {
			all = append(all, sm3.Sum([]byte("name "+name)))
		}
	}

	if c := p.enrolled; c != nil {
		all = append(all, sm3.Sum(c.RawSubject), sm3.Sum(c.SM2Key().Bytes()))
	}

	return all
}

package registry

import (
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An index keeps what verdicts derive from one trust list. Each part is filled on first use.
type index struct {
	of     *list.Indexed
	checks certs.SignatureCache // signatures verified under this list
	series sync.Map             // *CRLPartition without anchors, by partitionID
	keys   sync.Map             // ListedKey, by the KeyID of a certificate

	covering    sync.Map // list.Selection, by certificateRole
	partitionOf sync.Map // *CRLPartition or a nil one, by the issuerSerial of a listed certificate

	cas        func() map[certs.Name]sameNameCAs
	partitions func() partitions
	points     func() map[partitionID]partitionID
}

func newIndex(l *list.Indexed) *index {
	x := &index{of: l}
	x.cas = sync.OnceValue(x.findCAs)
	x.partitions = sync.OnceValue(x.findPartitions)
	x.points = sync.OnceValue(x.findPoints)
	return x
}

// sameNameCAs has the keys of the CAs with one name.
type sameNameCAs struct {
	certificates []*certs.Certificate // one of each key
	crls         []trust.Subject      // the status subjects of their CRLs
}

// maxKeys limits the keys per CA whose CRLs are indexed. Real CAs have one, or two after a key change.
const maxKeys = 32

// findCAs includes the CAs of refused anchors, because a CRL outlives the entry under which it was
// imported.
func (x *index) findCAs() map[certs.Name]sameNameCAs {
	all := map[certs.Name]sameNameCAs{}
	for _, ca := range x.of.CAs() {
		known := all[ca.Subject()]
		subject := statuslog.CRLSubject(ca, nil)
		if len(known.crls) < maxKeys && !slices.Contains(known.crls, subject) {
			all[ca.Subject()] = sameNameCAs{append(known.certificates, ca), append(known.crls, subject)}
		}
	}

	return all
}

// named returns the CAs with a name. x may be nil.
func (x *index) named(name certs.Name) sameNameCAs {
	if x == nil || !x.of.MayHaveCA(name) {
		return sameNameCAs{}
	}

	return x.cas()[name]
}

// CAs returns a certificate for each key of the CAs with this name in p's list. They need not
// chain. The caller must not change them.
func (p *Province) CAs(name certs.Name) []*certs.Certificate { return p.index.named(name).certificates }

// CRLs returns the status subjects of the CRLs of the CA with this name, one for each of its keys.
// The caller must not change them.
func (p *Province) CRLs(ca certs.Name) []trust.Subject { return p.index.named(ca).crls }

// Checks returns the signature cache of p's trust list, or nil without a list. A new or
// re-evaluated list starts with an empty cache.
func (p *Province) Checks() *certs.SignatureCache {
	if p.index == nil {
		return nil
	}

	return &p.index.checks
}

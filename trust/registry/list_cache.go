package registry

import (
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A listCache caches what verdicts derive from one trust list. Each part is filled on first use.
type listCache struct {
	trustList      *list.Indexed
	signatures     certs.SignatureCache // signatures verified under this list
	partitionsByID sync.Map             // *CRLPartition without anchors, by partitionID
	listedKeys     sync.Map             // ListedKey, by the KeyID of a certificate

	coveringAnchors    sync.Map // list.Selection, by certificateRole
	partitionsBySerial sync.Map // *CRLPartition (possibly nil), by the issuerSerial of a listed certificate

	casByName         func() map[certs.Name]sameNameCAs
	allPartitions     func() partitionSet
	partitionsByPoint func() map[partitionID]partitionID
	unfetchedCRLs     func() map[certs.Name][]string
}

func newListCache(trustList *list.Indexed) *listCache {
	cache := &listCache{trustList: trustList}
	cache.casByName = sync.OnceValue(cache.groupCAsByName)
	cache.allPartitions = sync.OnceValue(cache.buildPartitions)
	cache.partitionsByPoint = sync.OnceValue(cache.buildPartitionsByPoint)
	cache.unfetchedCRLs = sync.OnceValue(cache.findUnfetchedCRLs)
	return cache
}

// sameNameCAs holds the keys of the CAs that share a name.
type sameNameCAs struct {
	certificates []*certs.Certificate // one per key
	crlSubjects  []trust.Subject      // the status subjects of their CRLs
}

// maxKeysPerCA limits the keys per CA whose CRLs are indexed. Real CAs have one, or two after a key
// change.
const maxKeysPerCA = 32

// groupCAsByName groups the list's CAs by name. It includes the CAs of refused anchors, because a
// CRL outlives the entry under which it was imported.
func (l *listCache) groupCAsByName() map[certs.Name]sameNameCAs {
	byName := map[certs.Name]sameNameCAs{}
	for _, ca := range l.trustList.CAs() {
		group := byName[ca.Subject()]
		subject := statuslog.CRLSubject(ca, nil)
		if len(group.crlSubjects) < maxKeysPerCA && !slices.Contains(group.crlSubjects, subject) {
			byName[ca.Subject()] = sameNameCAs{append(group.certificates, ca), append(group.crlSubjects, subject)}
		}
	}

	return byName
}

// lookupCAs returns the CAs with the given name. l may be nil.
func (l *listCache) lookupCAs(name certs.Name) sameNameCAs {
	if l == nil || !l.trustList.MayHaveCA(name) {
		return sameNameCAs{}
	}

	return l.casByName()[name]
}

// CAs returns a certificate for each key of the CAs with this name in p's list. The certificates do
// not necessarily chain to a root. The caller must not change them.
func (p *Province) CAs(name certs.Name) []*certs.Certificate {
	return p.cache.lookupCAs(name).certificates
}

// CRLSubjects returns the status subjects of the CRLs of the CA with this name, one for each of its
// keys. The caller must not change them.
func (p *Province) CRLSubjects(ca certs.Name) []trust.Subject {
	return p.cache.lookupCAs(ca).crlSubjects
}

// SignatureCache returns the signature cache of p's trust list, or nil without a list. A new or
// re-evaluated list starts with an empty cache.
func (p *Province) SignatureCache() *certs.SignatureCache {
	if p.cache == nil {
		return nil
	}

	return &p.cache.signatures
}

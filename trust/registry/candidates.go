package registry

import (
	"bytes"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// hintSize is the indexed length of a key hint in bytes: the shortest hint of any format.
const hintSize = 8

type hint [hintSize]byte

// An index contains the lookup tables of one trust list. search fills them on first use.
type index struct {
	of          *list.Held
	once        sync.Once
	anchors     []*list.Anchored
	byID        map[string]*list.Anchored
	byKey       map[hint][]*list.Anchored // by the start of the SM3 of the SubjectPublicKeyInfo
	bySHA256    map[hint][]*list.Anchored // by the start of the SHA-256 of the certificate
	direct      map[*list.Anchored]bool   // anchors whose own key may sign credentials
	cas         []*list.Anchored          // CA anchors that cover end entities
	authorities map[string]bool
	paths       map[*list.Anchored][]trust.Subject  // status subjects of the certificates of each path
	checks      certs.SignatureCache                // signatures verified under this list
	crls        map[certs.Name][]trust.Subject      // status subjects of the CRLs of a CA, by its name: one for each of its keys
	crlSigners  map[certs.Name][]*certs.Certificate // a certificate of each of those keys
	partitions  partitionIndex

	knownOnce sync.Once
	known     map[string][]*list.Anchored // see Known

	statusLists  []string                    // addresses, each once
	byStatusList map[string][]*list.Anchored // anchors that name an address
}

var emptyIndex index // read only

// search returns p's index, which is empty if p has no list. The first call for a list loads its anchors.
func (p *Province) search() *index {
	if p.index == nil {
		return &emptyIndex
	}
	p.index.once.Do(p.index.fill)
	return p.index
}

// Prepare loads the anchors of p's trust list ahead of the first lookup. Concurrent lookups wait for it.
func (p *Province) Prepare() { p.search() }

func (x *index) fill() {
	x.anchors = x.of.Evaluated().Anchors
	x.byID = make(map[string]*list.Anchored, len(x.anchors))
	x.byKey = make(map[hint][]*list.Anchored, len(x.anchors))
	x.bySHA256 = make(map[hint][]*list.Anchored, len(x.anchors))
	x.direct = make(map[*list.Anchored]bool, len(x.anchors))
	x.authorities = make(map[string]bool)
	x.paths = make(map[*list.Anchored][]trust.Subject, len(x.anchors))
	x.crls = make(map[certs.Name][]trust.Subject)
	x.crlSigners = make(map[certs.Name][]*certs.Certificate)
	x.byStatusList = make(map[string][]*list.Anchored)
	for _, a := range x.anchors {
		key, sum := a.Certificate.KeyID(), a.Certificate.SHA256()
		x.byID[a.ID] = a
		x.byKey[hint(key[:hintSize])] = append(x.byKey[hint(key[:hintSize])], a)
		x.bySHA256[hint(sum[:hintSize])] = append(x.bySHA256[hint(sum[:hintSize])], a)
		x.authorities[a.Authority] = x.authorities[a.Authority] || !a.HasRole(list.RoleCA)
		x.addStatusLists(a)
		x.direct[a] = a.SpeaksFor(a.Certificate)
		if vouches(a) {
			x.cas = append(x.cas, a)
		}
		for i, c := range a.Path {
			x.paths[a] = append(x.paths[a], statuslog.CertificateSubject(c.Issuer(), c.SerialDER))
			if i > 0 || c.CA {
				x.addCRLs(c)
			}
		}
	}
	for _, r := range x.of.Evaluated().Refused { // a CRL outlives the entry under which it was imported
		if r.Certificate != nil && r.Certificate.CA {
			x.addCRLs(r.Certificate)
		}
	}
	x.addPartitions()
}

// maxKeys limits the keys per CA whose CRLs are indexed. Real CAs have one, or two after a key change.
const maxKeys = 32

func (x *index) addCRLs(ca *certs.Certificate) {
	known := x.crls[ca.Subject()]
	if subject := statuslog.CRLSubject(ca, nil); len(known) < maxKeys && !slices.Contains(known, subject) {
		x.crls[ca.Subject()] = append(known, subject)
		x.crlSigners[ca.Subject()] = append(x.crlSigners[ca.Subject()], ca)
	}
}

// Candidates returns the anchors that may have issued c: directly signing anchors that match the key hint and, if c carries
// certificates, CAs that cover end entities. The signed province and anchor fields of c narrow the search. Without a province, all are
// searched in ascending order. Provinces whose list does not count are skipped. The caller must still verify the signature.
func (v *View) Candidates(c *credential.Credential) []*list.Anchored {
	if c.Province != "" {
		return v.Provinces[c.Province].candidates(c)
	}
	var found []*list.Anchored
	for _, code := range v.codes {
		found = append(found, v.Provinces[code].candidates(c)...)
	}
	return found
}

func (p *Province) candidates(c *credential.Credential) []*list.Anchored {
	if !p.Counts() {
		return nil
	}
	x := p.search()
	if c.Anchor != "" {
		a := x.byID[c.Anchor]
		if a == nil || !x.signs(a, c) && (len(c.Chain) == 0 || !vouches(a)) {
			return nil
		}
		return []*list.Anchored{a}
	}
	var found []*list.Anchored
	for _, a := range x.hinted(c) {
		if x.signs(a, c) {
			found = append(found, a)
		}
	}
	if len(c.Chain) == 0 {
		return found
	}
	for _, a := range x.cas {
		if !x.signs(a, c) { // otherwise it was added above
			found = append(found, a)
		}
	}
	return found
}

// Anchor returns the anchor with this id, or nil if there is none or it was rejected.
func (p *Province) Anchor(id string) *list.Anchored { return p.search().byID[id] }

// Signs reports whether a, an anchor of p's list, may have signed c directly: a covers its own certificate, which matches c's key hint.
func (p *Province) Signs(a *list.Anchored, c *credential.Credential) bool {
	return p.search().signs(a, c)
}

func (x *index) signs(a *list.Anchored, c *credential.Credential) bool {
	return x.direct[a] && HintFits(c, a.Certificate)
}

// vouches reports whether a is a CA that covers end entities.
func vouches(a *list.Anchored) bool { return a.Certificate.CA && len(a.Subjects) > 0 }

// hinted returns the anchors that may fit c's key hint.
func (x *index) hinted(c *credential.Credential) []*list.Anchored {
	switch {
	case c.KIDRule == credential.KIDNone:
		return x.anchors
	case len(c.KID) < hintSize:
		return nil
	case c.KIDRule == credential.KIDKey:
		return x.byKey[hint(c.KID[:hintSize])]
	case c.KIDRule == credential.KIDCertificateSHA256:
		return x.bySHA256[hint(c.KID[:hintSize])]
	}
	return nil
}

// HintFits reports whether signer matches all bytes of c's key hint. A credential without a hint matches any signer.
func HintFits(c *credential.Credential, signer *certs.Certificate) bool {
	switch c.KIDRule {
	case credential.KIDNone:
		return true
	case credential.KIDKey:
		key := signer.KeyID()
		return len(c.KID) >= hintSize && bytes.HasPrefix(key[:], c.KID)
	case credential.KIDCertificateSHA256:
		sum := signer.SHA256()
		return len(c.KID) == hintSize && bytes.HasPrefix(sum[:], c.KID)
	}
	return false
}

// PathSubjects returns the status subjects of the certificates of a.Path, in its order. The caller must not change it.
func (p *Province) PathSubjects(a *list.Anchored) []trust.Subject { return p.search().paths[a] }

// CRLs returns the status subjects of the CRLs of the CA with this name, one for each of its keys. The caller must not change them.
func (p *Province) CRLs(ca certs.Name) []trust.Subject { return p.search().crls[ca] }

// HasAuthority reports whether an anchor of p's trust list has this authority. An anchor with the role ca does not count.
func (p *Province) HasAuthority(code string) bool { return p.search().authorities[code] }

// Refused returns the first rejected anchor of p's list that c refers to. If c names no anchor, the anchor's certificate must match c's
// key hint and satisfy signed.
func (p *Province) Refused(c *credential.Credential, signed func(*certs.Certificate) bool) (list.RefusedAnchor, bool) {
	if p.List == nil {
		return list.RefusedAnchor{}, false
	}
	tried := map[trust.KeyID]bool{} // a list may repeat a key any number of times
	for _, r := range p.List.Evaluated().Refused {
		if c.Anchor != "" {
			if r.ID == c.Anchor {
				return r, true
			}
			continue
		}
		if c.KIDRule == credential.KIDNone || r.Certificate == nil || tried[r.Certificate.KeyID()] || !HintFits(c, r.Certificate) {
			continue
		}
		if signed(r.Certificate) {
			return r, true
		}
		tried[r.Certificate.KeyID()] = true
	}
	return list.RefusedAnchor{}, false
}

// Checks returns the signature cache of p's trust list, or nil without a list. A new or re-evaluated list starts with an empty cache.
func (p *Province) Checks() *certs.SignatureCache {
	if p.index == nil {
		return nil
	}
	return &p.index.checks
}

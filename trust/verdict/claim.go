package verdict

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Claimed is who a credential says that it is from, if no trust list covers its signer. It is
// unauthenticated: the signer chose the texts. They have at most 64 printable characters and may
// name a person, so they must not be logged.
type Claimed struct {
	Signed bool `json:"signed"` // the signature verifies under the carried certificate
	// ChainsToRoot reports that a CA under a national root issued the certificate. Such CAs also
	// certify companies and persons.
	ChainsToRoot bool `json:"chainsToRoot"`

	Name        string `json:"name,omitzero"`        // the common name of the carried certificate; absent without one
	Authority   string `json:"authority,omitzero"`   // the code that the credential names, or else its certificate
	Seal        string `json:"seal,omitzero"`        // the name of the electronic seal
	CertifiedBy string `json:"certifiedBy,omitzero"` // the issuer that the certificate names
	LastSigner  string `json:"lastSigner,omitzero"`  // the name in the file's last signature, if that has another key
}

// A claim is where a credential that no anchor covers says that it is from.
type claim struct {
	leaf         *certs.Certificate   // the carried certificate; nil if absent or unreadable
	unreadable   error                // from parsing the carried certificates
	signatureErr error                // from verifying the signature under leaf; nil without one
	path         []*certs.Certificate // from leaf to a national root, or leaf alone
	rooted       bool                 // path leads to a national root
	miscertified bool                 // path names a root or a listed CA, which did not or may not certify it

	// the credit code in leaf, or ""
	code string
	// the authorities that the credential, its identifier and leaf name
	codes []string
	// the credential or one of the codes names a province, which need not have joined
	placed bool
	// the province that the credential names, and the homes of codes
	homes []trust.Province
	// those of homes that are authoritative for codes[0], the authority in whose name it was issued
	owners []trust.Province
	// the named anchor, and those that have one of codes in its home
	anchors []*list.AcceptedAnchor
	// those of anchors in whose name it was issued: the named one, and those of codes[0]
	named []*list.AcceptedAnchor
}

func (j *judgement) readClaim() claim {
	chain := readCarried(j.cred.Chain, j.cred.Signer)
	c := claim{unreadable: chain.err}
	if len(chain.certificates) > 0 {
		c.leaf = chain.certificates[0]
		c.code = creditCode(chain.certificates[0])
		search := signerSearch{view: j.view, cred: j.cred, budget: j.in.Budget}
		c.signatureErr = search.verifyUnder(c.leaf)
		j.findRoot(&c, chain.certificates)
	}

	licence, _, _ := identifier.ParseLicence(identifier.Canonical(j.cred.Identifier))
	for _, code := range []string{j.cred.Authority, licence.Issuer, c.code} {
		if code != "" && !slices.Contains(c.codes, code) {
			c.codes = append(c.codes, code)
		}
	}

	j.findHomes(&c)
	return c
}

// findHomes adds the provinces and the anchors to which the credential and the codes of c point.
func (j *judgement) findHomes(c *claim) {
	c.placed = j.cred.Province != ""
	if p := listedProvince(j.view, j.cred.Province); p != nil {
		c.homes = []trust.Province{p.Code}
		if len(c.codes) == 0 {
			c.owners = c.homes
		}

		if a := p.Anchor(j.cred.Anchor); a != nil && p.HasUsableList() {
			c.anchors = append(c.anchors, a)
			c.named = append(c.named, a)
		}
	}

	for i, code := range c.codes {
		homes := j.homesOf(code)
		_, placed := identifier.HomeProvince(code)
		c.placed = c.placed || placed

		for _, home := range homes {
			if !slices.Contains(c.homes, home) {
				c.homes = append(c.homes, home)
			}

			if p := listedProvince(j.view, home); p.HasUsableList() {
				c.anchors = slices.AppendSeq(c.anchors, p.AnchorsKnownAs(code))
			}
		}

		if i == 0 {
			c.owners = homes
			c.named = slices.Clone(c.anchors)
		}
	}
}

// homesOf returns the provinces that are authoritative for an authority of the credential. A code
// that belongs to no province is at home where the credential says that it is.
func (j *judgement) homesOf(authority string) []trust.Province {
	if _, placed := identifier.HomeProvince(authority); !placed && listedProvince(j.view, j.cred.Province) != nil {
		return []trust.Province{j.cred.Province}
	}

	return j.view.HomeProvinces(authority)
}

// findRoot looks for a path from the carried certificates to a national root, also through the CAs
// that any province lists.
func (j *judgement) findRoot(c *claim, carried []*certs.Certificate) {
	between := slices.Clone(carried)
	seen := map[certs.Name]bool{}
	for i := 0; i < len(between) && len(seen) < maxCandidates; i++ {
		name := between[i].Issuer()
		if seen[name] {
			continue
		}

		seen[name] = true
		for _, code := range j.view.ProvinceCodes() {
			if p := j.view.Provinces[code]; p.HasUsableList() {
				between = append(between, p.CAs(name)...)
			}
		}
	}

	pool := certs.NewPool(j.view.National.Roots, between[1:])
	path, _ := pool.FindPath(c.leaf, certs.PathOptions{}, j.in.Budget)
	isSingleSigner := len(path) == 1 && !c.leaf.IsCA // rule C3
	if len(path) > 1 || isSingleSigner {
		c.rooted = true
		c.path = path
		return
	}

	c.path = carried[:1]

	// Anybody can carry a CA, so only a root or a listed one is known. A signature whose algorithm
	// is not checked shows nothing.
	known := slices.Concat(j.view.National.Roots, between[len(carried):])
	namesKnown := func(below *certs.Certificate) bool {
		return slices.ContainsFunc(known, func(ca *certs.Certificate) bool { return ca.Subject() == below.Issuer() })
	}

	unchecked := func(below *certs.Certificate) bool {
		return below.SignatureError() == certs.ErrAlgorithm && below.Issuer() != below.Subject()
	}

	c.miscertified = pool.TopCertificate(c.leaf) == nil &&
		slices.ContainsFunc(carried, namesKnown) &&
		!slices.ContainsFunc(carried, unchecked)
}

// creditCode returns the unified social credit code of a certificate's owner, or "".
func creditCode(c *certs.Certificate) string {
	for _, code := range slices.Concat(c.CandidateOwnerCodes()) {
		// Outside its own extension, a code needs both check characters: a citizen number may pass
		// one by chance.
		u, err := identifier.ParseUSCC(code)
		if err == nil && (code == c.OrganizationCode() || u.OrganizationCodeOK()) {
			return string(u)
		}
	}

	return ""
}

// belongsTo reports whether the carried certificate has the owner of a's, or one that a covers.
func (c *claim) belongsTo(a *list.AcceptedAnchor) bool {
	if a.Covers(c.leaf) || c.code == a.Authority {
		return true
	}

	if a.Certificate.IsCA {
		return false
	}

	sameName := a.Certificate.Subject() == c.leaf.Subject()
	return sameName || (c.code != "" && c.code == creditCode(a.Certificate))
}

// authoritiesIn returns the claimed authorities that a province lists.
func (c *claim) authoritiesIn(code trust.Province) (authorities []string) {
	for _, a := range c.anchors {
		if a.Province == code && !slices.Contains(authorities, a.Authority) {
			authorities = append(authorities, a.Authority)
		}
	}

	return authorities
}

func (c *claim) describe(cred *credential.Credential) *Claimed {
	d := &Claimed{Authority: printable(cmp.Or(cred.Authority, c.code)), ChainsToRoot: c.rooted}
	if c.leaf != nil {
		d.Name = printable(c.leaf.DisplayName())
		d.CertifiedBy = printable(c.leaf.IssuerText)
		d.Signed = c.signatureErr == nil
	}

	if len(cred.Seals) > 0 && cred.Seals[0].Additional == nil {
		d.Seal = printable(cred.Seals[0].Name)
	}

	return d
}

// printable truncates untrusted text and drops what could move a cursor or reverse a line.
func printable(s string) string {
	runes := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}

		return r
	}, s))

	return string(runes[:min(len(runes), 64)])
}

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
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A ClaimedIssuer describes the issuer that a credential claims to have, when no trust list covers
// its signer. It is unauthenticated: the signer chose the texts. They have at most 64 printable
// characters and may name a person, so they must not be logged.
type ClaimedIssuer struct {
	// the signature matches the carried certificate, although its algorithm may be too weak to count
	Signed bool `json:"signed"`
	// ChainsToRoot reports that a CA under a national root issued the certificate. Such CAs also
	// certify companies and persons.
	ChainsToRoot bool `json:"chainsToRoot"`

	// the common name of the carried certificate; absent if there is no certificate
	Name        string `json:"name,omitzero"`
	Authority   string `json:"authority,omitzero"`   // the authority code in the credential, or else in its certificate
	Seal        string `json:"seal,omitzero"`        // the name of the electronic seal
	CertifiedBy string `json:"certifiedBy,omitzero"` // the issuer that the certificate names
	// the name in the file's last signature, if that signature uses a different key
	LastSigner string `json:"lastSigner,omitzero"`
}

// A claimedOrigin describes where a credential claims to come from, when no anchor covers it.
type claimedOrigin struct {
	signerCert     *certs.Certificate   // the carried certificate; nil if absent or unreadable
	parseErr       error                // from parsing the carried certificates
	signatureErr   error                // from verifying the signature under signerCert; nil if signerCert is nil
	path           []*certs.Certificate // from signerCert to a national root, or signerCert alone
	chainsToRoot   bool                 // path leads to a national root
	hasBrokenChain bool                 // path names a root or a listed CA, which did not or may not certify the path

	// signerCreditCode is the unified social credit code in signerCert, or "".
	signerCreditCode string
	// authorityCodes are the authorities named by the credential, its identifier and signerCert.
	authorityCodes []string
	// namesProvince is true if the credential or one of authorityCodes names a province, which need
	// not have joined.
	namesProvince bool
	// homeProvinces are the province that the credential names and the home provinces of
	// authorityCodes.
	homeProvinces []trust.Province
	// issuerProvinces are the homeProvinces that are authoritative for authorityCodes[0], the
	// authority in whose name the credential was issued.
	issuerProvinces []trust.Province
	// claimedAnchors are the anchor that the credential names, and the anchors that have one of
	// authorityCodes in that code's home province.
	claimedAnchors []*list.AcceptedAnchor
	// issuerAnchors are the anchors in whose name the credential was issued: the named anchor, and
	// the anchors of authorityCodes[0].
	issuerAnchors []*list.AcceptedAnchor
}

func (j *judgement) readClaimedOrigin() claimedOrigin {
	chain := parseCarriedChain(j.cred.Chain, j.cred.Signer)
	origin := claimedOrigin{parseErr: chain.parseErr}
	if len(chain.certificates) > 0 {
		origin.signerCert = chain.certificates[0]
		origin.signerCreditCode = ownerCreditCode(chain.certificates[0])
		search := signerSearch{view: j.view, cred: j.cred, budget: j.input.Budget}
		origin.signatureErr = search.verifyUnder(origin.signerCert)
		j.findPathToRoot(&origin, chain.certificates)
	}

	licence, _, _ := identifier.ParseLicence(identifier.Canonical(j.cred.Identifier))
	for _, code := range []string{j.cred.Authority, licence.Issuer, origin.signerCreditCode} {
		if code != "" && !slices.Contains(origin.authorityCodes, code) {
			origin.authorityCodes = append(origin.authorityCodes, code)
		}
	}

	j.findHomeProvinces(&origin)
	return origin
}

// findHomeProvinces adds to origin the provinces and anchors that the credential and the authority
// codes point to.
func (j *judgement) findHomeProvinces(origin *claimedOrigin) {
	origin.namesProvince = j.cred.Province != ""
	if p := listedProvince(j.view, j.cred.Province); p != nil {
		origin.homeProvinces = []trust.Province{p.Code}
		if len(origin.authorityCodes) == 0 {
			origin.issuerProvinces = origin.homeProvinces
		}

		if a := p.Anchor(j.cred.Anchor); a != nil && p.HasUsableList() {
			origin.claimedAnchors = append(origin.claimedAnchors, a)
			origin.issuerAnchors = append(origin.issuerAnchors, a)
		}
	}

	for i, code := range origin.authorityCodes {
		homes := j.homeProvincesOf(code)
		_, hasHome := identifier.HomeProvince(code)
		origin.namesProvince = origin.namesProvince || hasHome

		for _, home := range homes {
			if !slices.Contains(origin.homeProvinces, home) {
				origin.homeProvinces = append(origin.homeProvinces, home)
			}

			if p := listedProvince(j.view, home); p.HasUsableList() {
				origin.claimedAnchors = slices.AppendSeq(origin.claimedAnchors, p.AnchorsKnownAs(code))
			}
		}

		if i == 0 {
			origin.issuerProvinces = homes
			origin.issuerAnchors = slices.Clone(origin.claimedAnchors)
		}
	}
}

// homeProvincesOf returns the provinces that are authoritative for an authority of the credential.
// If the authority's code belongs to no province, its home is the province that the credential
// names.
func (j *judgement) homeProvincesOf(authority string) []trust.Province {
	if _, hasHome := identifier.HomeProvince(authority); !hasHome && listedProvince(j.view, j.cred.Province) != nil {
		return []trust.Province{j.cred.Province}
	}

	return j.view.HomeProvinces(authority)
}

// withListedCAs returns carriedCerts, followed by the CAs of any province that may be above them.
// lookUpCAs returns a province's CAs with a given name.
func (j *judgement) withListedCAs(
	carriedCerts []*certs.Certificate,
	lookUpCAs func(*registry.Province, certs.Name) []*certs.Certificate,
) []*certs.Certificate {
	poolCerts := slices.Clone(carriedCerts)
	seenIssuers := map[certs.Name]bool{}
	for i := 0; i < len(poolCerts) && len(seenIssuers) < maxCandidates; i++ {
		issuerName := poolCerts[i].Issuer()
		if seenIssuers[issuerName] {
			continue
		}

		seenIssuers[issuerName] = true
		for _, province := range j.view.ProvinceCodes() {
			if p := j.view.Provinces[province]; p.HasUsableList() {
				poolCerts = append(poolCerts, lookUpCAs(p, issuerName)...)
			}
		}
	}

	return poolCerts
}

// findPathToRoot looks for a path from the carried certificates to a national root, including paths
// through the CAs that any province lists.
func (j *judgement) findPathToRoot(origin *claimedOrigin, carriedCerts []*certs.Certificate) {
	poolCerts := j.withListedCAs(carriedCerts, (*registry.Province).CAs)
	pool := certs.NewPoolFor(j.view.National.Roots, poolCerts)
	path, _ := pool.FindPath(origin.signerCert, certs.PathOptions{}, j.input.Budget)
	isSingleSigner := len(path) == 1 && !origin.signerCert.IsCA // rule C3
	if len(path) > 1 || isSingleSigner {
		origin.chainsToRoot = true
		origin.path = path
		return
	}

	origin.path = carriedCerts[:1]

	// Anybody can include a CA in a credential, so only roots and listed CAs count as known. A
	// signature whose algorithm is not checked proves nothing.
	knownCAs := slices.Concat(j.view.National.Roots, poolCerts[len(carriedCerts):])
	namesKnownCA := func(cert *certs.Certificate) bool {
		return slices.ContainsFunc(knownCAs, func(ca *certs.Certificate) bool { return ca.Subject() == cert.Issuer() })
	}

	hasUncheckedSignature := func(cert *certs.Certificate) bool {
		return cert.SignatureError() == certs.ErrAlgorithm && cert.Issuer() != cert.Subject()
	}

	origin.hasBrokenChain = pool.UntrustedChainTop(origin.signerCert) == nil &&
		slices.ContainsFunc(carriedCerts, namesKnownCA) &&
		!slices.ContainsFunc(carriedCerts, hasUncheckedSignature)
}

// ownerCreditCode returns the unified social credit code of a certificate's owner, or "".
func ownerCreditCode(c *certs.Certificate) string {
	for _, code := range slices.Concat(c.CandidateOwnerCodes()) {
		// Outside its own extension, a code needs both check characters: a citizen number may pass
		// one check by chance.
		uscc, err := identifier.ParseUSCC(code)
		if err == nil && (code == c.OrganizationCode() || uscc.OrganizationCodeOK()) {
			return string(uscc)
		}
	}

	return ""
}

// hasSameOwnerAs reports whether the carried certificate has the same owner as the anchor's
// certificate, or an owner that the anchor covers.
func (c *claimedOrigin) hasSameOwnerAs(anchor *list.AcceptedAnchor) bool {
	if anchor.Covers(c.signerCert) || c.signerCreditCode == anchor.Authority {
		return true
	}

	if anchor.Certificate.IsCA {
		return false
	}

	sameName := anchor.Certificate.Subject() == c.signerCert.Subject()
	return sameName || (c.signerCreditCode != "" && c.signerCreditCode == ownerCreditCode(anchor.Certificate))
}

// authoritiesIn returns the claimed authorities that a province lists.
func (c *claimedOrigin) authoritiesIn(province trust.Province) (authorities []string) {
	for _, a := range c.claimedAnchors {
		if a.Province == province && !slices.Contains(authorities, a.Authority) {
			authorities = append(authorities, a.Authority)
		}
	}

	return authorities
}

func (c *claimedOrigin) toClaimed(cred *credential.Credential) *ClaimedIssuer {
	claimed := &ClaimedIssuer{
		Authority:    sanitizeText(cmp.Or(cred.Authority, c.signerCreditCode)),
		ChainsToRoot: c.chainsToRoot,
	}
	if c.signerCert != nil {
		claimed.Name = sanitizeText(c.signerCert.DisplayName())
		claimed.CertifiedBy = sanitizeText(c.signerCert.IssuerText)
		claimed.Signed = c.signatureErr == nil
	}

	if len(cred.Seals) > 0 && cred.Seals[0].Additional == nil {
		claimed.Seal = sanitizeText(cred.Seals[0].Name)
	}

	return claimed
}

// sanitizeText truncates untrusted text and removes characters that could move a cursor or reverse
// a line.
func sanitizeText(s string) string {
	runes := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}

		return r
	}, s))

	return string(runes[:min(len(runes), 64)])
}

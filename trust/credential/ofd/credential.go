package ofd

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Format is the name of this format in an anchor's formats[].
const Format = "OFD"

// Read parses an OFD file as a credential. The issuer's signature is the first sealed signature that covers the metadata, or else the
// first signature with a certificate. If it leaves files uncovered, a later one by the same signer that covers everything replaces it.
//
// The claims come from the metadata. The issue time is the signing time that the signer claims; the verdict checks any time stamp. The
// credential has no status handle, so its status is looked up by its identifier, if any.
//
// All work on the file, including CheckSeals, is charged to b. The error is a budget error, credential.ErrUnsigned or a trust.Refusal.
// Read rejects malformed packages, files without a signer's certificate, and contradictory metadata.
func Read(file []byte, b *budget.Budget) (*credential.Credential, error) {
	p, err := Open(file, b)
	if err != nil {
		return nil, err
	}
	r, err := p.read()
	if err != nil {
		return nil, err
	}
	if len(r.signatures) == 0 {
		return nil, credential.ErrUnsigned
	}
	chosen := r.issuer(p)
	if chosen < 0 {
		return nil, malformed("the file has no readable signature with a signer's certificate")
	}
	s := &r.signatures[chosen].Signature
	keyID := s.Signer.KeyID()
	c := &credential.Credential{
		Format: Format, Algorithm: string(certs.SM2), Chain: [][]byte{s.Signer.Raw}, Signer: s.Signer, KID: keyID[:], KIDRule: credential.KIDKey,
		Message: s.Message, Signature: s.Value, Issued: s.SigningTime, Digest: r.digest(p),
		Sealed: &sealed{p, chosen, s.sealed, r.metadata.holder()}, Seals: r.seals(p, chosen),
	}
	for _, d := range slices.Concat(p.defects, s.Defects) {
		c.Defects = append(c.Defects, credential.Defect{Code: "ofd", Detail: d})
	}
	if r.signedAgain(p, chosen) {
		c.Defects = append(c.Defects, credential.Defect{Code: "ofd", Detail: "signed-again"})
	}
	m := r.metadata
	if m == nil {
		return c, nil
	}
	if m.Contradicts() {
		return nil, malformed("the metadata contradicts itself, or has a date that cannot be read")
	}
	for _, d := range m.Defects {
		c.Defects = append(c.Defects, credential.Defect{Code: "metadata", Detail: d})
	}
	c.Type, c.Authority, c.NotBefore, c.Expires, c.CopyUntil = m.TypeCode, m.AuthorityCode, m.From, m.Until, m.CopyUntil
	c.CopyCauses = m.CopyCauses
	if identifier.Check(identifier.Verbatim+m.Identifier) == nil {
		c.Identifier = m.Identifier
	}
	for _, item := range m.Items {
		if item.Name != originalField {
			c.Face = append(c.Face, credential.Claim(item))
			continue
		}
		repeated := c.Original != nil
		if c.Original = parseOriginal(item.Value); c.Original == nil || repeated || !c.IsCopy() {
			return nil, malformed("%s is unreadable, repeated or not in a copy", originalField)
		}
	}
	return c, nil
}

// issuer returns the index of the issuer's signature as described at Read, or −1. Preferring a later signature that covers everything
// ensures that all content depends on the signature that the verdict checks in full.
func (r *contents) issuer(p *Package) int {
	signed := func(s *verification) bool { return s.Signer != nil && s.Value != nil }
	first := slices.IndexFunc(r.signatures, func(s *verification) bool {
		return signed(s) && s.Seal != nil && r.metadata != nil && slices.Contains(s.Covered, r.metadata.File)
	})
	if first < 0 {
		first = slices.IndexFunc(r.signatures, signed)
	}
	if first < 0 || r.coversAll(p, r.signatures[first]) {
		return first
	}
	signer := r.signatures[first].Signer.Subject()
	for i := len(r.signatures) - 1; i > first; i-- {
		if s := r.signatures[i]; signed(s) && s.Signer.Subject() == signer && r.coversAll(p, s) {
			return i
		}
	}
	return first
}

// signedAgain reports whether the given signature covers everything while an earlier one does not.
func (r *contents) signedAgain(p *Package, index int) bool {
	return r.coversAll(p, r.signatures[index]) && slices.ContainsFunc(r.signatures[:index], func(s *verification) bool { return !r.coversAll(p, s) })
}

// coversAll reports whether s covers the metadata and all displayed files, and all its references are intact.
func (r *contents) coversAll(p *Package, s *verification) bool {
	if !s.hashed() || s.Missing > 0 || len(s.Altered) > 0 {
		return false
	}
	covered := s.xml.references.covered
	if r.metadata != nil && !covered[r.metadata.File] {
		return false
	}
	return !slices.ContainsFunc(p.entries, func(e entry) bool { return !covered[e.path] && !r.unshown(e.path) })
}

// sealed implements credential.Sealed.
type sealed struct {
	p      *Package
	issuer int // index of the signature that verdict steps 2 to 4 check
	value  *eseal.Signature
	holder string // identifies the holder for the cache
}

func trustOf(t credential.SealTrust) Trust {
	return Trust{
		Now: t.Now, Skew: t.Skew, Issuers: t.Issuers, Makers: t.Makers, Intermediates: t.Intermediates, TimeStamper: t.TimeStamper,
		MaySign: t.MaySign, MayMake: t.MayMake, Checks: t.Checks,
		Status: func(c *certs.Certificate) (Revocation, error) {
			since, err := t.Revoked(c)
			return Revocation{Since: since}, err
		},
	}
}

// Stamped implements credential.Sealed.
func (x *sealed) Stamped(by func() credential.SealTrust) trust.Time {
	return x.p.stamped(x.value, by)
}

// checkedByVerdict lists the steps that package verdict performs itself for the issuer's signature.
var checkedByVerdict = []Step{StepSignature, StepSigner, StepTime, StepRevocation}

// CheckSeals implements credential.Sealed.
func (x *sealed) CheckSeals(t credential.SealTrust) (found []credential.SealFinding) {
	by := trustOf(t)
	by.proved = x.issuer + 1
	r, err := x.p.Verify(by)
	if errors.Is(err, budget.ErrSpent) {
		return []credential.SealFinding{{Code: credential.ContentUndecided, Detail: err.Error()}}
	}
	if err != nil { // unexpected: Read has parsed the package
		return []credential.SealFinding{{Code: credential.ContentAltered, Detail: err.Error()}}
	}
	note := func(code credential.SealCode, detail string) {
		found = append(found, credential.SealFinding{Code: code, Detail: detail})
	}
	if r.Unsupported != "" {
		note(credential.ContentUndecided, r.Unsupported)
	}
	whole := x.p.contents.coversAll(x.p, x.p.contents.signatures[x.issuer])
	for i := range r.Signatures {
		s := &r.Signatures[i]
		if i != x.issuer {
			switch outcome := s.Outcome(); {
			case outcome == Failed && !slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Outcome == Failed && c.Code != CodeRevokedBefore }):
				note(credential.OtherSignatureRevoked, "signature "+quote(s.ID))
			case outcome == Failed:
				note(credential.OtherSignatureBad, "signature "+quote(s.ID))
			case outcome == Unknown && i < x.issuer && whole && s.appendedTo():
				// The document was extended, and the issuer signed the result.
			case outcome == Unknown:
				note(credential.OtherSignatureOpen, "signature "+quote(s.ID))
			}
			continue
		}
		if s.SigningTime == 0 {
			note(credential.ContentUndecided, "no signing time")
		}
		if s.SigningTime > t.Now+t.Skew {
			note(credential.ContentUndecided, "the signing time is in the future")
		}
		if r.Metadata != nil && !slices.Contains(s.Covered, r.Metadata.File) {
			note(credential.ContentNotCovered, "the metadata")
		}
		if s.Has(CodeAlgorithm) {
			// The signature verifies as SM2-with-SM3 but declares a different algorithm.
			note(credential.ContentUndecided, "the signature or its seal names another algorithm")
		}
		for _, c := range s.Checks {
			if code := sealCode(c); code != "" && !slices.Contains(checkedByVerdict, c.Step) {
				note(code, c.Detail)
			}
		}
	}
	return found
}

// CacheSharedParts implements credential.Sealed. It offers the cache the files that the issuer signed, the seal and both certificates.
func (x *sealed) CacheSharedParts() {
	j := x.p.contents.signatures[x.issuer]
	for i := range x.p.entries {
		if e := &x.p.entries[i]; e.hashed && (j.xml.references.covered[e.path] || e.path == j.sealFile) {
			sharedCache.observe(e, x.holder)
		}
	}
	sharedCache.observeCertificate(j.value.signer, x.holder)
	sharedCache.observeCertificate(j.value.maker, x.holder)
}

// sealCode maps a check of the issuer's signature to a finding for the verdict, or to "" if there is nothing to report.
func sealCode(c Check) credential.SealCode {
	maker := c.Step == StepSealMaker || c.Step == StepSealSigner || c.Step == StepSealTime
	switch {
	case c.Code == CodeStamped:
		return credential.TimeStamped
	case c.Code == CodeStampNotCounted:
		return credential.TimeStampIgnored
	case c.Code == CodeStampInvalid:
		return credential.TimeStampInvalid
	case c.Code == CodeSealExpiredSince:
		return credential.SealEndedLater
	case c.Outcome == Passed:
		return ""
	case c.Outcome == Unknown && maker:
		return credential.SealUndecided
	case c.Code == CodeAppended:
		return credential.ContentAppended
	case c.Code == CodePartiallyCovered:
		return credential.ContentNotCovered
	case c.Outcome == Unknown && c.Step == StepBase:
		return credential.OtherSignatureOpen
	case c.Outcome == Unknown:
		return credential.ContentUndecided
	case c.Step == StepSealMaker && c.Code == CodeRevokedBefore:
		return credential.SealMakerRevoked
	case c.Step == StepSealMaker:
		return credential.SealInvalid
	case c.Step == StepSealTime:
		return credential.SealNotInForce
	case c.Step == StepSealSigner:
		return credential.SealOfOthers
	case c.Step == StepSealFile:
		return credential.SealFileDiffers
	case c.Step == StepBase:
		return credential.OtherSignatureBad
	}
	return credential.ContentAltered
}

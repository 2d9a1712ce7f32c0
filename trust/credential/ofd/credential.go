package ofd

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/eseal"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// Format is what an anchor's formats[] names.
const Format = "OFD"

// Read reads an OFD file as a credential. The issuer's signature is the first with a seal that covers the metadata, else
// the first with a certificate; or a later one of the same signer that covers everything, where that one does not. What the credential says of itself is its metadata; the time of issue is the signing
// time as the signer states it; a time stamp is judged with the verdict. It has no status handle: its status is looked up by its identifier, where it has one.
//
// All that is done with the file, CheckSeals too, draws from b. The error is b's, credential.ErrUnsigned or a trust.Refusal: no OFD, no signature with a certificate, or metadata that contradicts itself in what a
// decision rests on.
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
		return nil, malformed("no signature of the file can be read with a certificate of its signer")
	}
	s := &r.signatures[chosen].Signature
	keyID := s.Signer.KeyID()
	c := &credential.Credential{
		Format: Format, Algorithm: string(certs.SM2), Chain: [][]byte{s.Signer.Raw}, Signer: s.Signer, KID: keyID[:], KIDRule: credential.KIDKey,
		Message: s.Message, Signature: s.Value, Issued: s.SigningTime, Digest: r.digest(p),
		Sealed: &sealed{p, chosen, s.sealed, r.metadata.holder()},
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
	if statuslog.CheckIdentifier(m.Identifier) == nil {
		c.Identifier = m.Identifier
	}
	for _, item := range m.Items {
		c.Face = append(c.Face, credential.Claim(item))
	}
	return c, nil
}

// issuer returns the place of the signature that the issuer is looked for by, −1 where there is none: the first with a seal that
// covers the metadata, else the first that has a signer. Where that one leaves something out which a later one of the same signer
// covers, with all else that is shown, the later one is taken: everything then rests on a signature that is judged in every step.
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

// signedAgain reports whether the signature at a place covers everything, and one before it does not.
func (r *contents) signedAgain(p *Package, place int) bool {
	return r.coversAll(p, r.signatures[place]) && slices.ContainsFunc(r.signatures[:place], func(s *verification) bool { return !r.coversAll(p, s) })
}

// coversAll reports whether the references of a signature match the metadata and all that is shown, and whether all that it references
// is there unchanged.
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

// sealed is the credential.Sealed of a package.
type sealed struct {
	p      *Package
	issuer int // the place of the signature that steps 2 to 4 of a verdict judge
	value  *eseal.Signature
	holder string // says whose document it is
}

func trustOf(t credential.SealTrust) Trust {
	return Trust{
		Now: t.Now, Skew: t.Skew, Issuers: t.Issuers, Makers: t.Makers, Intermediates: t.Intermediates, TimeStampers: t.TimeStampers,
		MaySign: t.MaySign, MayMake: t.MayMake, Checks: t.Checks,
		Status: func(c *certs.Certificate) (Revocation, error) {
			since, err := t.Revoked(c)
			return Revocation{Since: since}, err
		},
	}
}

// Stamped implements credential.Sealed.
func (x *sealed) Stamped(by func() credential.SealTrust) trust.Time {
	if x.value == nil || x.value.TimeStamp == nil {
		return 0
	}
	t := trustOf(by())
	t.budget = x.p.budget
	at, _, _ := t.stamp(x.value)
	return at
}

// judgedElsewhere are the steps of the issuer's signature that every verdict takes.
var checkedByVerdict = []Step{StepSignature, StepSigner, StepTime, StepRevocation}

// CheckSeals implements credential.Sealed.
func (x *sealed) CheckSeals(t credential.SealTrust) (found []credential.SealFinding) {
	by := trustOf(t)
	by.proved = x.issuer + 1
	r, err := x.p.Verify(by)
	if errors.Is(err, budget.ErrSpent) {
		return []credential.SealFinding{{Code: credential.ContentUndecided, Detail: err.Error()}}
	}
	if err != nil { // it was readable before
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
			case outcome == Failed:
				note(credential.OtherSignatureBad, "signature "+quote(s.ID))
			case outcome == Unknown && i < x.issuer && whole && s.appendedTo():
				// Its document was added to, and the issuer has signed all of that.
			case outcome == Unknown:
				note(credential.OtherSignatureOpen, "signature "+quote(s.ID))
			}
			continue
		}
		if s.SigningTime == 0 {
			note(credential.ContentUndecided, "no signing time")
		}
		if s.SigningTime > t.Now+t.Skew {
			note(credential.ContentUndecided, "the signing time lies in the future")
		}
		if r.Metadata != nil && !slices.Contains(s.Covered, r.Metadata.File) {
			note(credential.ContentNotCovered, "the metadata")
		}
		if s.Has(CodeAlgorithm) {
			// It verifies as SM2 with SM3, and says of itself that it is something else.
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

// Remember implements credential.Sealed: what the issuer signed, the seal, and the certificates of both are learnt as the holder's.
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

// sealCode returns what a check of the issuer's signature means for a verdict, "" where it says nothing.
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

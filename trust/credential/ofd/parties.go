package ofd

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Parties implements credential.Sealed.
func (x *sealed) Parties(known []*certs.Certificate) (parties []credential.Party, intact bool) {
	r, err := x.p.Verify(Trust{Now: endOfTime})
	if err != nil {
		return nil, false
	}
	own := x.p.contents.signatures[x.issuer]
	if !r.Signatures[x.issuer].verifies() || r.Metadata != nil && !slices.Contains(r.Signatures[x.issuer].Covered, r.Metadata.File) {
		return nil, false
	}
	for i, j := range x.p.contents.signatures {
		if !r.Signatures[i].verifies() {
			continue
		}
		add := func(part credential.Part, c *certs.Certificate) {
			made := part == credential.MadeSeal
			parties = append(parties, credential.Party{Part: part, Certificate: c, Covered: made && j == own, Late: made && j.Seal.Created > c.NotAfter})
		}
		if j.Signer.Digest() != own.Signer.Digest() {
			add(credential.SignedToo, j.Signer)
		}
		if j.Seal != nil {
			add(credential.MadeSeal, j.value.maker.Certificate)
		}
		if c := x.stamper(j.sealed, known); c != nil {
			add(credential.StampedTime, c)
		}
	}
	return parties, true
}

// endOfTime is after every signing time: 9999-12-31.
const endOfTime = 253402214400

// verifies reports whether the signature and its seal verify under the certificates that they carry, and no covered file was altered.
func (s *Signature) verifies() bool {
	if outcome, checked := s.Step(StepSignature); !checked || outcome != Passed {
		return false
	}
	return !slices.ContainsFunc(s.Checks, func(c Check) bool {
		switch c.Step {
		case StepContent, StepReferences:
			return c.Outcome != Passed && c.Code != CodeAppended
		case StepSealMaker:
			return c.Code == CodeCertificate || c.Code == CodeMakerInvalid || c.Code == CodeAlgorithm
		case StepSealSigner, StepSealFile:
			return c.Outcome == Failed
		}
		return false
	})
}

// stamper returns the certificate under which the time stamp on s verifies, or nil. It is the stamp's own or one of known.
func (x *sealed) stamper(s *eseal.Signature, known []*certs.Certificate) *certs.Certificate {
	if s == nil || s.TimeStamp == nil || x.p.budget.Verify(len(s.TimeStamp)) != nil {
		return nil
	}
	stamp, err := eseal.ParseTimeStamp(s.TimeStamp)
	if err != nil || !stamp.Covers(s.Value()) {
		return nil
	}
	candidates := slices.Concat(known, stamp.Certificates())
	if i := slices.IndexFunc(candidates, stamp.IsSigner); i >= 0 && stamp.Verify(candidates[i]) == nil {
		return candidates[i]
	}
	return nil
}

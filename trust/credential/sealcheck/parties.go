package sealcheck

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Untrusted returns the input under which Verify consults no list and no clock. Its date,
// 9999-12-31, is after every signing time.
func Untrusted() Trust { return Trust{Now: 253402214400, RSA: true} }

// Parties implements credential.Sealed.Parties. all are the results of Verify under Untrusted, and
// issuer is an index into them.
func Parties(all []*Signature, issuer int, known []*certs.Certificate) (parties []credential.Party, intact bool) {
	own := all[issuer]
	if !own.Verifies() {
		return nil, false
	}

	for _, s := range all {
		if !s.Verifies() {
			continue
		}

		add := func(part credential.Role, c *certs.Certificate) {
			made := part == credential.RoleSealMaker
			parties = append(parties, credential.Party{
				Role:            part,
				Certificate:     c,
				IsCovered:       made && s == own,
				MadeAfterExpiry: made && s.Seal.CreatedAt > c.NotAfter,
			})
		}

		if s.Signer.Digest() != own.Signer.Digest() {
			add(credential.RoleCosigner, s.Signer)
		}

		if s.Seal != nil {
			add(credential.RoleSealMaker, s.Parsed.Maker.Certificate)
		}

		if c := s.stamper(known); c != nil {
			add(credential.RoleTimestamper, c)
		}
	}

	return parties, true
}

// Verifies reports whether the signature and its seal verify under the certificates that they
// carry, and no covered file was altered.
func (s *Signature) Verifies() bool {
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

// stamper returns the certificate under which the time stamp on s verifies, or nil. It is the
// stamp's own or one of known.
func (s *Signature) stamper(known []*certs.Certificate) *certs.Certificate {
	token, over := s.Parsed.TimestampToken()
	if token == nil || s.Parsed.budget.ChargeSignature(len(token)) != nil {
		return nil
	}

	stamp, err := eseal.ParseTimestamp(token)
	if err != nil || !stamp.Covers(over) {
		return nil
	}

	candidates := slices.Concat(known, stamp.Certificates())
	if i := slices.IndexFunc(candidates, stamp.IsSigner); i >= 0 && stamp.Verify(candidates[i]) == nil {
		return candidates[i]
	}

	return nil
}

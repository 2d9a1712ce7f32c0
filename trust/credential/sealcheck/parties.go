package sealcheck

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// EmptyTrustOptions returns options with which Verify consults neither a trust list nor a clock.
// Their date, 9999-12-31, is after every signing time.
func EmptyTrustOptions() TrustOptions {
	return TrustOptions{Now: 253402214400, AllowRSA: true, SignatureCache: &sealsWithoutTrust}
}

// sealsWithoutTrust serves EmptyTrustOptions. The files of an archive share a few seals.
var sealsWithoutTrust certs.SignatureCache

// Parties implements credential.SealedDocument.Parties. signatures are the results of Verify with
// EmptyTrustOptions, and issuerIndex is the index of the issuer's signature.
func Parties(
	signatures []*Signature,
	issuerIndex int,
	knownCerts []*certs.Certificate,
) (parties []credential.Party, intact bool) {
	issuerSig := signatures[issuerIndex]
	if !issuerSig.IsIntact() {
		return nil, false
	}

	for _, sig := range signatures {
		if !sig.IsIntact() {
			continue
		}

		addParty := func(role credential.Role, cert *certs.Certificate) {
			isMaker := role == credential.RoleSealMaker
			parties = append(parties, credential.Party{
				Role:                role,
				Certificate:         cert,
				IsCovered:           isMaker && sig == issuerSig,
				MadeSealAfterExpiry: isMaker && sig.Seal.CreatedAt > cert.NotAfter,
			})
		}

		if sig.Signer.Digest() != issuerSig.Signer.Digest() {
			addParty(credential.RoleCosigner, sig.Signer)
		}

		if sig.Seal != nil {
			addParty(credential.RoleSealMaker, sig.ParsedValue.Maker.Certificate)
		}

		if c := sig.timestamperCertificate(knownCerts); c != nil {
			addParty(credential.RoleTimestamper, c)
		}
	}

	return parties, true
}

// IsIntact reports whether the signature and its seal verify under the certificates that they
// carry, and no covered file was altered.
func (s *Signature) IsIntact() bool {
	if outcome, checked := s.StepOutcome(StepSignature); !checked || outcome != Passed {
		return false
	}

	return !slices.ContainsFunc(s.Checks, func(c Check) bool {
		switch c.Step {
		case StepContent, StepReferences:
			return c.Outcome != Passed && c.Code != CodeAppendedAfterSigning
		case StepSealMaker:
			return c.Code == CodeCertificateMalformed || c.Code == CodeMakerSignatureInvalid ||
				c.Code == CodeAlgorithmUnsupported
		case StepSealSigner, StepSealFile:
			return c.Outcome == Failed
		}

		return false
	})
}

// timestamperCertificate returns the certificate under which the timestamp on s verifies, or nil.
// The certificate is either embedded in the timestamp or one of knownCerts.
func (s *Signature) timestamperCertificate(knownCerts []*certs.Certificate) *certs.Certificate {
	token, stampedData := s.ParsedValue.TimestampToken()
	if token == nil || s.ParsedValue.budget.ChargeSignature(len(token)) != nil {
		return nil
	}

	stamp, err := eseal.ParseTimestamp(token)
	if err != nil || !stamp.Covers(stampedData) {
		return nil
	}

	candidates := slices.Concat(knownCerts, stamp.Certificates())
	if i := slices.IndexFunc(candidates, stamp.IsSigner); i >= 0 && stamp.Verify(candidates[i]) == nil {
		return candidates[i]
	}

	return nil
}

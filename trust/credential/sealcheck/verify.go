package sealcheck

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// Verify returns a copy of s with the parts of steps b to f that depend on trust. If valueVerified
// is set, the caller has verified the signature value and performs steps c and d itself. The
// findings mean nothing if the budget is exhausted afterwards. Verify is safe for concurrent use.
func (s *Signature) Verify(opts TrustOptions, valueVerified bool) *Signature {
	result := *s

	// Clip the slices, so that appending copies them.
	result.Checks = slices.Clip(s.Checks)
	result.Defects = slices.Clip(s.Defects)
	if s.ParsedValue != nil && s.ParsedValue.budget.Err() == nil {
		opts.budget = s.ParsedValue.budget
		result.verify(&opts, valueVerified)
	}

	return &result
}

func (s *Signature) verify(opts *TrustOptions, valueVerified bool) {
	s.checkTimestamp(opts)
	if s.Signer == nil {
		s.findSigner(opts)
	}

	switch {
	case valueVerified && !s.hasUnacceptedAlgorithm():
		s.RecordPass(StepSignature)
	case s.Signer != nil:
		if opts.budget.ChargeSignature(len(s.Message)) != nil {
			return
		}

		s.checkValueAndSigner(opts)
	}

	if s.Seal != nil {
		s.checkSeal(opts)
	}
}

// checkValueAndSigner performs steps b to d. Nothing is held against a signer whose algorithm is
// not accepted.
func (s *Signature) checkValueAndSigner(opts *TrustOptions) {
	switch err := s.signedData.Verify(s.Signer); {
	case err == eseal.ErrSignature:
		s.Record(StepSignature, Failed, CodeSignatureInvalid, err.Error())
	case err != nil || !opts.acceptsKeyAlgorithm(s.Signer):
		s.Record(StepSignature, Unknown, CodeAlgorithmUnsupported, eseal.ErrAlgorithm.Error())
		return
	default:
		s.RecordPass(StepSignature)
	}

	opts.checkSigner(s)
}

// findSigner searches opts.CandidateSigners for the signer of a signature without an embedded
// certificate.
func (s *Signature) findSigner(opts *TrustOptions) {
	if s.ParsedValue.signerCertErr != nil {
		s.Record(StepSigner, Failed, CodeCertificateMalformed, "the signer's certificate cannot be read")
		return
	}

	for i, candidate := range opts.CandidateSigners {
		if i == maxCandidateSigners {
			break
		}

		if s.ParsedValue.Message != nil && !s.ParsedValue.Message.IsSigner(candidate) {
			continue
		}

		if opts.budget.ChargeSignature(len(s.Message)) != nil {
			return
		}

		if s.signedData.Verify(candidate) == nil {
			s.setSigner(newCertificate(candidate))
			return
		}
	}

	s.Record(StepSigner, Unknown, CodeSignerUnknown,
		"the signature has no certificate, and none of the provided certificates matches")
}

// checkSeal performs step f of GM/T 0031-2014, 6.2.3, and step c of 6.2.2.
func (s *Signature) checkSeal(opts *TrustOptions) {
	maker := s.ParsedValue.Maker
	if opts.budget.ChargeSignature(2*len(s.Seal.Raw)) != nil { // hashed for the cache key and again for the signature
		return
	}

	if maker == nil {
		s.Record(StepSealMaker, Failed, CodeCertificateMalformed, "the certificate of the seal's maker cannot be read")
	} else {
		var err error
		opts.SignatureCache.VerifySeal(sha256.Sum256(s.Seal.Raw), maker.Certificate, func() bool {
			err = s.Seal.VerifyMaker(maker.Certificate)
			return err == nil
		})

		switch err {
		case nil:
			s.RecordPass(StepSealMaker)
		case eseal.ErrAlgorithm:
			s.Record(StepSealMaker, Unknown, CodeAlgorithmUnsupported, err.Error())
		default:
			s.Record(StepSealMaker, Failed, CodeMakerSignatureInvalid, "the seal's own signature does not verify")
		}

		opts.checkKey(s, StepSealMaker, credential.KeyUse{
			Role:        credential.RoleSealMaker,
			Certificate: maker.Certificate,
			UsedAt:      s.Seal.CreatedAt,
		})
	}

	switch signedAt := s.SigningTime; {
	case signedAt == 0:
		s.Record(StepSealTime, Unknown, CodeTimeAbsent, "neither the signature nor the document states a time")
	case signedAt < s.Seal.NotBefore || signedAt > s.Seal.NotAfter:
		outcome := Failed
		code := CodeSealNotInForce
		if credential.WithinTimeZoneSkew(signedAt, s.Seal.NotBefore, s.Seal.NotAfter) {
			outcome = Unknown
			code = CodeTimeZoneUnclear
		}

		s.Record(
			StepSealTime,
			outcome,
			code,
			fmt.Sprintf("the seal is valid from %s to %s, but was used at %s",
				s.Seal.NotBefore, s.Seal.NotAfter, signedAt),
		)
	case opts.Now > s.Seal.NotAfter:
		s.Record(
			StepSealTime,
			Passed,
			CodeSealExpiredSince,
			fmt.Sprintf("the seal expired at %s, after it was used at %s", s.Seal.NotAfter, signedAt),
		)
	default:
		s.RecordPass(StepSealTime)
	}

	switch allowed, listReadable := s.Seal.AllowsSigner(s.ParsedValue.SealSignature.Signer); {
	case allowed:
		s.RecordPass(StepSealSigner)
	case !listReadable:
		s.Record(StepSealSigner, Unknown, CodeSignerListUnreadable,
			"the seal lists its signers by digests other than SM3")
	default:
		s.Record(StepSealSigner, Failed, CodeSignerNotListed, "the seal does not list the signer's certificate")
	}
}

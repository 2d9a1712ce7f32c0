package sealcheck

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// Verify returns a copy of s with the parts of steps b to f that depend on trust. If proved is set,
// the caller has verified the signature value and performs steps c and d itself. The findings mean
// nothing if the budget is exhausted afterwards. Verify is safe for concurrent use.
func (s *Signature) Verify(t Trust, proved bool) *Signature {
	own := *s

	// so that appending copies them
	own.Checks = slices.Clip(s.Checks)
	own.Defects = slices.Clip(s.Defects)
	if s.Parsed != nil && s.Parsed.budget.Err() == nil {
		t.budget = s.Parsed.budget
		own.verify(&t, proved)
	}

	return &own
}

func (s *Signature) verify(t *Trust, proved bool) {
	s.checkStamp(t)
	if s.Signer == nil {
		s.findSigner(t)
	}

	switch {
	case proved:
		s.Pass(StepSignature)
	case s.Signer != nil:
		if t.budget.ChargeSignature(len(s.Message)) != nil {
			return
		}

		s.checkValue(t)
	}

	if s.Seal != nil {
		s.checkSeal(t)
	}
}

// checkValue performs steps b to d. Nothing is held against a signer whose algorithm is not accepted.
func (s *Signature) checkValue(t *Trust) {
	switch err := s.signed.Verify(s.Signer); {
	case err == eseal.ErrSignature:
		s.Record(StepSignature, Failed, CodeSignatureInvalid, err.Error())
	case err != nil || !t.accepts(s.Signer):
		s.Record(StepSignature, Unknown, CodeAlgorithm, eseal.ErrAlgorithm.Error())
		return
	default:
		s.Pass(StepSignature)
	}

	t.checkSigner(s)
}

// findSigner searches t.Signers for the signer of a signature without an embedded certificate.
func (s *Signature) findSigner(t *Trust) {
	if s.Parsed.unreadable != nil {
		s.Record(StepSigner, Failed, CodeCertificate, "the signer's certificate cannot be read")
		return
	}

	for i, c := range t.Signers {
		if i == maxSigners {
			break
		}

		if s.Parsed.Message != nil && !s.Parsed.Message.IsSigner(c) {
			continue
		}

		if t.budget.ChargeSignature(len(s.Message)) != nil {
			return
		}

		if s.signed.Verify(c) == nil {
			s.setSigner(newCertificate(c))
			return
		}
	}

	s.Record(
		StepSigner,
		Unknown,
		CodeSignerUnknown,
		"the signature has no certificate, and no given certificate matches",
	)
}

// checkSeal performs step f and 6.2.2 c.
func (s *Signature) checkSeal(t *Trust) {
	maker := s.Parsed.Maker
	if t.budget.ChargeSignature(2*len(s.Seal.Raw)) != nil { // hashed for the cache key and again for the signature
		return
	}

	if maker == nil {
		s.Record(StepSealMaker, Failed, CodeCertificate, "the certificate of the seal's maker cannot be read")
	} else {
		var err error
		t.Checks.Seal(sha256.Sum256(s.Seal.Raw), maker.Certificate, func() bool {
			err = s.Seal.VerifyMaker(maker.Certificate)
			return err == nil
		})

		switch err {
		case nil:
			s.Pass(StepSealMaker)
		case eseal.ErrAlgorithm:
			s.Record(StepSealMaker, Unknown, CodeAlgorithm, err.Error())
		default:
			s.Record(StepSealMaker, Failed, CodeMakerInvalid, "the seal's own signature does not verify")
		}

		t.checkKey(s, StepSealMaker, credential.KeyUse{
			Role:        credential.RoleSealMaker,
			Certificate: maker.Certificate,
			UsedAt:      s.Seal.CreatedAt,
		})
	}

	switch at := s.SigningTime; {
	case at == 0:
		s.Record(StepSealTime, Unknown, CodeTimeAbsent, "neither the signature nor the document states a time")
	case at < s.Seal.NotBefore || at > s.Seal.NotAfter:
		outcome := Failed
		code := CodeSealNotInForce
		if credential.WithinTimeZoneSkew(at, s.Seal.NotBefore, s.Seal.NotAfter) {
			outcome = Unknown
			code = CodeZoneUnclear
		}

		s.Record(
			StepSealTime,
			outcome,
			code,
			fmt.Sprintf("the seal is valid from %s to %s, signed %s", s.Seal.NotBefore, s.Seal.NotAfter, at),
		)
	case t.Now > s.Seal.NotAfter:
		s.Record(
			StepSealTime,
			Passed,
			CodeSealExpiredSince,
			fmt.Sprintf("the seal expired %s, signed %s", s.Seal.NotAfter, at),
		)
	default:
		s.Pass(StepSealTime)
	}

	switch allowed, known := s.Seal.AllowsSigner(s.Parsed.SealSignature.Signer); {
	case allowed:
		s.Pass(StepSealSigner)
	case !known:
		s.Record(
			StepSealSigner,
			Unknown,
			CodeSignerListUnreadable,
			"the seal lists its signers by digests other than SM3",
		)
	default:
		s.Record(StepSealSigner, Failed, CodeSignerNotListed, "the seal does not list the signer's certificate")
	}
}

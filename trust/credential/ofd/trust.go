package ofd

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential/ofd/eseal"
)

// Trust is what a verification rests on. Nothing that a package brings is believed without it.
type Trust struct {
	Now  trust.Time
	Skew trust.Time // seconds that a signing time may lie ahead of Now

	// Issuers are the CAs whose certificates may sign documents, or single signers' certificates that are pinned; Makers
	// the same for those who make seals. Intermediates may stand between, and are not trusted for themselves.
	Issuers, Makers, Intermediates []*certs.Certificate

	// Signers are tried where a signature brings no certificate. At most 128 are.
	Signers []*certs.Certificate

	// TimeStampers returns the certificates of the time-stamping authorities that are trusted to have stamped at a
	// moment: granted and in force then, and not revoked since. Nil: none are.
	TimeStampers func(at trust.Time) []*certs.Certificate

	// Status says whether a certificate was revoked. Nil, or an error: not known.
	Status func(*certs.Certificate) (Revocation, error)

	// MaySign and MayMake say of a certificate that chains to one of Issuers or Makers whether it is among those whose
	// signatures and seals count. Nil: all are.
	MaySign, MayMake func(*certs.Certificate) bool

	// Checks remembers signatures of certificates and seals that held. Nil: all are verified.
	Checks *certs.SignatureCache

	budget *budget.Budget // the package's
	proved int            // the place, from 1, of the signature that is known to verify under its signer's key; 0: none
}

// A Revocation is what is known of a certificate's revocation.
type Revocation struct {
	Since       trust.Time // the earlier of revocation and invalidity date; 0: not revoked
	Compromised bool       // the key was lost, so that signing times written with it prove nothing
}

const maxSigners = 128

// judgeSigner is c and d of the flow, for the signer's certificate: chain, key usage, validity and revocation against the
// signing time.
func (t *Trust) checkSigner(s *Signature) {
	path := t.checkPath(s, StepSigner, s.Signer, s.SigningTime, t.Issuers, t.MaySign)
	if s.SigningTime == 0 {
		s.record(StepTime, Unknown, CodeTimeAbsent, "neither the signature nor its XML states a time")
		return
	}
	if s.SigningTime > t.Now+t.Skew {
		s.record(StepTime, Failed, CodeTimeFuture, fmt.Sprintf("signed %s, now %s", s.SigningTime, t.Now))
	}
	if path == nil {
		path = []*certs.Certificate{s.Signer}
	}
	t.checkValidity(s, StepTime, path, s.SigningTime)
	t.checkRevocation(s, StepRevocation, path, s.SigningTime)
}

// judgeMaker is f of the flow, for the certificate of the seal's maker, at the time when the seal was made. Seals that are dated some
// days before that certificate begins are in use: their date is that of an order or of an earlier certificate. Such a seal counts as made
// when the certificate began, if that was before the document was signed.
func (t *Trust) checkMaker(s *Signature, maker *certs.Certificate) {
	at := s.Seal.Created
	if datedBefore(s.Seal, maker) && maker.NotBefore <= s.SigningTime {
		at = maker.NotBefore
	}
	path := t.checkPath(s, StepSealMaker, maker, at, t.Makers, t.MayMake)
	if path == nil {
		path = []*certs.Certificate{maker}
	}
	t.checkValidity(s, StepSealMaker, path, at)
	t.checkRevocation(s, StepSealMaker, path, at)
}

// datedBefore reports whether a seal is dated before its maker's certificate begins.
func datedBefore(seal *eseal.Seal, maker *certs.Certificate) bool {
	return seal.Created < maker.NotBefore
}

// judgePath returns the chain to what is trusted, or nil where there is none: one that was in force at that moment, else any.
func (t *Trust) checkPath(s *Signature, step Step, c *certs.Certificate, at trust.Time, anchors []*certs.Certificate, may func(*certs.Certificate) bool) []*certs.Certificate {
	if err := c.CanSign(certs.SignDocuments); err != nil {
		s.record(step, Failed, CodeMayNotSign, err.Error())
	}
	if len(anchors) == 0 {
		s.record(step, Unknown, CodeNoAnchors, "no certificate is given to chain to")
		return nil
	}
	pool := t.Checks.Pool(anchors, t.Intermediates)
	path, err := pool.Path(c, certs.PathOptions{At: at, Use: certs.SignDocuments}, t.budget)
	if errors.Is(err, certs.ErrNoPath) {
		path, err = pool.Path(c, certs.PathOptions{}, t.budget)
	}
	switch {
	case errors.Is(err, budget.ErrSpent):
		s.record(step, Unknown, CodeNotAnchored, err.Error())
		return nil
	case err != nil:
		s.record(step, Failed, CodeNotAnchored, err.Error())
		return nil
	case may != nil && !may(c):
		s.record(step, Failed, CodeNotListed, "no listed authority speaks for the certificate's subject")
		return path
	}
	s.pass(step)
	return path
}

func (t *Trust) checkValidity(s *Signature, step Step, path []*certs.Certificate, at trust.Time) {
	if bad, ok := certs.AllInForce(path, at); !ok {
		s.record(step, Failed, CodeNotInForce, fmt.Sprintf("a certificate of the chain runs from %s to %s, asked about %s", bad.NotBefore, bad.NotAfter, at))
		return
	}
	if bad, ok := certs.AllInForce(path, t.Now); !ok {
		s.record(step, Passed, CodeCertificateEnded, fmt.Sprintf("a certificate of the chain ended %s, after %s", bad.NotAfter, at))
		return
	}
	s.pass(step)
}

// judgeRevocation is d (3) and (4): revoked before the moment fails, after it does not. The moment is the signer's own word,
// so after the loss of a key it needs a witness.
func (t *Trust) checkRevocation(s *Signature, step Step, path []*certs.Certificate, at trust.Time) {
	if t.Status == nil {
		s.record(step, Unknown, CodeRevocationUnknown, "no status of certificates is given")
		return
	}
	for i, c := range path {
		if i > 0 && i == len(path)-1 {
			break // what is trusted is the caller's own choice
		}
		r, err := t.Status(c)
		switch {
		case err != nil:
			s.record(step, Unknown, CodeRevocationUnknown, err.Error())
		case r.Since == 0:
		case r.Since <= at:
			s.record(step, Failed, CodeRevokedBefore, fmt.Sprintf("since %s, asked about %s", r.Since, at))
		case r.Compromised && (s.Stamped == 0 || s.Stamped >= r.Since):
			s.record(step, Unknown, CodeCompromisedUnproven, fmt.Sprintf("since %s, signed %s by the signer's own word", r.Since, at))
		case s.Stamped != 0 && s.Stamped < r.Since:
			s.record(step, Passed, CodeRevokedAfter, fmt.Sprintf("since %s, stamped %s", r.Since, s.Stamped))
		default:
			s.record(step, Passed, CodeRevokedAfter, fmt.Sprintf("since %s, signed %s by the signer's own word", r.Since, at))
		}
	}
	if _, checked := s.Step(step); !checked {
		s.pass(step)
	}
}

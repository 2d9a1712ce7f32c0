package sealcheck

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Trust is the trusted input of a verification. Everything in the document is untrusted.
type Trust struct {
	Now  trust.Time
	Skew trust.Time // how many seconds a signing time may be ahead of Now

	// Issuers are the anchors for document signers, either CAs or the signers' own certificates. Makers are the anchors for seal makers.
	Issuers, Makers credential.SealAnchors

	// Signers are candidates for signatures without an embedded certificate. Only the first 128 are tried.
	Signers []*certs.Certificate

	// TimeStamper returns a time-stamping authority that satisfies named, was granted and in force at that time, and was never revoked.
	// If it is nil, no time stamp is trusted.
	TimeStamper func(at trust.Time, named func(*certs.Certificate) bool) *certs.Certificate

	// Status returns a certificate's revocation status. The status is unknown if Status is nil or fails.
	Status func(*certs.Certificate) (Revocation, error)

	// MaySign and MayMake report whether a certificate that chains to Issuers or Makers is authorized. A nil function authorizes all.
	MaySign, MayMake func(*certs.Certificate) bool

	RSA bool // signers and time-stamping authorities may use certs.RS256

	// Checks optionally caches valid signatures on certificates and seals.
	Checks *certs.SignatureCache

	budget *budget.Budget // the document's
}

// accepts reports whether signatures under the key of c may count.
func (t *Trust) accepts(c *certs.Certificate) bool { return t.RSA || c.Can(certs.SM2) }

// A Revocation is a certificate's revocation status.
type Revocation struct {
	Since       trust.Time // the earlier of revocation and invalidity date; 0: not revoked
	Compromised bool       // the key was compromised, so signing times claimed with it are unreliable
}

const maxSigners = 128

// checkSigner performs steps c and d. It checks the signer's chain, key usage, validity and revocation at the signing time.
func (t *Trust) checkSigner(s *Signature) {
	path := t.checkPath(s, StepSigner, s.Signer, s.SigningTime, t.Issuers, t.MaySign)
	if s.SigningTime == 0 {
		s.Record(StepTime, Unknown, CodeTimeAbsent, "neither the signature nor the document states a time")
		return
	}
	if s.SigningTime > t.Now+t.Skew {
		s.Record(StepTime, Failed, CodeTimeFuture, fmt.Sprintf("signed %s, now %s", s.SigningTime, t.Now))
	}
	if path == nil {
		path = []*certs.Certificate{s.Signer}
	}
	t.checkValidity(s, StepTime, path, s.SigningTime)
	t.checkRevocation(s, StepRevocation, path, s.SigningTime)
}

// checkMaker performs step f for the maker's certificate, at the seal's creation time. Some real seals predate that certificate by
// days, because they carry the date of an order or of an earlier certificate. For those it uses the certificate's start, provided that
// the document was not signed earlier.
func (t *Trust) checkMaker(s *Signature, maker *certs.Certificate) {
	at := s.Seal.Created
	if datedBefore(s.Seal, maker) && maker.NotBefore <= s.SigningTime {
		at = maker.NotBefore
	}
	if t.listsItself(maker) {
		t.checkListedMaker(s, maker, at)
		return
	}
	path := t.checkPath(s, StepSealMaker, maker, at, t.Makers, t.MayMake)
	if path == nil {
		path = []*certs.Certificate{maker}
	}
	t.checkValidity(s, StepSealMaker, path, at)
	t.checkRevocation(s, StepSealMaker, path, at)
}

// listsItself reports whether a maker's own certificate is among the anchors.
func (t *Trust) listsItself(maker *certs.Certificate) bool {
	makers, _ := t.Makers.For(maker)
	listed := slices.ContainsFunc(makers, func(c *certs.Certificate) bool { return c.Digest() == maker.Digest() })
	return listed && (t.MayMake == nil || t.MayMake(maker))
}

// checkListedMaker lets the list decide about a maker that it names. Real seal systems use certificates that have expired or are meant
// for something else. A maker states the date of its seal itself, so the expiry would stop no thief.
func (t *Trust) checkListedMaker(s *Signature, maker *certs.Certificate, at trust.Time) {
	path := []*certs.Certificate{maker}
	if err := maker.CanSignAsListed(); err != nil {
		s.Record(StepSealMaker, Failed, CodeMayNotSign, err.Error())
	} else if err := maker.CanSign(certs.SignDocuments); err != nil {
		s.Record(StepSealMaker, Passed, CodeMakerUnusual, err.Error())
	}
	if at > maker.NotAfter {
		s.Record(StepSealMaker, Passed, CodeMakerUnusual, fmt.Sprintf("the certificate expired %s, and the seal was made %s", maker.NotAfter, at))
	} else {
		t.checkValidity(s, StepSealMaker, path, at)
	}
	t.checkRevocation(s, StepSealMaker, path, at)
}

// datedBefore reports whether a seal is dated before its maker's certificate begins.
func datedBefore(seal *eseal.Seal, maker *certs.Certificate) bool {
	return seal.Created < maker.NotBefore
}

// checkPath returns a path from c to an anchor, or nil. It prefers a path that was in force at the given time.
func (t *Trust) checkPath(s *Signature, step Step, c *certs.Certificate, at trust.Time, among credential.SealAnchors, may func(*certs.Certificate) bool) []*certs.Certificate {
	if err := c.CanSign(certs.SignDocuments); err != nil {
		s.Record(step, Failed, CodeMayNotSign, err.Error())
	}
	anchors, given := among.For(c)
	if !given {
		s.Record(step, Unknown, CodeNoAnchors, "no trust anchors are given")
		return nil
	}
	pool := t.Checks.Pool(anchors, nil)
	path, err := pool.Path(c, certs.PathOptions{At: at, Use: certs.SignDocuments}, t.budget)
	if errors.Is(err, certs.ErrNoPath) {
		path, err = pool.Path(c, certs.PathOptions{}, t.budget)
	}
	switch {
	case errors.Is(err, budget.ErrSpent):
		s.Record(step, Unknown, CodeNotAnchored, err.Error())
		return nil
	case err != nil:
		s.Record(step, Failed, CodeNotAnchored, err.Error())
		return nil
	case may != nil && !may(c):
		s.Record(step, Failed, CodeNotListed, "no listed authority covers the certificate's subject")
		return path
	}
	s.Pass(step)
	return path
}

func (t *Trust) checkValidity(s *Signature, step Step, path []*certs.Certificate, at trust.Time) {
	if bad, ok := certs.AllInForce(path, at); !ok {
		s.Record(step, Failed, CodeNotInForce, fmt.Sprintf("a certificate of the chain is valid from %s to %s, not at %s", bad.NotBefore, bad.NotAfter, at))
		return
	}
	if bad, ok := certs.AllInForce(path, t.Now); !ok {
		s.Record(step, Passed, CodeCertificateEnded, fmt.Sprintf("a certificate of the chain expired %s, after %s", bad.NotAfter, at))
		return
	}
	s.Pass(step)
}

// checkRevocation performs steps d (3) and (4). A revocation up to the given time fails, and a later one passes. After a key
// compromise, a time stamp must prove the signing time.
func (t *Trust) checkRevocation(s *Signature, step Step, path []*certs.Certificate, at trust.Time) {
	if t.Status == nil {
		s.Record(step, Unknown, CodeRevocationUnknown, "no certificate status is available")
		return
	}
	for i, c := range path {
		if i > 0 && i == len(path)-1 {
			break // the caller vouches for the anchor
		}
		r, err := t.Status(c)
		switch {
		case err != nil:
			s.Record(step, Unknown, CodeRevocationUnknown, err.Error())
		case r.Since == 0:
		case r.Since <= at:
			s.Record(step, Failed, CodeRevokedBefore, fmt.Sprintf("the certificate or a CA above it is revoked since %s, and was used at %s", r.Since, at))
		case r.Compromised && (s.Stamped == 0 || s.Stamped >= r.Since):
			s.Record(step, Unknown, CodeCompromisedUnproven, fmt.Sprintf("since %s, claimed signing time %s", r.Since, at))
		case s.Stamped != 0 && s.Stamped < r.Since:
			s.Record(step, Passed, CodeRevokedAfter, fmt.Sprintf("since %s, stamped %s", r.Since, s.Stamped))
		default:
			s.Record(step, Passed, CodeRevokedAfter, fmt.Sprintf("since %s, claimed signing time %s", r.Since, at))
		}
	}
	if _, checked := s.Step(step); !checked {
		s.Pass(step)
	}
}

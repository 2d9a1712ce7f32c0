package revocation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A Log is what a province's status log says, for one authority.
type Log interface {
	// Events returns the authority's events about a subject that count, in log order.
	Events(kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error)
	// Certificates calls f with each certificate that the authority has spoken about, and its events in log order, until f
	// returns an error. The entries are f's until it returns.
	Certificates(f func(s trust.Subject, entries []statuslog.Entry) error) error
}

// An Intake is a CRL that may be taken in.
type Intake struct {
	CRL *certs.CRL
	CA  *certs.Certificate // that signed it
	// Again: the log says that this very list was taken in before.
	Again bool

	tag string
	at  trust.Time // as of which the log is read: late enough for all that it may hold
}

// Check says whether crl may be taken in for an authority: a CA in the path of one of its anchors signed it, its times
// are good at now, and it does not go back behind what the authority has taken in of that CA. The refusals are
// UnknownAuthority, BadSignature, FromFuture, Expired, Rollback and Equivocation; another error is one of reading the log.
func Check(crl *certs.CRL, anchors []*list.Anchored, authority string, log Log, now trust.Time, skew time.Duration) (*Intake, error) {
	if limit := now.Add(skew); crl.ThisUpdate > limit {
		return nil, trust.Refuse(trust.FromFuture, "CRL: thisUpdate %s is later than %s, want at most %s ahead", crl.ThisUpdate, now, skew)
	}
	ca, err := signer(crl, anchors, authority)
	switch {
	case err != nil:
		return nil, err
	case crl.NextUpdate <= now:
		return nil, trust.Refuse(trust.Expired, "CRL: nextUpdate %s has passed; get the newest one from the CA", crl.NextUpdate)
	}
	if err := checkCAStatus(crl, ca, log, now.Add(skew)); err != nil {
		return nil, err
	}
	in := &Intake{CRL: crl, CA: ca, tag: tagOf(crl, ca), at: now.Add(skew)}
	taken, err := log.Events(statuslog.KindCRL, subjectOf(crl, ca))
	if err != nil {
		return nil, err
	}
	e := in.Event()
	for i := range slices.Backward(taken) { // the newest says best why not
		if err := statuslog.CheckCRLFollows(&taken[i].Event, &e); err != nil {
			return nil, err
		}
		in.Again = in.Again || taken[i].Reason == e.Reason
	}
	return in, nil
}

// checkStanding refuses a list whose signer's certificate had been ended when it was made, or was revoked at any time: who has a lost key writes
// the dates that he likes.
func checkCAStatus(crl *certs.CRL, ca *certs.Certificate, log Log, at trust.Time) error {
	entries, err := log.Events(statuslog.KindCertificate, statuslog.CertificateSubject(ca.Issuer(), ca.SerialDER))
	if err != nil {
		return err
	}
	if state := statuslog.Fold(entries, at); state.Status == statuslog.StatusRevoked || state.Status.Final() && state.Since <= crl.ThisUpdate {
		return trust.Refuse(trust.BadSignature, "CRL: the certificate of its CA is ended: %s since %s", state.Status, state.Since)
	}
	return nil
}

// signer finds the CA certificate that made crl among those in the paths of the authority's anchors, and the others that the same
// CAs have. It was in force when crl was made.
func signer(crl *certs.CRL, anchors []*list.Anchored, authority string) (*certs.Certificate, error) {
	known, why := false, error(nil)
	tried := map[trust.Digest]bool{}
	for _, a := range anchors {
		if a.Authority != authority {
			continue
		}
		for _, above := range a.Path {
			if tried[above.Digest()] || above.Subject() != crl.Issuer() {
				continue
			}
			for _, ca := range a.Renewals(above) {
				if tried[ca.Digest()] {
					continue
				}
				tried[ca.Digest()] = true
				err := crl.CheckSignatureFrom(ca)
				if err == nil && ca.InForce(crl.ThisUpdate) {
					return ca, nil
				}
				if err == nil {
					err = fmt.Errorf("%w when it was made, at %s: %s to %s", certs.ErrNotInForce, crl.ThisUpdate, ca.NotBefore, ca.NotAfter)
				}
				// Of several certificates of one name the last word is that of one that may sign CRLs.
				if known = true; why == nil || !errors.Is(why, certs.ErrNotInForce) && !errors.Is(err, certs.ErrNotCRLSigner) {
					why = err
				}
			}
		}
	}
	if known {
		return nil, trust.Refuse(trust.BadSignature, "CRL: under the certificate of its CA: %v", why)
	}
	return nil, trust.Refuse(trust.UnknownAuthority, "CRL: its issuer is no CA in the path of an anchor of authority %.40q", authority)
}

// Event returns the event that says that the CRL was taken in.
func (in *Intake) Event() statuslog.Event {
	crl := in.CRL
	return statuslog.Event{
		Kind: statuslog.KindCRL, Subject: subjectOf(crl, in.CA), Status: statuslog.StatusValid,
		Effective: crl.ThisUpdate, Expires: crl.NextUpdate, SourceCode: crl.Number, Reason: "SM3 " + crl.Content().String(),
	}
}

// subjectOf returns what the log knows the lists by of which this is one. Each key of a CA, and each part of its certificates, has
// lists of its own, with their own numbers.
func subjectOf(crl *certs.CRL, ca *certs.Certificate) trust.Subject {
	return statuslog.CRLSubject(ca, crl.Part)
}

// tagOf returns the reason that every certificate event out of such a CRL has. It tells the holds that a later one may lift
// from those that the authority stated by itself, or after another CA's list or one of another part.
func tagOf(crl *certs.CRL, ca *certs.Certificate) string {
	s := subjectOf(crl, ca)
	return fmt.Sprintf("CRL %x", s[:8])
}

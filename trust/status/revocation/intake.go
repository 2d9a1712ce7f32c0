package revocation

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Log is a province's status log.
type Log interface {
	// Events returns an authority's events about a subject that count, in log order. Of kind crl, the last one suffices.
	Events(authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error)
	// Certificates calls f for each certificate with events from CRLs, in log order, until f returns an error. f must not keep entries.
	Certificates(f func(s trust.Subject, entries []statuslog.Entry) error) error
}

// An Intake is a CRL that passed Check and may be imported.
type Intake struct {
	CRL *certs.CRL
	CA  *certs.Certificate // that signed it
	// Again is true if the log shows that this CRL was already imported.
	Again bool

	tag     string
	anchors []*list.Anchored
	at      trust.Time // time at which the log is evaluated; late enough for all its events
}

// Check verifies that an authority may import crl. A CA in the path of one of its anchors must have signed it, and n must not revoke
// that CA or one above it. It must be current at now and at least as new as the last import from that CA by any authority.
// Refusals: UnknownAuthority, BadSignature, FromFuture, Expired, Rollback, Equivocation. Other errors come from log.
func Check(crl *certs.CRL, n *national.Document, anchors []*list.Anchored, authority string, log Log, now trust.Time, skew time.Duration) (*Intake, error) {
	if limit := now.Add(skew); crl.ThisUpdate > limit {
		return nil, trust.Refuse(trust.FromFuture, "CRL: thisUpdate %s is later than %s, want at most %s ahead", crl.ThisUpdate, now, skew)
	}
	ca, err := signer(crl, n, anchors, authority)
	switch {
	case err != nil:
		return nil, err
	case crl.NextUpdate <= now:
		return nil, trust.Refuse(trust.Expired, "CRL: nextUpdate %s has passed; get the newest one from the CA", crl.NextUpdate)
	}
	if err := checkCAName(ca, anchors); err != nil {
		return nil, err
	}
	for _, by := range []string{statuslog.CRLAuthority, authority} {
		entries, err := log.Events(by, statuslog.KindCertificate, statuslog.CertificateSubject(ca.Issuer(), ca.SerialDER))
		if err != nil {
			return nil, err
		}
		if err := checkCAStatus(crl, statuslog.Fold(entries, now.Add(skew))); err != nil {
			return nil, err
		}
	}
	in := &Intake{CRL: crl, CA: ca, tag: tagOf(crl, ca), anchors: anchors, at: now.Add(skew)}
	taken, err := log.Events(statuslog.CRLAuthority, statuslog.KindCRL, subjectOf(crl, ca))
	if err != nil {
		return nil, err
	}
	if len(taken) > 0 {
		last, next := &taken[len(taken)-1].Event, in.Event()
		if err := statuslog.CheckCRLFollows(last, &next); err != nil {
			return nil, err
		}
		in.Again = last.Reason == next.Reason
	}
	return in, nil
}

// checkCAName rejects a CA if another key has its name closer to the root. A certificate's subject in the log names its issuer but not
// the issuer's key, so the owner of a subordinate CA could otherwise create a namesake and revoke the certificates of the real CA.
func checkCAName(ca *certs.Certificate, anchors []*list.Anchored) error {
	own, other := math.MaxInt, math.MaxInt // least number of CAs with other names above the key
	for _, a := range anchors {
		above := 0
		for _, c := range slices.Backward(a.Path) {
			switch {
			case c.Subject() != ca.Subject():
				above++
			case c.SigningKey() == ca.SigningKey():
				own = min(own, above)
			case c.CA:
				other = min(other, above)
			}
		}
	}
	if other < own {
		return trust.Refuse(trust.UnknownAuthority, "CRL: a CA with another key has the name of its issuer and is closer to the root")
	}
	return nil
}

// checkCAStatus rejects a CRL if the CA's certificate had a final status when the CRL was issued. A revocation applies regardless of
// its date, because a stolen key can backdate a CRL. So does a doubt.
func checkCAStatus(crl *certs.CRL, state statuslog.State) error {
	if state.Status == statuslog.StatusRevoked || state.Status == statuslog.StatusInDoubt || state.Status.Final() && state.Since <= crl.ThisUpdate {
		return trust.Refuse(trust.BadSignature, "CRL: the certificate of its CA is no longer valid: %s since %s", state.Status, state.Since)
	}
	return nil
}

// signer finds the CA certificate that signed crl and was in force then. It searches the paths of the authority's anchors and their
// renewals.
func signer(crl *certs.CRL, n *national.Document, anchors []*list.Anchored, authority string) (*certs.Certificate, error) {
	known, why := false, error(nil)
	tried := map[trust.Digest]bool{}
	for _, a := range anchors {
		if a.Authority != authority {
			continue
		}
		path := a.PathAt(n, crl.ThisUpdate, a.Path[0].CA)
		for i, above := range path {
			if tried[above.Digest()] || above.Subject() != crl.Issuer() {
				continue
			}
			for _, ca := range a.Renewals(above) {
				if tried[ca.Digest()] {
					continue
				}
				tried[ca.Digest()] = true
				err := crl.CheckSignatureFrom(ca)
				if err == nil {
					err = n.CheckNotRevoked(slices.Concat([]*certs.Certificate{above, ca}, path[i+1:]), crl.ThisUpdate)
				}
				if err == nil && ca.InForce(crl.ThisUpdate) {
					return ca, nil
				}
				if err == nil {
					err = fmt.Errorf("%w when it was made, at %s: %s to %s", certs.ErrNotInForce, crl.ThisUpdate, ca.NotBefore, ca.NotAfter)
				}
				// Among certificates with the same name, prefer the error of one that may sign CRLs.
				if known = true; why == nil || !errors.Is(why, certs.ErrNotInForce) && !errors.Is(err, certs.ErrNotCRLSigner) {
					why = err
				}
			}
		}
	}
	if known {
		return nil, trust.Refuse(trust.BadSignature, "CRL: under the certificate of its CA: %v", why)
	}
	return nil, trust.Refuse(trust.UnknownAuthority, "CRL: its issuer is not a CA in the path of an anchor of authority %.40q", authority)
}

// Event returns the event that records the import.
func (in *Intake) Event() statuslog.Event {
	crl := in.CRL
	return statuslog.Event{
		Kind: statuslog.KindCRL, Subject: subjectOf(crl, in.CA), Status: statuslog.StatusValid,
		Effective: crl.ThisUpdate, Expires: crl.NextUpdate, SourceCode: crl.Number, Reason: "SM3 " + crl.Content().String(),
	}
}

// subjectOf returns the log subject of the CRL's series. Each key and each partition of a CA has its own series and numbers.
func subjectOf(crl *certs.CRL, ca *certs.Certificate) trust.Subject {
	return statuslog.CRLSubject(ca, crl.Part)
}

// tagOf returns the reason text of all certificate events from the CRL's series. A later CRL may lift only holds with its own tag.
func tagOf(crl *certs.CRL, ca *certs.Certificate) string {
	s := subjectOf(crl, ca)
	return fmt.Sprintf("CRL %x", s[:8])
}

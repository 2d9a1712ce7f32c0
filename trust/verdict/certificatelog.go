package verdict

import (
	"errors"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A certificateLog looks up revocations and CRLs of certificates in one province's status log.
type certificateLog struct {
	log          registry.Log
	incomplete   error // why log is not open
	province     *registry.Province
	national     *national.Document
	now, validAt trust.Time
}

// Errors returned when it is unknown whether a certificate was revoked.
var (
	errUnreadable = errors.New("the status log cannot be read")
	errSuspended  = errors.New("the certificate is suspended, or of another status")
	errCRLLapsed  = errors.New("the last CRL of the certificate's CA is past its period of grace")
	errCRLMissing = errors.New("the listed CRL of the certificate's CA has never arrived")
)

// revoked returns the earliest time at which the national list, a CRL or one of the authorities gave c a final status, or 0 if none did.
// It returns an error if the status is unknown, for example because the CA's last CRL has lapsed.
func (l certificateLog) revoked(c *certs.Certificate, authorities ...string) (since trust.Time, err error) {
	if l.incomplete != nil {
		return 0, l.incomplete
	}
	subject := statuslog.CertificateSubject(c.Issuer(), c.SerialDER)
	states := []statuslog.State{nationalState(l.national, c, l.validAt)}
	for _, authority := range slices.Concat(authorities, []string{statuslog.CRLAuthority}) {
		entries, e := l.log.Events(authority, statuslog.KindCertificate, subject)
		if e != nil {
			return 0, errUnreadable
		}
		state := statuslog.Fold(entries, l.validAt)
		if now := statuslog.Fold(entries, l.now); (now.Status.Final() || now.Status == statuslog.StatusInDoubt) && !state.Status.Final() {
			state = now // a thief of the key can backdate signatures, so this applies to any requested time
		}
		states = append(states, state)
	}
	for _, state := range states {
		switch {
		case state.Status == 0 || state.Status == statuslog.StatusValid:
		case !state.Status.Final():
			err = errSuspended
		case since == 0 || state.Since < since:
			since = state.Since
		}
	}
	if since != 0 || err != nil {
		return since, err
	}
	partition := l.province.PartitionOf(c)
	newest, err := l.log.CRLOf(partition, c.Issuer())
	if err != nil {
		return 0, errUnreadable
	}
	if newest == nil && partition != nil {
		return 0, errCRLMissing
	}
	if newest != nil {
		if _, lapsed := l.crlAge(newest, c.NotAfter); lapsed {
			return 0, errCRLLapsed
		}
	}
	return 0, nil
}

// crlAge reports whether a CRL is past its next update (stale) and past the grace period (lapsed). A certificate needs no CRL after
// notAfter. The data of a withdrawn province does not age.
func (l certificateLog) crlAge(newest *statuslog.Entry, notAfter trust.Time) (stale, lapsed bool) {
	if l.province.Entry.Status == national.Withdrawn {
		return false, false
	}
	grace := time.Duration(l.province.Entry.ClocksOf(l.national.Policy).Grace) * time.Second
	moment := min(l.validAt, notAfter)
	return moment > newest.Expires, moment > newest.Expires.Add(grace)
}

// timeStamper returns the certificate of a timeStamp anchor that a stamp names, if it was granted and in force at the given time. It
// excludes CAs, and anchors compromised or revoked at any time, because the reason for a revocation is unknown.
func (l certificateLog) timeStamper(at trust.Time, named func(*certs.Certificate) bool) *certs.Certificate {
	for a := range l.province.List.Marked(list.RoleTimeStamp.Mark()).Anchors() {
		if a.Certificate.CA || !a.CompromisedSince.IsZero() {
			continue // a thief of the key could stamp any time
		}
		if then, _, _ := a.StatusAt(at); then != list.Granted || !named(a.Certificate) {
			continue
		}
		path := a.PathAt(l.national, at, false)
		if certs.CheckPath(path, certs.PathOptions{At: at, Use: certs.StampTime}) != nil || a.Certificate.CanSign(certs.StampTime) != nil {
			continue
		}
		good := true
		for i, c := range path {
			if i > 0 && i == len(path)-1 {
				break // the national root
			}
			since, err := l.revoked(c, a.Authority)
			good = good && err == nil && since == 0
		}
		if good {
			return a.Certificate
		}
	}
	return nil
}

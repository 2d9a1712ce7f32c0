package revocation

import (
	"reflect"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// CheckPlan says whether events, which somebody else planned, are ones that the CRL bears out: words that it has about
// certificates, lifted holds of certificates that it does not have, and the crl event. Whoever signs a plan asks this
// first. A date may be earlier than the CRL's only where the event corrects another; which one is not known here. The
// error is a refusal as Contradiction.
//
// ca is the certificate that the CRL verifies under; the caller has checked that.
//
// It goes through the CRL once and holds no more than the events.
func CheckPlan(crl *certs.CRL, ca *certs.Certificate, events []statuslog.Event) error {
	in := &Intake{CRL: crl, CA: ca, tag: tagOf(crl, ca)}
	open := make(map[trust.Subject]int, len(events))
	for i := range events {
		if _, twice := open[events[i].Subject]; twice {
			return trust.Refuse(trust.Contradiction, "events of the plan: %d is the second about its subject", i)
		}
		open[events[i].Subject] = i
	}
	for e := range crl.Entries() {
		subject := statuslog.CertificateSubject(crl.Issuer(), e.SerialDER)
		i, planned := open[subject]
		if !planned {
			continue
		}
		delete(open, subject)
		got, want := events[i], in.eventFor(subject, &e)
		if got.Corrects != nil && want.Status == statuslog.StatusRevoked && got.Effective <= want.Effective {
			want.Corrects, want.Effective = got.Corrects, got.Effective
		}
		if !reflect.DeepEqual(got, want) {
			return trust.Refuse(trust.Contradiction, "event %d of the plan says something else than the CRL", i)
		}
	}
	for subject, i := range open {
		if !reflect.DeepEqual(events[i], in.lift(subject)) && !reflect.DeepEqual(events[i], in.Event()) {
			return trust.Refuse(trust.Contradiction, "event %d of the plan is none that the CRL bears out", i)
		}
	}
	return nil
}

package revocation

import (
	"reflect"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// CheckPlan verifies that the CRL supports events that another party planned. Call it before signing a plan. It allows the CRL's
// entries, lifted holds of unlisted certificates, and the crl event. Only a correction may have an earlier date than the CRL; its
// target is not checked. The refusal is Contradiction.
//
// The caller must have verified the CRL under ca. CheckPlan reads the CRL once and uses memory proportional to events.
func CheckPlan(crl *certs.CRL, ca *certs.Certificate, events []statuslog.Event) error {
	in := &Intake{CRL: crl, CA: ca, tag: tagOf(crl, ca)}
	open := make(map[trust.Subject]int, len(events))
	for i := range events {
		if _, twice := open[events[i].Subject]; twice {
			return trust.Refuse(trust.Contradiction, "event %d of the plan repeats the subject of an earlier event", i)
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
			return trust.Refuse(trust.Contradiction, "event %d of the plan differs from the CRL", i)
		}
	}
	for subject, i := range open {
		if !reflect.DeepEqual(events[i], in.lift(subject)) && !reflect.DeepEqual(events[i], in.Event()) {
			return trust.Refuse(trust.Contradiction, "event %d of the plan is not supported by the CRL", i)
		}
	}
	return nil
}

package revocation_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/revocation"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// CheckPlan accepts an honest plan and rejects invented events.
func TestCheckPlan(t *testing.T) {
	w := newWorld(t)
	w.take(w.make(w.template(now-3*hour, entry(1, certs.Superseded, now-9*hour), entry(2, certs.CertificateHold, now-8*hour))), 100)
	c := w.make(w.template(now-hour, entry(1, certs.KeyCompromise, now-4*hour), entry(3, certs.CertificateHold, now-4*hour)))
	in, err := w.check(c)
	if err != nil {
		t.Fatal(err)
	}
	p, err := in.Plan(w.log, 100)
	if err != nil || len(p.Events) != 4 {
		t.Fatalf("Plan = %+v, %v, want 4 events", p, err)
	}
	if err := revocation.CheckPlan(c, w.ca, p.Events); err != nil {
		t.Errorf("CheckPlan of what was planned = %v, want nil", err)
	}
	stranger := statuslog.CertificateSubject(w.ca.Subject(), serial(9))
	for _, r := range []struct {
		name   string
		change func(e []statuslog.Event) []statuslog.Event
	}{
		{"another status", func(e []statuslog.Event) []statuslog.Event { e[1].Status = statuslog.StatusRevoked; return e }},
		{"a later date with a correction", func(e []statuslog.Event) []statuslog.Event { e[0].Effective = now; return e }},
		{"an earlier date without one", func(e []statuslog.Event) []statuslog.Event { e[1].Effective--; return e }},
		{"another source code", func(e []statuslog.Event) []statuslog.Event { e[1].SourceCode = "superseded"; return e }},
		{"a certificate that the CRL does not have", func(e []statuslog.Event) []statuslog.Event { e[1].Subject = stranger; return e }},
		{"a credential", func(e []statuslog.Event) []statuslog.Event { e[2].Kind = statuslog.KindCredential; return e }},
		{"a lift that corrects", func(e []statuslog.Event) []statuslog.Event { e[2].Corrects = &statuslog.EventRef{}; return e }},
		{"one that the CRL has is lifted", func(e []statuslog.Event) []statuslog.Event { e[2].Subject = e[1].Subject; return e[2:] }},
		{"twice", func(e []statuslog.Event) []statuslog.Event { return append(e, e[1]) }},
		{"another number", func(e []statuslog.Event) []statuslog.Event { e[3].SourceCode = "99"; return e }},
		{"another CA's list", func(e []statuslog.Event) []statuslog.Event { e[3].Subject = stranger; return e }},
	} {
		err := revocation.CheckPlan(c, w.ca, r.change(slices.Clone(p.Events)))
		if refused, ok := trust.AsRefusal(err); !ok || refused.Code != trust.Contradiction {
			t.Errorf("%s: CheckPlan = %v, want a contradiction", r.name, err)
		}
	}
}

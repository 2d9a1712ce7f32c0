package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A revocation without a reason may be a theft, so an attached renewal must not vouch for the content.
func TestReplacedCertificateWithholdsContent(t *testing.T) {
	w := newWorld(t)
	w.useSealedOFD(defaultOFD)
	w.policeAnchor().Certificate = newPoliceCert(certStart, certEnd-day)
	w.logEvent(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
		Kind:             statuslog.KindCertificate,
		Subject:          certificateSubject(w.policeAnchor().Certificate),
		Status:           statuslog.StatusRevoked,
		SourceStatusCode: certs.Unspecified.String(),
		Effective:        issuedAt - day,
	})
	w.input.Disclose = true
	v := w.judge()
	if !v.HasFinding(verdict.CertificateReplaced) {
		t.Fatalf("reasons = %v, want certificate-replaced", v.Reasons)
	}

	if v.Credential.Intact || v.HasDisclosure() {
		t.Errorf("intact = %t, disclosed = %t, want neither", v.Credential.Intact, v.HasDisclosure())
	}
}

package verify_test

import (
	"context"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestSampleProvince checks that the sample province can issue and revoke credentials, and accepts
// its next national list.
func TestSampleProvince(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	p, err := sample.Open(ctx, sample.Config{
		Dir:         t.TempDir() + "/data",
		IssuerCount: 2,
		Neighbours:  []trust.Province{"330000"},
	})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})

	for _, issuer := range p.Issuers {
		text, handle := issuer.Issue()
		if got := verifyCode(t, p, text); got.Result != verdict.Valid {
			t.Errorf("a fresh credential of %s is %s %v, want valid", issuer.ID, got.Result, got.Reasons)
		}

		if _, err := p.SetStatus(ctx, issuer, statuslog.StatusRevoked, handle); err != nil {
			t.Fatal(err)
		}

		if got := verifyCode(t, p, text); got.Result != verdict.Invalid || !got.HasFinding(verdict.CredentialRevoked) {
			t.Errorf("a revoked credential of %s is %s %v, want invalid", issuer.ID, got.Result, got.Reasons)
		}
	}

	if err := p.WaitForHead(ctx); err != nil {
		t.Error(err)
	}

	raw := p.NextNational()
	if err := p.Registry.AcceptNationalLists(ctx, [][]byte{raw}); err != nil {
		t.Errorf("AcceptNationalLists(next) = %v, want nil", err)
	}
}

func verifyCode(t *testing.T, p *sample.Province, text string) *verdict.Verdict {
	t.Helper()
	c, err := qrcode.Decode(text)
	if err != nil {
		t.Fatal(err)
	}

	tx := p.Registry.ReadTx()
	defer tx.Close()

	return verdict.Judge(tx.View, tx, c, verdict.Input{Now: trust.TimeOf(time.Now())})
}

// The cached status of an anchor's certificates is dropped when the state changes.
func TestCertificateRevoked(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	p, err := sample.Open(ctx, sample.Config{Dir: t.TempDir() + "/data", IssuerCount: 2})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})

	issuer := p.Issuers[0]
	text, _ := issuer.Issue()
	before := p.Registry.ReadTx()
	defer before.Close()

	for range 2 { // looked up, then cached
		if got := verifyCode(t, p, text); got.Result != verdict.Valid {
			t.Fatalf("a fresh credential is %s %v, want valid", got.Result, got.Reasons)
		}
	}

	var subject trust.Subject
	for _, a := range before.View.Provinces[sample.Code].List.LoadAll().Anchors {
		if a.ID == issuer.ID {
			subject = statuslog.CertificateSubject(a.Certificate.Issuer(), a.Certificate.SerialDER)
		}
	}

	signed := issuer.SignBatch(1, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   subject,
		Status:    statuslog.StatusRevoked,
		Effective: trust.TimeOf(time.Now().Add(-24 * time.Hour)),
	})
	if _, err := p.Registry.AppendBatch(ctx, signed); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		if got := verifyCode(t, p, text); got.Result != verdict.Invalid || !got.HasFinding(verdict.CertificateRevoked) {
			t.Errorf("with its issuer's certificate revoked it is %s %v, want invalid", got.Result, got.Reasons)
		}
	}

	entries, err := before.Events(sample.Code, "", statuslog.KindCertificate, subject)
	if err != nil || len(entries) != 0 {
		t.Errorf("the earlier reading has %d events, %v, want none", len(entries), err)
	}
}

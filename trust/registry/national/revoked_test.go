package national_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newListWithRevocations returns a first list with two revocations.
func newListWithRevocations() *national.List {
	l := newFirstList()
	l.RevokedCertificates = []national.RootCRL{{
		Issuer:     must(certs.Parse(rootDER())).RawSubject,
		Series:     trust.Digest{1},
		ThisUpdate: start,
		Entries: []national.Revocation{
			{Serial: "0080", Since: start - day, Reason: certs.CACompromise},
			{Serial: "7f", Since: start, Reason: certs.CertificateHold},
		},
	}}
	return l
}

// The list revokes the serial 0080 and holds 7f since 2026-11-22. Serials must be canonical, unique
// and sorted, reasons must be known, and no entry may be later than its CRL.
func TestRevokedCertificatesAreStrict(t *testing.T) {
	payload := payloadOf(newListWithRevocations())
	read := func(payload string) error {
		_, err := national.Read(must(dsse.New(national.PayloadType, []byte(payload)).Marshal()))
		return err
	}

	if err := read(payload); err != nil {
		t.Fatalf("Read() = %v, want nil", err)
	}

	for _, change := range [][2]string{
		{`"7f"`, `"7F"`},
		{`"7f"`, `"007f"`},
		{`"7f"`, `"ff80"`},
		{`"7f"`, `"7"`},
		{`"0080"`, `""`},
		{`"7f"`, `"0080"`},
		{`"0080"`, `"80"`},
		{`"certificateHold"`, `"removeFromCRL"`},
		{`"certificateHold"`, `"hold"`},
		{`"certificateHold"`, `6`},
		{`,"reason":"certificateHold"`, ``},
		{`"thisUpdate":"2026-11-22`, `"thisUpdate":"2026-11-21`},
	} {
		code := refusalCode(read(strings.Replace(payload, change[0], change[1], 1)))
		if code != trust.Malformed && code != trust.Contradiction {
			t.Errorf("Read(%s in place of %s) = %q, want a refusal", change[1], change[0], code)
		}
	}
}

func TestMostRevocationsLeaveRoom(t *testing.T) {
	l := newListWithRevocations()
	crl := &l.RevokedCertificates[0]
	crl.Entries = nil
	for i := range national.MaxRevocations + 1 {
		crl.Entries = append(crl.Entries, national.Revocation{
			Serial: fmt.Sprintf("7f%038x", i),
			Since:  start,
			Reason: certs.CessationOfOperation,
		})
	}

	if _, err := l.Sign(); refusalCode(err) != trust.Malformed {
		t.Errorf("Sign(one too many) = %v, want %s", err, trust.Malformed)
	}

	crl.Entries = crl.Entries[1:]
	if raw, err := l.Sign(); err != nil || len(raw) > national.MaxBytes/3 {
		t.Errorf("Sign() = %d bytes, %v, want at most a third of %d", len(raw), err, national.MaxBytes)
	}
}

// TestDangerousChangesToRevocations checks how many warnings the signers get for each change to a
// root's revocations. The list has two revocations, of which the first is for a CA compromise.
func TestDangerousChangesToRevocations(t *testing.T) {
	old := unsignedDocument(t, newListWithRevocations())
	for name, c := range map[string]struct {
		change func(*national.Revocation)
		want   int
	}{
		"unchanged":      {func(*national.Revocation) {}, 0},
		"earlier":        {func(r *national.Revocation) { r.Since-- }, 1},
		"later":          {func(r *national.Revocation) { r.Since++ }, 1},
		"milder":         {func(r *national.Revocation) { r.Reason = certs.Superseded }, 1},
		"a hold":         {func(r *national.Revocation) { r.Reason = certs.CertificateHold }, 1},
		"another serial": {func(r *national.Revocation) { r.Serial = "01" }, 2},
	} {
		l := newListWithRevocations()
		c.change(&l.RevokedCertificates[0].Entries[0])
		if got := trusttest.English(national.DangerousChanges(old, unsignedDocument(t, l))); len(got) != c.want {
			t.Errorf("DangerousChanges(%s) = %q, want %d lines", name, got, c.want)
		}
	}

	if got := national.DangerousChanges(unsignedDocument(t, newFirstList()), old); len(got) != 1 {
		t.Errorf("DangerousChanges(two new revocations) = %q, want 1 line", trusttest.English(got))
	}

	if got := national.DangerousChanges(old, unsignedDocument(t, newFirstList())); len(got) != 2 {
		t.Errorf("DangerousChanges(no revocations) = %q, want 2 lines", trusttest.English(got))
	}
}

package verdict_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

func tenant(i int) string {
	return string(must(identifier.MakeUSCC("11", "310000", fmt.Sprint(80_000_000+i))))
}

// newPlatform returns a world in which the police's certificate is listed for n authorities: the
// police, and the tenants from 1 to n-1.
func newPlatform(t testing.TB, n int) *world {
	w := newWorld(t)
	w.pdfWorld()
	w.police().Formats = []string{ofd.Format, pdf.Format}
	for i := 1; i < n; i++ {
		double(w, fmt.Sprintf("tenant-%04d", i), tenant(i)).Formats = w.police().Formats
	}

	return w
}

func platformOFD(w *world, id string) []byte {
	document := ofdtest.Document("ZZBS", id, "证照类型代码", residence)
	return document.Sign(w.t, ofdtest.SignOptions{Value: asPatent(w).Value}).Zip(w.t)
}

func identifierOf(authority string) string {
	return must(identifier.NewLicence(residence, authority, "1", 1)).Text()
}

func TestPlatform(t *testing.T) {
	w := newPlatform(t, 140)
	issuer := tenant(139)
	other := tenant(138)
	own := w.furtherKey(issuer)
	withdraw(w.police(), issued-day) // the first anchor of the key must decide nothing
	view := w.view()

	expect := func(t *testing.T, what string, file []byte, result verdict.Result, findings ...verdict.Finding) {
		t.Helper()
		v := verdict.Judge(view, &w.log, must(formats.Read(string(file), nil)), w.q)
		lacks := func(f verdict.Finding) bool { return !v.HasFinding(f) }
		if v.Result != result || slices.ContainsFunc(findings, lacks) {
			t.Errorf("%s: verdict = %s %v, want %s %v", what, v.Result, findingsOf(v), result, findings)
		} else if result == verdict.Valid && v.Issuer.Authority != issuer {
			t.Errorf("%s: the issuer is %s, want %s", what, v.Issuer.Authority, issuer)
		}
	}

	revoke := func(by string, e statuslog.Event) {
		e.Status = statuslog.StatusRevoked
		e.Effective = now - day
		w.say(shanghai, by, 8, e)
	}

	stated := platformOFD(w, identifierOf(issuer))
	expect(t, "stated", stated, verdict.Valid)
	expect(t, "withdrawn", platformOFD(w, identifierOf(police)), verdict.Invalid, verdict.AnchorWithdrawn)
	expect(t, "unlisted", platformOFD(w, identifierOf(tenant(500))), verdict.Indeterminate, verdict.IssuerNotEnrolled)

	file := pdftest.Seal(t, pdftest.Document(), asPatent(w)).Data
	affirms(cityHall, rangeOf(file))(w) // which does not list the key
	expect(t, "unaffirmed", file, verdict.Indeterminate, verdict.FileStatusNotStated, verdict.SeveralIssuers)
	affirms(issuer, rangeOf(file))(w)
	expect(t, "affirmed", file, verdict.Valid)
	states(other, rangeOf(file), statuslog.StatusRevoked)(w)
	expect(t, "revoked by another", file, verdict.Indeterminate, verdict.IssuersDisagree)

	for name, by := range map[string][2]ofdtest.Identity{
		"the platform first": {policeHolder(), own},
		"the platform last":  {own, policeHolder()},
	} {
		t.Run(name, func(t *testing.T) {
			w := w.forSubtest(t)
			clear(w.log.entries)
			once := pdftest.Seal(t, pdftest.Document(), messageBy(by[0]))
			twice := pdftest.Seal(t, once, messageBy(by[1])).Data
			affirms(issuer, rangeOf(twice))(w)
			expect(t, "affirmed", twice, verdict.Valid)
			states(issuer, rangeOf(once.Data), statuslog.StatusRevoked)(w)
			expect(t, "revoked", twice, verdict.Invalid, verdict.CredentialRevoked)
		})
	}

	clear(w.log.entries)
	numbered := platformOFD(w, "L-1")
	expect(t, "no authority", numbered, verdict.Indeterminate)
	w.c = must(formats.Read(string(numbered), nil))
	w.say(shanghai, issuer, 7, w.issuance(issued))
	expect(t, "no authority, registered", numbered, verdict.Valid)
	revoke(other, statuslog.Event{Subject: fileKey.Subject("L-1")})
	expect(t, "no authority, revoked by another", numbered, verdict.Indeterminate, verdict.IssuersDisagree)

	revoke(other, certificateEvent(keys().police))
	expect(t, "another reports a theft", stated, verdict.Indeterminate, verdict.KeyInDoubt)
}

// Each authority lists the same CA for its own certificates.
func TestManyAuthoritiesUnderOneCA(t *testing.T) {
	w := newWorld(t)
	for i := range 130 {
		a := anchor(fmt.Sprintf("tenant-%04d", i), tenant(i), keys().ca.Raw)
		a.Subjects = []string{tenant(i)}
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
	}

	w.carry(keys().leaf)
	w.c.Anchor = ""
	w.c.Authority = ""
	if v := w.judge(); v.Result != verdict.Valid {
		t.Errorf("verdict = %s %v, want valid", v.Result, findingsOf(v))
	}
}

// BenchmarkPlatform reads and judges a sealed file whose certificate is listed for one authority or
// for 2,000. The second should cost at most 1.5 times the first. The status log is in memory.
func BenchmarkPlatform(b *testing.B) {
	for _, n := range []int{1, 2000} {
		w := newPlatform(b, n)
		w.adjust = func(v *registry.View) { // as on a node, with the usual cache
			p := v.Provinces[shanghai]
			raw := p.List.ReadRaw()
			d := must(list.Read(raw))
			findings := list.ComputeFindings(d, p.Entry, v.National.Roots)
			source := list.Source{Read: func() ([]byte, error) { return raw, nil }}
			p.List = list.NewIndexed(source, d.Summary(), &findings, v.National.Roots)
		}

		view := w.view()
		run := func(format string, file []byte) {
			judge := func(b *testing.B) {
				w.q.Budget = budget.New(verdict.MaxWork, nil)
				c := must(formats.Read(string(file), w.q.Budget))
				if v := verdict.Judge(view, &w.log, c, w.q); v.Result != verdict.Valid {
					b.Fatalf("verdict = %s %v, want valid", v.Result, findingsOf(v))
				}
			}

			b.Run(fmt.Sprintf("%s/authorities=%d", format, n), func(b *testing.B) {
				judge(b) // the first verdict under a list fills its caches
				b.ReportAllocs()
				for b.Loop() {
					judge(b)
				}
			})
		}

		file := pdftest.Seal(b, pdftest.Document(), asPatent(w)).Data
		affirms(police, rangeOf(file))(w)
		run(pdf.Format, file)
		run(ofd.Format, platformOFD(w, identifierOf(police)))
	}
}

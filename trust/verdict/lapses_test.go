package verdict_test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/verdict"
)

// madeBy seals a document with a seal whose maker has an odd certificate. The list names that certificate, or only its CA.
func madeBy(itself bool, change func(*certs.Template)) func(*world) {
	return func(w *world) {
		k, t := keys(), certs.Template{CommonName: "maker", OrganizationCode: police, NotBefore: begin, NotAfter: end}
		change(&t)
		maker := holderOf(must(certs.Issue(rand.Reader, t, k.secondKey.Public(), k.ca, k.caKey)))
		w.sealed(func(x *sealing) { x.seal.Maker = ofdtest.Holder{Certificate: maker, Key: k.secondKey} })
		if itself {
			w.anchor(shanghai, "second").Certificate = maker.Raw
		} else {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleSealMaker}
		}
	}
}

func expiredEarly(t *certs.Template) { t.NotAfter = grant - day }
func forStamps(t *certs.Template)    { t.ExtendedKeyUsage = []string{certs.TimeStamping} }

var lapseRows = []row{
	{"listed maker, expired", madeBy(true, expiredEarly), verdict.Valid, codes{verdict.SealMakerUnusual, verdict.CoverageNone}},
	{"listed maker, other usage", madeBy(true, forStamps), verdict.Valid, codes{verdict.SealMakerUnusual, verdict.CoverageNone}},
	{"maker under a CA, expired", madeBy(false, expiredEarly), verdict.Indeterminate, codes{verdict.SealMakerLapse, verdict.CoverageNone}},
	{"maker under a CA, other usage", madeBy(false, forStamps), verdict.Indeterminate, codes{verdict.SealMakerLapse, verdict.CoverageNone}},
	{"maker withdrawn", func(w *world) { w.sealed(func(*sealing) {}); withdraw(w.anchor(shanghai, "second"), issued-day) },
		verdict.Invalid, codes{verdict.AnchorWithdrawn, verdict.SealUndecided, verdict.CoverageNone}},
	{"maker compromised", func(w *world) { w.sealed(func(*sealing) {}); stolen(w.anchor(shanghai, "second")) },
		verdict.Invalid, codes{verdict.KeyCompromised, verdict.SealUndecided, verdict.CoverageNone}},
	{"listed time stamper without the usage", func(w *world) {
		stampedAt(issued+3600, func(s *ofdtest.Stamp) { s.By.Certificate = holderOf(keys().harbour) })(w)
		w.anchor(shanghai, "stamper").Certificate = keys().harbour
	}, verdict.Valid, codes{verdict.TimeStamped, verdict.CoverageNone}},
}

// TestConformanceLapses judges files that were modelled on real ones, with their parties listed and with nobody listed.
func TestConformanceLapses(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "..", "cases", "files")
	if _, err := os.Stat(dir); err != nil {
		t.Skip(err)
	}
	read := func(name string) []byte { return must(os.ReadFile(filepath.Join(dir, name))) }
	certificate := func(name string) []byte { return must(certs.ParsePEM(read("anchors/" + name + ".pem")))[0].Raw }
	for file, want := range map[string]struct {
		result verdict.Result
		code   verdict.Code
	}{
		"ofd-maker-expired/licence.ofd":           {verdict.Valid, verdict.SealMakerUnusual},
		"ofd-maker-usage/server.ofd":              {verdict.Valid, verdict.SealMakerUnusual},
		"ofd-maker-usage/code-and-stamping.ofd":   {verdict.Valid, verdict.SealMakerUnusual},
		"time-stamper-without-usage/no-usage.ofd": {verdict.Valid, verdict.TimeStamped},
	} {
		c := must(formats.Read(string(read(file)), nil))
		w := newWorld(t)
		w.c, w.q.Now = c, must(trust.ParseTime("2027-01-10T00:00:00Z"))
		w.national.NextUpdate, w.national.Issued, w.national.Roots = w.q.Now+day, w.q.Now-day, append(w.national.Roots, certificate("ca"))
		w.lists[shanghai].Issued, w.lists[shanghai].NextUpdate, w.lists[shanghai].Anchors = w.q.Now-day, w.q.Now+day, []list.Anchor{}
		w.age(10)
		if v := w.judge(); !slices.Equal(codesOf(v), notEnrolled) || !v.Claimed.Signed || !v.Claimed.ChainsToRoot {
			t.Errorf("%s, nobody listed: %v %+v, want only issuer-not-enrolled, signed and chained", file, codesOf(v), v.Claimed)
		}
		for _, name := range []string{"maker", "maker-code", "maker-ended", "maker-server", "signer", "stamper-plain"} {
			a := anchor(name, c.Authority, certificate(name))
			a.Since, a.StatusCoverage = must(trust.ParseTime("2024-01-01T00:00:00Z")), list.Coverage{Kind: list.CoverageNone}
			a.Formats, a.CredentialTypes = []string{"OFD"}, []string{c.Type}
			a.Roles = map[string][]list.Role{"ma": {list.RoleSealMaker}, "si": {list.RoleIssuer}, "st": {list.RoleTimeStamp}}[name[:2]]
			w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
		}
		if v := w.judge(); v.Result != want.result || !v.Has(want.code) {
			t.Errorf("%s: %s %v, want %v", file, v.Result, v.Reasons, want)
		}
		for _, a := range w.view().Provinces[shanghai].List.Evaluated().Anchors {
			if err := a.CheckRoles(); err != nil {
				t.Errorf("an import would refuse %s: %v", a.ID, err)
			}
		}
	}
}

// TestConformanceUnlisted judges other makers' files while nobody lists their issuers. Only the one that was tampered with is invalid.
func TestConformanceUnlisted(t *testing.T) {
	dir, claimed := conformance.Dir(t), 0
	for _, pattern := range []string{"ofd/*.ofd", "../cases/real/*.ofd", "../cases/real/sm2*.pdf"} {
		for _, file := range must(filepath.Glob(filepath.Join(dir, pattern))) {
			c, err := formats.Read(string(must(os.ReadFile(file))), nil)
			if err != nil {
				continue
			}
			w := newWorld(t)
			w.c = c
			v := w.judge()
			t.Log(filepath.Base(file), v.Result, codesOf(v))
			if want := filepath.Base(file) == "tampered-invoice.ofd"; (v.Result == verdict.Invalid) != want || !want && !v.Has(verdict.IssuerNotEnrolled) {
				t.Errorf("%s: %s %v", file, v.Result, v.Reasons)
			} else if v.Claimed.Signed {
				claimed++
			} else {
				t.Errorf("%s: claimed %+v, want a signature that verifies", file, v.Claimed)
			}
		}
	}
	if claimed < 5 {
		t.Errorf("%d files were judged, want at least 5", claimed)
	}
}

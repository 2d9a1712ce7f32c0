//go:build integration

package verdict_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Each file imitates a real one whose seal maker or timestamp authority has an expired certificate
// or an unusual key usage. With no anchors, the only finding is issuer-not-enrolled. Once the
// signer, the makers and the timestamp authority are listed, the file is valid with the expected
// note.
func TestConformanceLapses(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "..", "cases", "files")
	if _, err := os.Stat(dir); err != nil {
		t.Fatal(err)
	}

	read := func(name string) []byte { return must(os.ReadFile(filepath.Join(dir, name))) }
	readCertificate := func(name string) []byte { return must(certs.ParsePEM(read("anchors/" + name + ".pem")))[0].Raw }
	for file, want := range map[string]struct {
		result verdict.Result
		code   verdict.Finding
	}{
		"ofd-maker-expired/licence.ofd":           {verdict.Valid, verdict.SealMakerUnusual},
		"ofd-maker-usage/server.ofd":              {verdict.Valid, verdict.SealMakerUnusual},
		"ofd-maker-usage/code-and-stamping.ofd":   {verdict.Valid, verdict.SealMakerUnusual},
		"time-stamper-without-usage/no-usage.ofd": {verdict.Valid, verdict.Timestamped},
	} {
		t.Run(file, func(t *testing.T) {
			c := must(formats.Read(string(read(file)), nil))
			w := newWorld(t)
			w.cred = c
			w.input.Now = must(trust.ParseTime("2027-01-10T00:00:00Z"))
			w.national.NextUpdate = w.input.Now + day
			w.national.Issued = w.input.Now - day
			w.national.Roots = append(w.national.Roots, readCertificate("ca"))
			w.lists[shanghai].Issued = w.input.Now - day
			w.lists[shanghai].NextUpdate = w.input.Now + day
			w.lists[shanghai].Anchors = []list.Anchor{}
			w.setHeadAge(10)
			v := w.judge()
			if !slices.Equal(findingsOf(v), notEnrolled) {
				t.Errorf("nobody listed: findings = %v, want only issuer-not-enrolled", findingsOf(v))
			} else if !v.Claimed.Signed || !v.Claimed.ChainsToRoot {
				t.Errorf("nobody listed: Claimed = %+v, want signed and chained", v.Claimed)
			}

			names := []string{"maker", "maker-code", "maker-ended", "maker-server", "signer", "stamper-plain"}
			for _, name := range names {
				a := newAnchor(name, c.Authority, readCertificate(name))
				a.Since = must(trust.ParseTime("2024-01-01T00:00:00Z"))
				a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
				a.Formats = []string{"OFD"}
				a.CredentialTypes = []string{c.Type}
				a.Roles = map[string][]list.Role{
					"ma": {list.RoleSealMaker},
					"si": {list.RoleIssuer},
					"st": {list.RoleTimestamp},
				}[name[:2]]
				w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
			}

			if v := w.judge(); v.Result != want.result || !v.HasFinding(want.code) {
				t.Errorf("verdict = %s %v, want %v", v.Result, v.Reasons, want)
			}

			for _, a := range w.view().Provinces[shanghai].List.LoadAll().Anchors {
				if err := a.CheckRoles(); err != nil {
					t.Errorf("an import would refuse %s: %v", a.ID, err)
				}
			}
		})
	}
}

// TestConformanceUnlisted judges other makers' files while nobody lists their issuers. Only the one
// that was tampered with, and the one whose seal had expired before it was used, are invalid.
func TestConformanceUnlisted(t *testing.T) {
	dir := conformance.Dir(t)
	readable := 0
	for _, pattern := range []string{"ofd/*.ofd", "../cases/real/*.ofd", "../cases/real/sm2*.pdf"} {
		for _, file := range must(filepath.Glob(filepath.Join(dir, pattern))) {
			c, err := formats.Read(string(must(os.ReadFile(file))), nil)
			if err != nil {
				continue
			}

			readable++
			t.Run(filepath.Base(file), func(t *testing.T) {
				w := newWorld(t)
				w.cred = c
				v := w.judge()
				t.Log(filepath.Base(file), v.Result, findingsOf(v))
				want := slices.Contains([]string{"tampered-invoice.ofd", "SESV4SignDoc.ofd"}, filepath.Base(file))
				if (v.Result == verdict.Invalid) != want || (!want && !v.HasFinding(verdict.IssuerNotEnrolled)) {
					t.Errorf("verdict = %s %v", v.Result, v.Reasons)
				} else if !v.Claimed.Signed {
					t.Errorf("claimed %+v, want a signature that verifies", v.Claimed)
				}
			})
		}
	}

	if readable < 5 {
		t.Errorf("%d files are readable, want at least 5", readable)
	}
}

// Each of other makers' OFD and PDF files is judged without any list, and with lists that lack its
// issuer. Both verdicts must report the same signer, digest, defects and findings, apart from
// findings about lists and dates.
func TestConformanceAlone(t *testing.T) {
	for _, pattern := range []string{"ofd/*.ofd", "../cases/real/*.[op][fd][df]", "../cases/files/*/*.[op][fd][df]"} {
		files := must(filepath.Glob(filepath.Join(conformance.Dir(t), pattern)))
		if len(files) == 0 {
			t.Errorf("no file matches %s", pattern)
		}

		for _, file := range files {
			t.Run(filepath.Base(file), func(t *testing.T) {
				assertSameFactsWithoutLists(t, string(must(os.ReadFile(file))))
			})
		}
	}
}

// TestConformanceSealStatus reports the seals of real documents as lost or retired, using the esID
// and name that an independent parser has read.
func TestConformanceSealStatus(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "ofd")
	var samples struct {
		Files []struct {
			File       string
			Signatures []struct{ Seal *struct{ EsID, Name string } }
		}
	}
	if err := json.Unmarshal(must(os.ReadFile(filepath.Join(dir, "expected.json"))), &samples); err != nil {
		t.Fatal(err)
	}

	judged := 0
	for _, f := range samples.Files {
		c, err := ofd.Read(must(os.ReadFile(filepath.Join(dir, f.File))), nil)
		if err != nil || len(c.Seals) == 0 {
			continue
		}

		for i, s := range f.Signatures {
			if s.Seal == nil {
				continue
			}

			newSampleWorld := func(t *testing.T) *world {
				w := newWorld(t)
				w.cred = c
				w.input.Now = max(now, c.IssuedAt+day)

				// They are single signers, because the CAs of the real documents are not available.
				w.national.Roots = slices.CompactFunc([][]byte{c.Signer.Raw, c.Seals[0].Maker.Raw}, bytes.Equal)
				issuer := newAnchor("police", police, c.Signer.Raw)
				maker := newAnchor("maker", cityHall, c.Seals[0].Maker.Raw)
				maker.Roles = []list.Role{list.RoleSealMaker}
				maker.CredentialTypes = []string{}
				issuer.Since = c.IssuedAt - day
				maker.Since = c.IssuedAt - day
				w.lists[shanghai].Anchors = []list.Anchor{maker, issuer}
				return w
			}

			before := newSampleWorld(t).judge()
			if before.Issuer == nil { // the sample's signature is broken
				continue
			}

			subject := must(statuslog.ParseSealSubject(s.Seal.EsID, s.Seal.Name))
			for _, row := range []struct {
				name  string
				event worldChange
				want  verdict.Finding
			}{
				{"lost before the issue", withSealEvent(subject, police, sealLost, c.IssuedAt-day), verdict.SealLost},
				{
					"lost after the issue",
					withSealEvent(subject, cityHall, sealLost, c.IssuedAt+day),
					verdict.SealLostUnproven,
				},
				{
					"retired after the issue",
					withSealEvent(subject, police, sealEnded, c.IssuedAt+day),
					verdict.SealRetiredLater,
				},
				{"reported lost by a stranger", withSealEvent(subject, library, sealLost, c.IssuedAt-day), ""},
			} {
				judged++
				t.Run(fmt.Sprintf("%s/signature %d/%s", f.File, i, row.name), func(t *testing.T) {
					w := newSampleWorld(t)
					row.event(w)
					added := slices.Compact(slices.DeleteFunc(findingsOf(w.judge()), before.HasFinding))
					if (row.want == "" && len(added) > 0) ||
						(row.want != "" && !slices.Equal(added, findingList{row.want})) {
						t.Errorf("%s: the event adds %v, want %q", f.File, added, row.want)
					}
				})
			}
		}
	}

	t.Logf("%d verdicts", judged)
	if judged < 4*6 {
		t.Errorf("%d verdicts, want those on at least 6 seals", judged)
	}
}

// TestConformanceProvincialCAs checks that real provincial CAs vouch only for listed subjects whose
// certificates they issued.
func TestConformanceProvincialCAs(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(conformance.Dir(t), "certs", "*.pem"))
	if err != nil {
		t.Fatal(err)
	}

	var roots [][]byte
	var cas []*certs.Certificate
	for _, file := range files {
		found := must(certs.ParsePEM(must(os.ReadFile(file))))
		for _, c := range found {
			if bytes.Equal(c.RawIssuer, c.RawSubject) {
				roots = append(roots, c.Raw)
			} else {
				cas = append(cas, c)
			}
		}
	}

	if len(roots) == 0 || len(cas) == 0 {
		t.Fatal("no genuine root and CA certificates")
	}

	for _, ca := range cas {
		for _, subjects := range [][]string{{}, {police}} {
			t.Run(fmt.Sprintf("%s/%d subjects", ca.SubjectText, len(subjects)), func(t *testing.T) {
				w := newWorld(t)
				w.national.Roots = append(slices.Clone(w.national.Roots), roots...)
				genuine := newAnchor("genuine", police, ca.Raw)
				genuine.Subjects = subjects
				w.lists[shanghai].Anchors = append([]list.Anchor{genuine}, w.lists[shanghai].Anchors...)
				sortAnchorsByID(w)
				for _, chain := range [][][]byte{nil, {keys().leaf}} {
					c := defaultClaims()
					c.Anchor = "genuine"
					w.cred = w.issueCode(c, keys().leafKey, chain...)
					if v := w.judge(); v.Result == verdict.Valid || !v.HasFinding(verdict.IssuerInDoubt) {
						t.Errorf("%s with %d subjects, %d carried: %s %v, want the issuer in doubt",
							ca.SubjectText, len(subjects), len(chain), v.Result, findingsOf(v))
					}
				}

				if v := judgeDefaultCode(w); v.Result != verdict.Valid {
					t.Errorf("another anchor beside %s: %s %v, want valid", ca.SubjectText, v.Result, findingsOf(v))
				}
			})
		}
	}
}

func sortAnchorsByID(w *world) {
	slices.SortFunc(w.lists[shanghai].Anchors, func(a, b list.Anchor) int {
		return bytes.Compare([]byte(a.ID), []byte(b.ID))
	})
}

// TestConformanceMakersHabits judges files in encodings that real seal software writes.
func TestConformanceMakersHabits(t *testing.T) {
	read := func(t *testing.T, name string) []byte {
		data, err := os.ReadFile(filepath.Join(conformance.Dir(t), "..", "cases", "files", name))
		if err != nil {
			t.Fatalf("no such case: %v", err)
		}

		return data
	}

	readCertificate := func(t *testing.T, name string) []byte {
		return must(certs.ParsePEM(read(t, "anchors/"+name+".pem")))[0].Raw
	}
	for name, defect := range map[string]string{
		"ofd-two-digit-year/licence.ofd":                  "time-kind-unusual",
		"ofd-signer-list-type/licence.ofd":                "list-type-unusual",
		"signed-message-forms/control.ofd":                "",
		"signed-message-forms/indefinite-length.ofd":      "not-der",
		"signed-message-forms/stray-digest-algorithm.ofd": "stray-digest",
	} {
		t.Run(name, func(t *testing.T) {
			c, err := ofd.Read(read(t, name), nil)
			if err != nil {
				t.Fatalf("Read(%s) = %v", name, err)
			}

			w := newWorld(t)
			w.useSealedOFD(defaultOFD)
			w.cred = c
			w.national.Roots = append(w.national.Roots, readCertificate(t, "ca"))
			issuer := w.policeAnchor()
			maker := w.anchor(shanghai, "second")
			issuer.Certificate = readCertificate(t, "signer")
			issuer.Authority = c.Authority
			issuer.CredentialTypes = []string{c.Type}
			issuer.Since = ofdtest.NotBefore
			maker.Certificate = readCertificate(t, "maker")
			maker.Since = ofdtest.NotBefore
			var defects []string
			for _, d := range c.Defects {
				defects = append(defects, d.Detail)
			}

			if v := w.judge(); v.Result != verdict.Valid || !strings.Contains(strings.Join(defects, " "), defect) {
				t.Errorf("%s is %s %v with the defects %q, want valid with %q",
					name, v.Result, v.Reasons, defects, defect)
			}
		})
	}
}

// Sample PDFs are judged with their signers and seal maker listed, but with an empty status log, so
// an intact file gets file-status-not-stated. The expected results are those of the README beside
// the files.
func TestConformanceSealedPDF(t *testing.T) {
	cases := filepath.Join(conformance.Dir(t), "..", "cases", "files")
	w := newWorld(t)
	w.allowPDFs()
	readCertificate := func(name string) []byte {
		return must(certs.ParseFile(must(os.ReadFile(filepath.Join(cases, "anchors", name+".pem")))))[0].Raw
	}

	w.national.Roots = [][]byte{readCertificate("ca"), readCertificate("rsa-signer")}
	w.lists[shanghai].Anchors = nil
	for _, name := range []string{"maker", "rsa-signer", "signer"} {
		a := newAnchor(name, police, readCertificate(name))
		a.Formats = []string{pdf.Format}
		a.Since = ofdtest.NotBefore
		if name == "maker" {
			a.Roles = []list.Role{list.RoleSealMaker}
			a.CredentialTypes = []string{}
		}

		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
	}

	assertVerdict := func(name string, result verdict.Result, code verdict.Finding) {
		t.Run(name+"/"+string(code), func(t *testing.T) {
			file := must(os.ReadFile(filepath.Join(cases, "sealed-pdf", name+".pdf")))
			v := w.forSubtest(t).newVerifier().judgeFile(file)
			if v.Result != result || v.Reasons[0].Finding != code {
				t.Errorf("%s: %s %v, want %s %s", name, v.Result, findingsOf(v), result, code)
			}
		})
	}

	for _, name := range []string{
		"seal-z-digest-no-form",
		"seal-plain-digest",
		"cms-sm2",
		"cms-sm2-twice",
		"cms-sm2-digest-inside",
	} {
		assertVerdict(name, verdict.Indeterminate, verdict.FileStatusNotStated)
	}

	assertVerdict("seal-z-digest-saved-by-viewer", verdict.Indeterminate, verdict.ChangedAfterSealing)
	assertVerdict("seal-z-digest-rewritten", verdict.Indeterminate, verdict.FileRewritten)
	assertVerdict("cms-sm2-altered", verdict.Invalid, verdict.ContentAltered)
	assertVerdict("unsigned", verdict.NotRead, verdict.Unsigned)
	assertVerdict("cms-rsa-no-attributes", verdict.Indeterminate, verdict.AlgorithmNotAccepted)
	w.province(shanghai).Algorithms = []string{"SM2", "RS256"}
	assertVerdict("cms-rsa-no-attributes", verdict.Indeterminate, verdict.FileStatusNotStated)
}

// TestConformanceCodes lists the patterns of real codes together, and checks that each sample
// matches only its own pattern. The three test provinces take the place of the real home provinces.
func TestConformanceCodes(t *testing.T) {
	signed := newPattern("suishenma-signed", "https://s.sh.gov.cn/", 100, 600, pattern.Base64, pattern.Live)
	signed.End = "##"
	homes := map[trust.Province][]pattern.Pattern{
		shanghai: {newPattern("suishenma-token", "https://s.sh.gov.cn/", 63, 63, pattern.Hex, pattern.Live), signed},
		zhejiang: {
			newPattern("ankangma", "https://akm.ahzwfw.gov.cn/akm-sj-mgr/", 80, 300, pattern.ASCII, pattern.Live),
			newPattern("shandong-number", "", 12, 12, pattern.Digits, pattern.Live),
			newPattern("health-card", "", 66, 66, pattern.ASCII, pattern.Live),
		},
		hainan: {newPattern("land-title", "", 70, 200, pattern.Text, pattern.Printed)},
		pattern.Ministries: {
			newPattern("chsi", "https://www.chsi.com.cn/xlcx/bg.do?vcode=", 53, 57,
				pattern.Alphanumeric, pattern.Printed),
			newPattern("gsxt", "http://www.gsxt.gov.cn/index.html?uniscid=", 60, 60,
				pattern.Alphanumeric, pattern.Printed),
			newPattern("yibao", "", 28, 28, pattern.Digits, pattern.Live),
		},
	}
	w := newWorld(t)
	homeOf := map[string]trust.Province{}
	for home, patterns := range homes {
		for _, p := range patterns {
			homeOf[p.ID] = home
			if home == pattern.Ministries {
				w.national.OutsideCodes = append(w.national.OutsideCodes, pattern.OutsideCode{Pattern: p, App: "官方应用"})
			} else {
				w.listPattern(home, p)
			}
		}
	}

	recognized := 0
	for line := range strings.Lines(
		string(must(os.ReadFile(filepath.Join(conformance.Dir(t), "..", "cases", "real", "codes.tsv")))),
	) {
		row := strings.Split(strings.TrimSpace(line), "\t")
		if len(row) != 4 || homeOf[row[0]] == "" {
			continue
		}

		name := row[0]
		kind := pattern.Kind(row[2])
		text := row[3]
		recognized++
		t.Run(name, func(t *testing.T) {
			w := w.forSubtest(t)
			if v, _ := newWorld(t).scan(text); v.Result != verdict.NotRead {
				t.Errorf("%s without a grant = %s, want not-read", name, v.Result)
			}

			for _, input := range []string{text, photoOf(text)} {
				v, _ := w.scan(input)
				c := v.Candidates
				if v.Result != verdict.Indeterminate {
					t.Errorf("verdict = %s %v, want indeterminate", v.Result, findingsOf(v))
				}

				if len(c) != 1 {
					t.Fatalf("Candidates = %v, want one", c)
				}

				if c[0].Pattern != name {
					t.Errorf("candidate's pattern = %q, want %q", c[0].Pattern, name)
				}

				if c[0].Province != homeOf[name] {
					t.Errorf("candidate's province = %v, want %v", c[0].Province, homeOf[name])
				}

				if c[0].Kind != kind {
					t.Errorf("candidate's kind = %v, want %v", c[0].Kind, kind)
				}
			}
		})
	}

	if recognized != 9 {
		t.Errorf("found %d shapes, want 9", recognized)
	}
}

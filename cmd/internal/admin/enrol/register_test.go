package enrol_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var unregisteredCode = trusttest.AuthorityCode("310000", 21)

func (w *renewalWorld) newMenuWithRegister() *enrol.Menu {
	file := fmt.Sprintf("统一社会信用代码,机构名称\n%s,示例局\n%s,示例卫健委\n", bureauCode, healthCode)
	register := must(enrol.ReadRegister("register.csv", []byte(file)))
	survey := must(enrol.SurveyFiles(w.t.Context(), []string{w.samples}, register, ignoreProgress))
	rows := must(survey.ProposeRows(w.province, w.readReports, now()))
	return enrol.NewMenu(&w.province.TrustList.Draft, rows, register, false)
}

func (w *renewalWorld) newSigner(name, certifiedCode string) ofdtest.Identity {
	return w.ca.Issue(w.t, certs.Template{
		CommonName:       name,
		OrganizationCode: certifiedCode,
		NotBefore:        daysFromNow(-5),
		NotAfter:         daysFromNow(400),
	})
}

// The draft lists the bureau 示例局. The register also has 示例卫健委.
func TestWhatTheRegisterChooses(t *testing.T) {
	sealForHealth := func(name, certifiedCode string) func(*renewalWorld) {
		return func(w *renewalWorld) {
			w.addLicence(licence{signer: w.newSigner(name, certifiedCode), authority: healthCode})
		}
	}

	addRenewal := func(w *renewalWorld) {
		w.addLicence(licence{signer: w.ca.Issue(w.t, w.renewalTemplate()), authority: bureauCode})
	}

	for _, test := range []struct {
		name, want string
		prepare    func(*renewalWorld)
	}{
		{"the exact name", "示例卫健委", sealForHealth("示例卫健委", "")},
		{"the certified code", "专用章", sealForHealth("专用章", healthCode)},
		{"a similar name", "", sealForHealth("示例卫健委服务公司", "")},
		{"the name with a different code", "", sealForHealth("示例卫健委", unregisteredCode)},
		{"a different authority's name", "", sealForHealth("示例局", "")},
		{"a certified state organ that is not registered", "", func(w *renewalWorld) {
			w.addLicence(licence{signer: w.newSigner("别的局", unregisteredCode), authority: unregisteredCode})
		}},
		{"the name without a chain", "", func(w *renewalWorld) {
			template := certs.Template{CommonName: "示例卫健委", NotBefore: daysFromNow(-5), NotAfter: daysFromNow(5)}
			w.addLicence(licence{signer: ofdtest.NewRootCA(w.t, "own").Issue(w.t, template), authority: healthCode})
		}},
		{"a co-signer with the certified code", "", func(w *renewalWorld) {
			w.addSampleSignedBy(w.bureau, w.newSigner("示例卫健委", healthCode))
		}},
		{"a new type of a listed seal", "示例局", func(w *renewalWorld) {
			w.addLicence(licence{signer: w.bureau, authority: bureauCode, typeCode: "11100000000013338W012"})
		}},
		{"a listed seal that claims a different authority", "", func(w *renewalWorld) {
			w.addLicence(licence{signer: w.bureau, authority: healthCode})
		}},
		{"a renewal with a new key", "示例局", addRenewal},
		{"a renewal of a suspended seal", "", func(w *renewalWorld) {
			w.changeStatus("bureau", list.Suspended)
			addRenewal(w)
		}},
	} {
		w := newRenewalWorld(t, noCodeInCertificate)
		test.prepare(w)
		if got := w.plannedNames(w.newMenuWithRegister().Choose(nil)); got != test.want {
			t.Errorf("%s: the register enrols %q, want %q", test.name, got, test.want)
		}
	}
}

func TestOnlyAFingerprintMakesAPlatform(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.addLicence(licence{signer: w.newSigner("平台", unregisteredCode), authority: healthCode})
	menu := w.newMenuWithRegister()
	_, err := choose(menu, "1").Plan(w.province.TrustList, now())
	if err == nil || !strings.Contains(err.Error(), "fingerprint") {
		t.Errorf("Plan(by number) = %v, want advice to name the fingerprint", err)
	}

	choice := menu.Choose([]enrol.Pick{{Entry: menu.Entries[0], IsNamed: true, IsPlatform: true}})
	if got := w.plannedNames(choice); got != "平台" {
		t.Errorf("Plan(by fingerprint) enrols %q, want 平台", got)
	}
}

func TestFolderIsNotASealedClaim(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	platform := w.newSigner("平台", "")
	w.addLicence(licence{signer: platform, authority: bureauCode})
	value := ofdtest.Value{Signer: platform, Time: now()}
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: value})
	must(0, os.Mkdir(filepath.Join(w.samples, healthCode), 0o700))
	w.writeSample(filepath.Join(healthCode, "permit.pdf"), file.Data)

	got := map[string]bool{}
	for _, row := range w.newMenuWithRegister().Entries {
		if row.Certificate.Digest() == platform.Certificate.Digest() && row.IsIssuer() {
			got[row.Authority] = row.IsClaimedOnlyByFolder
		}
	}

	if want := map[string]bool{bureauCode: false, healthCode: true}; !maps.Equal(got, want) {
		t.Errorf("IsClaimedOnlyByFolder = %v, want %v", got, want)
	}
}

func TestOlderSealIsNotCalledNew(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	older := w.ca.Issue(t, certs.Template{CommonName: "示例局", NotBefore: daysFromNow(-700), NotAfter: daysFromNow(-290)})
	w.addLicence(licence{signer: older, authority: bureauCode, daysAgo: 295})
	_, rows := w.discover()
	got := remarks(w.rowOf(rows, older))
	if !strings.Contains(got, "is older than") || strings.Contains(got, "new certificate") {
		t.Errorf("remarks = %q, want them to call the certificate older, and not new", got)
	}
}

func TestRepeatedCodeOrNameChoosesNothing(t *testing.T) {
	code := func(n int) string { return trusttest.AuthorityCode("310000", n) }
	rows := [][2]string{
		{code(1), "甲局"}, {code(1), "甲局"}, // the same pair twice is harmless
		{code(2), "乙局"}, {code(2), "乙委"},
		{code(3), "丙局（分局）"}, {code(4), "丙局 (分局)"},
		{code(5), "丁局"}, {"无", "丁局"},
		{code(6), ""},
	}
	file := "authority,name\n"
	for _, row := range rows {
		file += row[0] + "," + row[1] + "\n"
	}

	register := must(enrol.ReadRegister("register.csv", []byte(file)))
	if got := register.NameOf(code(1)); got != "甲局" || register.Count() != 1 {
		t.Errorf("NameOf(1) = %q among %d authorities, want only 甲局", got, register.Count())
	}

	if got, want := len(register.Unused), len(rows)-2; got != want {
		t.Errorf("Unused = %v, want %d rows", register.Unused, want)
	}

	if _, err := enrol.ReadRegister("register.csv", []byte("authority,name\n无,丁局\n")); err == nil {
		t.Error("ReadRegister(no usable row) = nil, want an error")
	}
}

func TestFindTakesRanges(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	for i := range 3 {
		w.addSampleSignedBy(w.newSigner(fmt.Sprint("局", i), ""))
	}

	menu := w.newMenu()
	for name, want := range map[string]int{"1-3": 3, "2-2": 1, "3-1": 0, "0-2": 0, "2-4": 0, "1-": 0, "-1": 0} {
		if got, err := menu.Find(name); len(got) != want || (err == nil) != (want > 0) {
			t.Errorf("Find(%q) = %d entries, %v, want %d", name, len(got), err, want)
		}
	}
}

func FuzzReadRegister(f *testing.F) {
	f.Add([]byte("authority,name\n" + healthCode + ",示例卫健委\n" + healthCode + ",示例局\n" + bureauCode + ",别的局\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		register, err := enrol.ReadRegister("register.csv", file)
		if err != nil {
			return
		}

		if name := register.NameOf(healthCode); name != "" && name == register.NameOf(bureauCode) {
			t.Errorf("two codes have the name %q", name)
		}
	})
}

//go:build integration

package enrol_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

var protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}

func now() trust.Time { return trust.TimeOf(time.Now()) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// newAdmittedProvince returns a province in a federation under root.
func newAdmittedProvince(t *testing.T, root *certs.Certificate) *province.Province {
	dir := t.TempDir()
	c := must(coordinator.Create(filepath.Join(dir, "national"), protector, coordinator.Options{
		OperatorName: "协调方",
		NewKeyCount:  1,
		Threshold:    1,
		Roots:        []*certs.Certificate{root},
	}, now()))
	p := must(province.Create(filepath.Join(dir, "province"), protector, province.Options{
		Code:          "310000",
		NodeAddresses: must(province.LayOutNodes([]string{"127.0.0.1"}, 7100, 1)),
	}))
	must(c.Admit(
		must(os.ReadFile(filepath.Join(p.Dir(), province.RequestFile))),
		coordinator.AdmissionTerms{},
		protector,
		now(),
	))
	must(c.Sign(c.KeyFile(0), protector, now(), 30))
	must(p.ImportNationalList(must(c.ListToPublish()).Raw))
	return p
}

// A world is a province with a PKI and a folder of samples, which has the CA and one licence of
// each of two authorities.
type world struct {
	*pkitest.PKI
	t        *testing.T
	province *province.Province
	samples  string

	reports    api.SignerReports // what the status log says
	reportsErr error
}

// withoutForce is an argument of RenewAnchor.
var withoutForce province.RenewOptions

func newWorld(t *testing.T) *world {
	tier.RequireTool(t, "openssl")
	w := &world{
		t:       t,
		samples: t.TempDir(),
		PKI: pkitest.New(
			t,
			t.TempDir(),
			pkitest.Options{AuthorityCount: 2, CRLPartitionCount: 2, LDAPAddress: "ldap://ca.example"},
		),
	}
	w.province = newAdmittedProvince(t, w.Root.Certificate)
	w.WriteLicences(w.samples, 1)
	w.writeSample("ca.cer", w.CA.Certificate.Raw)
	return w
}

func (w *world) writeSample(name string, file []byte) {
	if err := os.WriteFile(filepath.Join(w.samples, name), file, 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) writeLicence(name string, l pkitest.Licence) {
	w.writeSample(name+".ofd", w.Seal(l).Zip(w.t))
}

func (w *world) discover() (*enrol.Survey, []*enrol.Row) {
	s := must(enrol.SurveyFiles(w.t.Context(), []string{w.samples}, ignoreProgress))
	return s, must(s.ProposeRows(w.province, w.readReports, now()))
}

// importViaSheet passes rows through a spreadsheet and imports it. It returns the rows that were
// read, and the error of saving.
func (w *world) importViaSheet(rows []*enrol.Row) ([]*enrol.Row, *province.ImportPlan, error) {
	read, _, err := enrol.ReadSheet(enrol.EncodeSheet(rows, i18n.ZH))
	plan := must(enrol.PlanImport(w.province.TrustList, must(read, err), now()))
	return read, plan, plan.Save(now())
}

// findRowOfAuthority returns the row of a party whose authority is code, or any if code is "".
func (w *world) findRowOfAuthority(rows []*enrol.Row, x *pkitest.Party, code string) *enrol.Row {
	w.t.Helper()
	for _, r := range rows {
		if r.Certificate.Digest() == x.Certificate.Digest() && (code == "" || r.Authority == code) {
			return r
		}
	}

	w.t.Fatalf("no row for %s %s", x.Name, code)
	return nil
}

func (w *world) findRow(rows []*enrol.Row, x *pkitest.Party) *enrol.Row {
	w.t.Helper()
	return w.findRowOfAuthority(rows, x, "")
}

func remarks(r *enrol.Row) string {
	var all strings.Builder
	for _, remark := range r.Remarks {
		all.WriteString(remark.String() + "\n")
	}

	return all.String()
}

func ignoreProgress(_, _ uint64) {}

// readReports answers with those of w.reports that req asks about.
func (w *world) readReports(req api.SignerReportsRequest) (response api.SignerReports, _ error) {
	for _, report := range w.reports.Certificates {
		if slices.Contains(req.Certificates, report.Subject) {
			response.Certificates = append(response.Certificates, report)
		}
	}

	for _, report := range w.reports.Authorities {
		if slices.Contains(req.Authorities, report.Authority) {
			response.Authorities = append(response.Authorities, report)
		}
	}

	return response, w.reportsErr
}

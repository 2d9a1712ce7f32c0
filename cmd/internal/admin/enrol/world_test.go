package enrol_test

import (
	"io/fs"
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
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

var protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}

const otherType = "11100000000013127D001"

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

// A provinceTemplate is a new province, its coordinator and the national root. Copying it is much faster than
// founding a federation for every test.
type provinceTemplate struct {
	root  ofdtest.Identity
	dirs  []string
	files map[string][]byte // by relative path
}

var sharedTemplate *provinceTemplate

// copyAdmittedProvince is like newAdmittedProvince, but always uses the same root and keys.
func copyAdmittedProvince(t *testing.T) (*province.Province, ofdtest.Identity) {
	if sharedTemplate == nil {
		sharedTemplate = &provinceTemplate{root: ofdtest.NewRootCA(t, "Root"), files: map[string][]byte{}}
		dir := os.DirFS(filepath.Dir(newAdmittedProvince(t, sharedTemplate.root.Certificate).Dir()))
		must(0, fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
			case entry.IsDir():
				sharedTemplate.dirs = append(sharedTemplate.dirs, path)
			default:
				sharedTemplate.files[path], err = fs.ReadFile(dir, path)
			}

			return err
		}))
	}

	dir := t.TempDir()
	for _, name := range sharedTemplate.dirs {
		must(0, os.MkdirAll(filepath.Join(dir, name), 0o700))
	}

	for name, content := range sharedTemplate.files {
		must(0, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}

	return must(province.Load(filepath.Join(dir, "province"))), sharedTemplate.root
}

// A world is a province with a folder of samples. Only newWorld gives it a PKI.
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

func (w *world) writeSample(name string, file []byte) {
	if err := os.WriteFile(filepath.Join(w.samples, name), file, 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) discover() (*enrol.Survey, []*enrol.Row) {
	s := must(enrol.SurveyFiles(w.t.Context(), []string{w.samples}, nil, ignoreProgress))
	return s, must(s.ProposeRows(w.province, w.readReports, now()))
}

// importViaSheet passes rows through a spreadsheet and imports it. It returns the rows that were
// read, and the error of saving.
func (w *world) importViaSheet(rows []*enrol.Row) ([]*enrol.Row, *province.ImportPlan, error) {
	read, _, err := enrol.ReadSheet(enrol.EncodeSheet(rows, i18n.ZH))
	plan := must(enrol.PlanImport(w.province.TrustList, must(read, err), now()))
	return read, plan, plan.Save(now())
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

	for _, report := range w.reports.Seals {
		if slices.Contains(req.Seals, report.Subject) {
			response.Seals = append(response.Seals, report)
		}
	}

	for _, report := range w.reports.Authorities {
		if slices.Contains(req.Authorities, report.Authority) {
			response.Authorities = append(response.Authorities, report)
		}
	}

	return response, w.reportsErr
}

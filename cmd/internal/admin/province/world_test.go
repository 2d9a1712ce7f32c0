package province_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	shanghai = trust.Province("310000")
	police   = "11310000002420084Y"
	licence  = "11100000000013338W011"
)

var (
	protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	now       = trust.TimeOf(time.Date(2026, 11, 22, 8, 0, 0, 0, time.UTC))
)

// world is a province that the coordinator has admitted to some types.
type world struct {
	t           *testing.T
	dir         string
	coordinator *coordinator.Coordinator
	province    *province.Province
}

// Arguments of Discard.
const (
	neverPublished = true
	maybePublished = false
)

func newWorld(t *testing.T, o province.Options, types ...string) *world {
	t.Helper()
	dir := t.TempDir()
	c, err := coordinator.Create(filepath.Join(dir, "national"), protector, coordinator.Options{
		OperatorName: "国家政务服务平台",
	}, now)
	if err != nil {
		t.Fatal(err)
	}

	o.Code = shanghai
	if o.NodeAddresses == nil {
		if o.NodeAddresses, err = province.LayOutNodes([]string{"127.0.0.1"}, 7100, 3); err != nil {
			t.Fatal(err)
		}
	}

	p, err := province.Create(filepath.Join(dir, "310000"), protector, o)
	if err != nil {
		t.Fatal(err)
	}

	w := &world{t: t, dir: dir, coordinator: c, province: p}
	w.admit(types...)
	return w
}

func (w *world) admit(types ...string) *coordinator.AdmissionResult {
	w.t.Helper()
	raw, err := os.ReadFile(filepath.Join(w.province.Dir(), province.RequestFile))
	if err != nil {
		w.t.Fatal(err)
	}

	a, err := w.coordinator.Admit(raw, coordinator.AdmissionTerms{TypePatterns: types}, protector, now)
	if err != nil {
		w.t.Fatal(err)
	}

	return a
}

// joinFederation signs, publishes and imports the national list.
func (w *world) joinFederation() []string {
	w.t.Helper()
	written := w.importNationalList()
	if err := w.coordinator.MarkPublished(); err != nil {
		w.t.Fatal(err)
	}

	return written
}

// importNationalList signs and imports the national list, and returns the result of installBundles.
func (w *world) importNationalList() []string {
	w.t.Helper()
	if _, err := w.province.ImportNationalList(w.signNationalList()); err != nil {
		w.t.Fatal(err)
	}

	return w.installBundles()
}

// installBundles writes the bundles that are due, unpacks them, and returns their configuration files.
func (w *world) installBundles() (files []string) {
	w.t.Helper()
	written, err := w.province.WriteBundles(protector, time.Now(), nil)
	if err != nil {
		w.t.Fatal(err)
	}

	for _, b := range written {
		dir := filepath.Dir(w.configFile(b.Name))
		if err := errors.Join(os.RemoveAll(dir), trusttest.Must(bundle.Open(b.File)).Unpack(dir)); err != nil {
			w.t.Fatal(err)
		}

		files = append(files, w.configFile(b.Name))
	}

	return files
}

func (w *world) configFile(name string) string {
	return filepath.Join(w.dir, "installed", name, config.NodeFile)
}

// installAndLoadConfig installs the bundles that are due, and returns the configuration of a node or
// mirror, with its passphrase.
func (w *world) installAndLoadConfig(name string) *config.Config {
	w.t.Helper()
	w.installBundles()
	cfg, err := config.Load(w.configFile(name))
	if err != nil {
		w.t.Fatal(err)
	}

	cfg.Keys.Passphrase = []byte(
		trusttest.Must(w.province.BundlePassphrase(map[bool]string{true: name}[cfg.Mirror != nil], protector)),
	)
	return cfg
}

// writeFile writes a file into the key directory.
func (w *world) writeFile(name, text string) {
	w.t.Helper()
	if err := os.WriteFile(filepath.Join(w.province.Dir(), name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// signNationalList returns the next national list with all signatures.
func (w *world) signNationalList() []byte {
	w.t.Helper()
	for i := range 2 {
		if _, err := w.coordinator.Sign(w.coordinator.KeyFile(i), protector, now, 30); err != nil {
			w.t.Fatal(err)
		}
	}

	d, err := w.coordinator.ListToPublish()
	if err != nil {
		w.t.Fatal(err)
	}

	return d.Raw
}

func (w *world) newIssuerRequest(id string) ([]byte, *authority.Authority) {
	w.t.Helper()
	dir := filepath.Join(w.dir, id)
	a, err := authority.Create(dir, protector, shanghai, police, "上海市公安局", id)
	if err != nil {
		w.t.Fatal(err)
	}

	raw, err := os.ReadFile(filepath.Join(dir, authority.RequestFile))
	if err != nil {
		w.t.Fatal(err)
	}

	return raw, a
}

// publishTrustList signs the trust list with the first key, marks it as published and returns it.
func (w *world) publishTrustList(at trust.Time) *list.Document {
	w.t.Helper()
	_, err := w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, at, signing.DefaultLifetimeDays)
	if err != nil {
		w.t.Fatal(err)
	}

	d, err := w.province.TrustList.ListToPublish()
	if err != nil {
		w.t.Fatal(err)
	}

	if err := w.province.TrustList.MarkPublished(); err != nil {
		w.t.Fatal(err)
	}

	return d
}

func refusalCode(err error) trust.RefusalCode {
	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return ""
}

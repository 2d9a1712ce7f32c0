package clustertls

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

const (
	province = trust.Province("310000")
	id       = "310000-1"
)

var protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}

// credentialFiles is a node's credentials in a directory.
type credentialFiles struct {
	t   *testing.T
	cfg Config
	ca  *CA
	log bytes.Buffer
}

func newCredentialFiles(t *testing.T) *credentialFiles {
	t.Helper()
	dir := t.TempDir()
	ca, err := NewClusterCA(province, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	f := &credentialFiles{t: t, ca: ca}
	f.cfg = Config{
		Province:        province,
		NodeID:          id,
		CertificateFile: filepath.Join(dir, "cluster.pem"),
		KeyFile:         filepath.Join(dir, "cluster-key.pem"),
		CAFile:          filepath.Join(dir, "cluster-ca.pem"),
		Protector:       protector,
		Logger:          slog.New(slog.NewTextHandler(&f.log, nil)),
	}
	f.writeFile(f.cfg.CAFile, ca.PEM())
	f.replaceKeyAndCertificate(id, time.Now().Add(time.Hour))
	return f
}

// replaceKeyAndCertificate writes a new key, and a certificate for the node id that expires at until.
func (f *credentialFiles) replaceKeyAndCertificate(id string, until time.Time) {
	f.t.Helper()
	key, err := NewKey()
	if err != nil {
		f.t.Fatal(err)
	}

	_ = os.Remove(f.cfg.KeyFile)
	if err := keyfile.SaveECDSA(f.cfg.KeyFile, keyclient.RoleSecret, key, protector); err != nil {
		f.t.Fatal(err)
	}

	text, err := f.ca.IssueNodeCertificate(province, id, &key.PublicKey, time.Now(), until)
	if err != nil {
		f.t.Fatal(err)
	}

	f.writeFile(f.cfg.CertificateFile, text)
}

func (f *credentialFiles) writeFile(path string, text []byte) {
	f.t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		f.t.Fatal(err)
	}

	// Distinguish two writes within one tick of the file system's clock.
	stamp := time.Now().Add(time.Duration(len(text)) * time.Second)
	if err := os.Chtimes(path, stamp, stamp); err != nil {
		f.t.Fatal(err)
	}
}

func (f *credentialFiles) openReloader() *Reloader {
	f.t.Helper()
	reloader, err := Open(f.cfg)
	if err != nil {
		f.t.Fatal(err)
	}

	return reloader
}

func currentSerial(t *testing.T, f *Reloader) string {
	t.Helper()
	c, roots, err := f.Current()
	if err != nil || roots == nil {
		t.Fatalf("Current() = %v, %v", roots, err)
	}

	return c.Leaf.SerialNumber.String()
}

// Each case breaks the valid key, certificate and CA files of node 310000-1.
func TestOpenRefuses(t *testing.T) {
	for _, test := range []struct {
		name        string
		breakFiles  func(f *credentialFiles)
		wantErrText string
	}{
		{"no key", func(f *credentialFiles) { os.Remove(f.cfg.KeyFile) }, "cluster-key.pem"},
		{"a key that others can read", func(f *credentialFiles) { os.Chmod(f.cfg.KeyFile, 0o644) }, "chmod 600"},
		{
			"a wrong passphrase",
			func(f *credentialFiles) { f.cfg.Protector = keyfile.WithPassphrase("no") },
			"passphrase",
		},
		{
			"another node's certificate",
			func(f *credentialFiles) { f.replaceKeyAndCertificate("310000-2", time.Now().Add(time.Hour)) },
			"310000-2",
		},
		{"a certificate for another key", func(f *credentialFiles) {
			text, _ := os.ReadFile(f.cfg.CertificateFile)
			f.replaceKeyAndCertificate(id, time.Now().Add(time.Hour))
			f.writeFile(f.cfg.CertificateFile, text)
		}, "does not match the key"},
		{"another cluster's CA", func(f *credentialFiles) {
			ca, err := NewClusterCA(province, time.Now())
			if err != nil {
				f.t.Fatal(err)
			}

			f.writeFile(f.cfg.CAFile, ca.PEM())
		}, "does not chain to the CA"},
		{
			"no certificate in the file",
			func(f *credentialFiles) { f.writeFile(f.cfg.CAFile, []byte("-----BEGIN NONSENSE-----")) },
			"cluster-ca.pem",
		},
	} {
		f := newCredentialFiles(t)
		test.breakFiles(f)
		if _, err := Open(f.cfg); err == nil || !strings.Contains(err.Error(), test.wantErrText) {
			t.Errorf("Open(%s) = %v, want an error with %q", test.name, err, test.wantErrText)
		}
	}
}

// A certificate that was renewed is used without a restart; files that do not fit together change
// nothing.
func TestRenewedFilesAreLoaded(t *testing.T) {
	f := newCredentialFiles(t)
	reloader := f.openReloader()
	first := currentSerial(t, reloader)
	if again := currentSerial(t, reloader); again != first {
		t.Errorf("serial of unchanged files = %s, want %s", again, first)
	}

	until := time.Now().Add(48 * time.Hour).Truncate(time.Second)
	f.replaceKeyAndCertificate(id, until)
	second := currentSerial(t, reloader)
	if second == first {
		t.Error("the renewed certificate is not used")
	}

	if got := reloader.ExpiresAt(); !got.Equal(until) {
		t.Errorf("ExpiresAt() = %s, want %s", got, until)
	}

	good, err := os.ReadFile(f.cfg.CertificateFile)
	if err != nil {
		t.Fatal(err)
	}

	for name, text := range map[string][]byte{"nonsense": []byte("nonsense"), "half a file": good[:len(good)/2]} {
		f.log.Reset()
		f.writeFile(f.cfg.CertificateFile, text)
		for range 3 {
			if got := currentSerial(t, reloader); got != second {
				t.Errorf("serial after %s = %s, want the last good one, %s", name, got, second)
			}
		}

		if n := strings.Count(f.log.String(), "the old one stays in use"); n != 1 {
			t.Errorf("the log complains %d times of %s, want once: %s", n, name, f.log.String())
		}
	}

	os.Remove(f.cfg.CertificateFile)
	if got := currentSerial(t, reloader); got != second {
		t.Errorf("serial without a file = %s, want %s", got, second)
	}

	f.replaceKeyAndCertificate(id, until)
	if got := currentSerial(t, reloader); got == second {
		t.Error("the certificate that fixes the fault is not used")
	}
}

// A node with an expired certificate starts, logs it and loads the renewed one. An expired
// certificate never replaces a valid one.
func TestExpiredCertificate(t *testing.T) {
	f := newCredentialFiles(t)
	f.replaceKeyAndCertificate(id, time.Now().Add(-time.Minute))
	reloader := f.openReloader()
	err := reloader.CheckValidity()
	if err == nil || !strings.Contains(err.Error(), "hutong province key rotate certificates") {
		t.Errorf("CheckValidity() = %v, want an error with what to do", err)
	}

	if n := strings.Count(f.log.String(), "reject this node"); n != 1 {
		t.Errorf("the log says %d times that the others refuse the node, want once: %s", n, f.log.String())
	}

	all := reloader.Deadlines()
	if len(all) != 2 {
		t.Fatalf("number of deadlines = %v, want 2", len(all))
	}

	if !all[0].NeedsRenewal(trust.TimeOf(time.Now())) {
		t.Error("NeedsRenewal() of the certificate = false, want true")
	}

	if all[1].NeedsRenewal(trust.TimeOf(time.Now())) {
		t.Error("NeedsRenewal() of the CA = true, want false")
	}

	f.replaceKeyAndCertificate(id, time.Now().Add(time.Hour))
	good := currentSerial(t, reloader)
	if err := reloader.CheckValidity(); err != nil {
		t.Errorf("CheckValidity() with the new certificate = %v, want nil", err)
	}

	f.replaceKeyAndCertificate(id, time.Now().Add(-time.Minute))
	if got := currentSerial(t, reloader); got != good {
		t.Error("a certificate that has ended took the place of a good one")
	}
}

// The CA file may contain two certificates during a replacement.
func TestTwoAuthorities(t *testing.T) {
	f := newCredentialFiles(t)
	reloader := f.openReloader()
	old := f.ca
	next, err := NewClusterCA(province, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	f.writeFile(f.cfg.CAFile, append(old.PEM(), next.PEM()...))
	first := currentSerial(t, reloader)
	f.ca = next
	f.replaceKeyAndCertificate(id, time.Now().Add(time.Hour))
	if got := currentSerial(t, reloader); got == first {
		t.Error("the certificate under the new CA is not used")
	}
}

func TestKeyFileWithoutPassphrase(t *testing.T) {
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}

	err = keyfile.SaveECDSA(filepath.Join(t.TempDir(), "key.pem"), keyclient.RoleSecret, key, keyfile.Protector{})
	if !errors.Is(err, keyfile.ErrNoPassphrase) {
		t.Errorf("SaveECDSA(no passphrase) = %v, want ErrNoPassphrase", err)
	}
}

func FuzzParse(f *testing.F) {
	ca, err := NewClusterCA(province, time.Now())
	if err != nil {
		f.Fatal(err)
	}

	f.Add(ca.PEM())
	f.Add(append(ca.PEM(), ca.PEM()...))
	f.Add([]byte("-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if all, err := ParseCertificates(text); (len(all) == 0) == (err == nil) {
			t.Errorf("ParseCertificates(%q) = %d certificates, %v, want some or an error", text, len(all), err)
		}
	})
}

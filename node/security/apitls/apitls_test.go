package apitls

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/testbed/httpstest"
)

func TestReloadKeepsOldCertificateUntilNewFilesAreValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		cfg := Config{
			CertFile: filepath.Join(dir, "c.pem"),
			KeyFile:  filepath.Join(dir, "k.pem"),
			Logger:   slog.New(slog.DiscardHandler),
		}
		if err := httpstest.WriteCertificate(cfg.CertFile, cfg.KeyFile, "first"); err != nil {
			t.Fatal(err)
		}

		f, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}

		second, secondKey := httpstest.NewCertificate("second", time.Now())
		expired, expiredKey := httpstest.NewCertificate("expired", time.Now().Add(-2*httpstest.Lifetime))
		for _, step := range []struct {
			name             string
			certificate, key []byte
			mode             os.FileMode
			want             string
		}{
			{"truncated", second[:200], secondKey, 0o600, "first"},
			{"another key", second, expiredKey, 0o600, "first"},
			{"expired", expired, expiredKey, 0o600, "first"},
			{"exposed key", second, secondKey, 0o644, "first"},
			{"good", second, secondKey, 0o600, "second"},
		} {
			err := errors.Join(
				os.WriteFile(cfg.CertFile, step.certificate, 0o600),
				os.WriteFile(cfg.KeyFile, step.key, 0o600),
				os.Chmod(cfg.KeyFile, step.mode),
			)
			if err != nil {
				t.Fatal(err)
			}

			time.Sleep(reload.MinCheckInterval) // fake time
			if got := f.currentKeyPair().Leaf.DNSNames[0]; got != step.want {
				t.Errorf("%s: the certificate is %s, want %s", step.name, got, step.want)
			}
		}
	})
}

//go:build integration

package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestLoginWarnsBeforeExpiry(t *testing.T) {
	const passphrase = "a passphrase for tests"
	t.Setenv(keyfile.PassphraseEnvVar, passphrase)
	t.Setenv(NodeVariable, "http://127.0.0.1:1")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())

	for name, test := range map[string]struct {
		age         time.Duration
		wantWarning bool
	}{
		"new":            {0, false},
		"nearly expired": {350 * 24 * time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				file := filepath.Join(t.TempDir(), "li.pem")
				protector := keyfile.Protector{Passphrase: []byte(passphrase), Rounds: bundle.PBKDF2Rounds}
				trusttest.Must(login.CreateCertificate(file, "li", 365, protector))
				time.Sleep(test.age)

				var stderr strings.Builder
				c := SetAction(Command("work", cobra.NoArgs, ""), func([]string) error { return nil })
				LoginFlags(c)
				root := Root(c)
				root.SetErr(&stderr)
				root.SetArgs([]string{"work", "--lang=en", "--login-province=310000", "--login", file})
				if err := root.Execute(); err != nil {
					t.Fatal(err)
				}

				if strings.Contains(stderr.String(), "expires at") != test.wantWarning {
					t.Errorf("standard error = %q, want a warning: %t", stderr.String(), test.wantWarning)
				}
			})
		})
	}
}

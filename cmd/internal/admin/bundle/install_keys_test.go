package bundle

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestInstallationNeverLosesTheNewestKey(t *testing.T) {
	const passphrase = "passphrase"
	newKeyFile := func(name, passphrase string) []byte {
		path := filepath.Join(t.TempDir(), name)
		if config.SubjectKey.Number(name) > 0 {
			trusttest.Must(keyfile.CreateSubjectKey(path, quickProtector(passphrase)))
		} else {
			key := trusttest.NewKey()
			trusttest.Must(0, keyfile.SaveSM2(path, keyclient.RoleStorage, key, quickProtector(passphrase)))
		}

		return trusttest.Must(os.ReadFile(path))
	}

	// In the bundle, "same" is the installed key, and "other" is a different key.
	for name, test := range map[string]struct {
		installed        string
		isUnreadable     bool
		same, other      string
		isRebuiltCluster bool
		wantErr          string
		wantKept         bool
	}{
		"a rotation":                      {installed: "secret-1.pem", same: "secret-1.pem", other: "secret-2.pem"},
		"the key has a different number":  {installed: "storage-2.pem", same: "storage-3.pem", other: "storage-2.pem"},
		"a different secret of that name": {installed: "secret-2.pem", other: "secret-2.pem", wantErr: "newest secret"},
		"an earlier encryption key": {
			installed: "encryption-2.pem",
			other:     "encryption-1.pem",
			wantErr:   "--old-node",
		},
		"only a later storage key":  {installed: "storage-2.pem", other: "storage-3.pem", wantErr: "newest storage"},
		"a different subject key":   {installed: "subject-1.pem", other: "subject-1.pem", wantErr: "missing subject"},
		"a different audit key":     {installed: "audit-2.pem", other: "audit-2.pem", wantErr: "newest audit"},
		"the next operator key":     {installed: "operator-1.pem", other: "operator-2.pem", wantKept: true},
		"an unlisted head key goes": {installed: "head-2.pem", wantKept: true},
		"an earlier passphrase": {
			installed:    "storage-1.pem",
			isUnreadable: true,
			other:        "storage-1.pem",
			wantKept:     true,
		},
		"a rebuilt cluster": {
			installed:        "secret-1.pem",
			other:            "secret-1.pem",
			isRebuiltCluster: true,
			wantKept:         true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			at := newInstalledTarget(t)
			at.AllowReplaceNode = test.isRebuiltCluster
			at.CheckConfig = func(cfg *config.Config) error {
				cfg.Keys.Passphrase = []byte(passphrase)
				return nil
			}

			installedKey := newKeyFile(test.installed, passphrase)
			if test.isUnreadable {
				installedKey = newKeyFile(test.installed, "earlier")
			}

			trusttest.Must(newBundle(t, func(b *Bundle) { b.Files[test.installed] = installedKey }).Install(at))
			result, err := newBundle(t, func(b *Bundle) {
				b.Files[test.same] = installedKey
				if test.other != "" {
					b.Files[test.other] = newKeyFile(test.other, passphrase)
				}

				delete(b.Files, "")
				if test.isRebuiltCluster {
					b.Cluster[0]++
				}
			}).Install(at)
			assertErrorContains(t, err, test.wantErr)
			if got := slices.Contains(result.KeptKeys, test.installed); got != test.wantKept {
				t.Errorf("KeptKeys = %q, want %s among them: %t", result.KeptKeys, test.installed, test.wantKept)
			}

			paths := []string{filepath.Join(at.Dir, test.installed), filepath.Join(at.Dir, test.same)}
			paths = append(paths, filepath.Join(result.KeptIn, test.installed))
			if !slices.ContainsFunc(paths, func(path string) bool {
				content, _ := os.ReadFile(path)
				return bytes.Equal(content, installedKey)
			}) {
				t.Errorf("none of %q has the installed key", paths)
			}
		})
	}
}

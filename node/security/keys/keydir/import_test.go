package keydir_test

import (
	"bytes"
	"encoding/pem"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var passphraseProtector = keyfile.Protector{Passphrase: []byte("a long random passphrase"), Rounds: 1000}

// files maps slash-separated paths to their contents.
type files map[string][]byte

// writeFiles creates the files in a new directory, and returns its path without symbolic links.
func writeFiles(t *testing.T, contents files) string {
	dir := trusttest.Must(filepath.EvalSymlinks(t.TempDir()))
	for name, content := range contents {
		path := filepath.Join(dir, name)
		trusttest.Must(0, os.MkdirAll(filepath.Dir(path), 0o700))
		trusttest.Must(0, os.WriteFile(path, content, 0o600))
	}

	return dir
}

func newEncryptedKey(t *testing.T, protector keyfile.Protector) []byte {
	path := filepath.Join(t.TempDir(), "key.pem")
	trusttest.Must(keydir.CreateKeyFile(path, keyclient.RoleHead, protector))
	return trusttest.Must(os.ReadFile(path))
}

func TestPlanImport(t *testing.T) {
	type roles = map[string]keyclient.Role

	key := newEncryptedKey(t, passphraseProtector)
	importedKey := pem.EncodeToMemory(&pem.Block{Type: "HUTONG WRAPPED KEY"})
	plain := []byte("not encrypted\n")

	for _, test := range []struct {
		name    string
		files   files
		path    string
		role    keyclient.Role
		want    roles
		wantErr string
	}{
		{
			name:  "a province's keys",
			files: files{"list-1.pem": key, "keys/head-2.pem": key, "config.pem": key, "nodes/n1/peer.pem": key},
			want: roles{
				"list-1.pem":        "list",
				"keys/head-2.pem":   "head",
				"config.pem":        "config",
				"nodes/n1/peer.pem": "secret",
			},
		},
		{
			name:  "the keys of CAs stay out of a node's reach",
			files: files{"ca.pem": key, "tlcp-ca.pem": key, "cluster-ca.pem": key, "https-ca.pem": key},
			want: roles{
				"ca.pem":         "ca",
				"tlcp-ca.pem":    "ca",
				"cluster-ca.pem": "offline-secret",
				"https-ca.pem":   "offline-secret",
			},
		},
		{
			name:  "an authority's keys",
			files: files{"credential.pem": key, "status.pem": key},
			want:  roles{"credential.pem": "credential", "status.pem": "status"},
		},
		{
			name:  "a national signer's key",
			files: files{"key.pem": key, "signer.json": plain},
			want:  roles{"key.pem": "national"},
		},
		{
			name:  "a licence store's key and token",
			files: files{"key.pem": key, "node.token": key},
			want:  roles{"key.pem": "secret", "node.token": "secret"},
		},
		{
			name:  "subject keys in a data directory",
			files: files{"subject-keys/0a1b.pem": key},
			want:  roles{"subject-keys/0a1b.pem": "secret"},
		},
		{
			name:  "a mirror keeps its own passphrase",
			files: files{"mirror/passphrase.pem": key, "mirror/peer.pem": key},
			want:  roles{"mirror/passphrase.pem": "offline-secret"},
		},
		{name: "certificates and backups stay", files: files{"head-certificate.pem": plain, "head-1.pem.bak": key}},
		{
			name:  "an interrupted import continues",
			files: files{"head-1.pem": importedKey, "head-2.pem": key},
			want:  roles{"head-2.pem": "head"},
		},
		{name: "a key with an unknown name", files: files{"mine.pem": key}, wantErr: "cannot infer the role"},
		{name: "key.pem without a hint", files: files{"key.pem": key}, wantErr: "cannot infer the role"},
		{name: "one role for a directory", files: files{"head-1.pem": key}, role: "list", wantErr: "single file"},
		{
			name:  "a single key with a role",
			files: files{"head.key": key},
			path:  "head.key",
			role:  "login",
			want:  roles{"head.key": "login"},
		},
		{
			name:  "a single plain token",
			files: files{"node.token": plain},
			path:  "node.token",
			role:  "secret",
			want:  roles{"node.token": "secret"},
		},
		{
			name:    "a plain token without a role",
			files:   files{"a.token": plain},
			path:    "a.token",
			wantErr: "--role secret",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := writeFiles(t, test.files)
			items, err := keydir.PlanImport(filepath.Join(dir, test.path), test.role)
			if test.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), test.wantErr) {
					t.Errorf("PlanImport() = %v, want an error with %q", err, test.wantErr)
				}

				return
			}

			got := roles{}
			for _, item := range items {
				got[filepath.ToSlash(trusttest.Must(filepath.Rel(dir, item.File)))] = item.Role
			}

			if err != nil || !maps.Equal(got, test.want) {
				t.Errorf("PlanImport() = %v, %v, want %v", got, err, test.want)
			}
		})
	}
}

func TestImportChangesAllFilesOrNone(t *testing.T) {
	protector := passphraseProtector
	protector.KeyServer = keyservertest.Start(t).Client
	key := newEncryptedKey(t, passphraseProtector)
	keyOfOtherPassphrase := newEncryptedKey(t, keyfile.Protector{Passphrase: []byte("a different one"), Rounds: 1000})
	dir := writeFiles(t, files{"head-1.pem": key, "head-2.pem": keyOfOtherPassphrase})
	path := filepath.Join(dir, "head-1.pem")
	want := trusttest.Must(keyfile.LoadSM2(path, passphraseProtector)).Public()
	items := trusttest.Must(keydir.PlanImport(dir, ""))

	if err := keydir.Import(items, protector); err == nil {
		t.Error("Import(a key with a different passphrase) = nil, want an error")
	}

	if !bytes.Equal(trusttest.Must(os.ReadFile(path)), key) {
		t.Error("the failed import changed a file")
	}

	if err := keydir.Import(items[:1], protector); err != nil {
		t.Fatalf("Import() = %v, want nil", err)
	}

	got, err := keyfile.LoadSM2(path, keyfile.Protector{KeyServer: protector.KeyServer})
	if err != nil {
		t.Fatalf("LoadSM2(without the passphrase) = %v, want nil", err)
	}

	if !got.Public().Equal(want) {
		t.Errorf("imported key = %v, want %v", got.Public(), want)
	}
}

//go:build integration

package scenarios_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A failed start names the problem and changes nothing, so the node starts once the problem is fixed.
func TestStartRefused(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()

	f, err := nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters:   []nodetest.ClusterPlan{{Province: home}, {Province: elsewhere}},
	})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})

	// Both nodes have a data directory, and the other one is running.
	n := f.Clusters[0].Nodes[0]
	other := f.Clusters[1].Nodes[0]
	if err := errors.Join(n.Start(), other.Start(), n.Stop()); err != nil {
		t.Fatal(err)
	}

	cfg, err := config.Load(n.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}

	otherCfg, err := config.Load(other.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}

	headKeyFile := cfg.Keys.HeadFiles[0]
	for _, test := range []struct {
		name        string
		injectFault func(t *testing.T) (fix func())
		want        error  // in the error's chain; nil: not looked at
		wantText    string // in the error's text
	}{
		{"the port of the interface is in use", occupyPort(n.APIAddress()), syscall.EADDRINUSE, "api.listen"},
		{"the port of Raft is in use", occupyPort(cfg.LocalMember().Address), nil, "address already in use"},
		{"the port of the federation is in use", occupyPort(cfg.Federation.Listen), nil, "address already in use"},
		{
			"a data directory of another cluster",
			editConfig(n, "cluster:", "dataDir: "+copyDataDirIdentity(t, otherCfg)+"\ncluster:"),
			consensus.ErrWrongDir,
			string(elsewhere),
		},
		{
			"a data directory from another national list",
			editConfig(n, cfg.NationalPin, strings.Repeat("f", 64)),
			consensus.ErrWrongDir,
			"national list",
		},
		{
			"a data directory that is not one",
			editConfig(n, "cluster:", "dataDir: ..\ncluster:"),
			consensus.ErrWrongDir,
			"empty directory",
		},
		{"a data directory that others can read", changeMode(cfg.DataDir, 0o755), consensus.ErrWrongDir, "chmod"},
		{
			"a head key that others can read",
			changeMode(headKeyFile, 0o644),
			keyfile.ErrExposed,
			"chmod 600 " + headKeyFile,
		},
		{"a head key that the group can read", changeMode(headKeyFile, 0o640), keyfile.ErrExposed, headKeyFile},
		{
			"a passphrase that others can read",
			changeMode(cfg.Keys.PassphraseFile, 0o604),
			keyfile.ErrExposed,
			cfg.Keys.PassphraseFile,
		},
		{
			"province settings that are none",
			overwriteFile(cfg.Path(config.SettingsFile), "{}"),
			nil,
			"hutong province pack",
		},
		{
			"a corrupt copy of the province settings",
			overwriteFile(livesettings.LocalCopyPath(cfg), "{"),
			nil,
			"delete it",
		},
		{"a wrong passphrase", overwriteFile(cfg.Keys.PassphraseFile, "another\n"), nil, "passphrase"},
		{"a head key that is none", overwriteFile(headKeyFile, "not a key\n"), nil, headKeyFile},
		{"no head key", overwriteFile(headKeyFile, ""), nil, headKeyFile},
		{
			"a peer key that is none",
			overwriteFile(cfg.Federation.IdentityFile, "not a key\n"),
			nil,
			cfg.Federation.IdentityFile,
		},
		{"an unknown key in the configuration", editConfig(n, "cluster:", "datadir: x\ncluster:"), nil, "datadir"},
	} {
		t.Run(test.name, func(t *testing.T) {
			fix := test.injectFault(t)
			err := n.Start()
			if errors.Is(test.want, consensus.ErrWrongDir) {
				if _, err := node.Check(trusttest.Must(config.Load(n.ConfigFile))); !errors.Is(err, test.want) {
					t.Errorf("Check() = %v, want %v", err, test.want)
				}
			}

			fix()
			switch {
			case err == nil:
				t.Fatalf("Start() = nil, want an error; stopping it: %v", n.Stop())
			case test.want != nil && !errors.Is(err, test.want):
				t.Errorf("Start() = %v, want %v", err, test.want)
			case !strings.Contains(err.Error(), test.wantText):
				t.Errorf("Start() = %v, want a text with %q", err, test.wantText)
			}

			text := err.Error()
			if strings.Contains(text, nodetest.Passphrase+"\n") || strings.Contains(text, "PRIVATE KEY-----") {
				t.Errorf("Start() = %v, which tells a secret", err)
			}
		})
	}

	if err := n.Start(); err != nil {
		t.Fatalf("Start() once all is fixed = %v, want nil", err)
	}

	if _, err := f.Clusters[0].WaitForLeader(ctx); err != nil {
		t.Error(err)
	}

	if err := n.Start(); err == nil {
		t.Error("Start() of a node that runs = nil, want an error")
	}
}

// copyDataDirIdentity copies the identity of another cluster's data directory into a new one.
func copyDataDirIdentity(t *testing.T, other *config.Config) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}

	entries, err := os.ReadDir(other.DataDir)
	if err != nil {
		t.Fatal(err)
	}

	for _, e := range entries {
		if e.Type().IsRegular() {
			err := os.WriteFile(
				filepath.Join(dir, e.Name()),
				[]byte(readFile(t, filepath.Join(other.DataDir, e.Name()))),
				0o600,
			)
			if err != nil {
				t.Fatal(err)
			}
		}
	}

	return dir
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

// occupyPort takes a port.
func occupyPort(address string) func(t *testing.T) func() {
	return func(t *testing.T) func() {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}

		return func() { l.Close() }
	}
}

// changeMode gives a file or folder other permissions.
func changeMode(path string, perm os.FileMode) func(t *testing.T) func() {
	return func(t *testing.T) func() {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}

		if err := os.Chmod(path, perm); err != nil {
			t.Fatal(err)
		}

		return func() { os.Chmod(path, info.Mode().Perm()) }
	}
}

// overwriteFile gives a file another content.
func overwriteFile(path, text string) func(t *testing.T) func() {
	return func(t *testing.T) func() {
		before := readFile(t, path)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		return func() { os.WriteFile(path, []byte(before), 0o600) }
	}
}

// editConfig changes the configuration of a node.
func editConfig(n *nodetest.Node, old, text string) func(t *testing.T) func() {
	return func(t *testing.T) func() {
		before := readFile(t, n.ConfigFile)
		if !strings.Contains(before, old) {
			t.Fatalf("the configuration of %s has no %q", n.Name, old)
		}

		return overwriteFile(n.ConfigFile, strings.Replace(before, old, text, 1))(t)
	}
}

//go:build integration

package bundle

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	configKey = trusttest.NewKey()
	otherKey  = trusttest.NewKey()
)

// packed returns a bundle of node-1 with serial 5 after change. The default signer is configKey.
func packed(t *testing.T, change func(*Bundle), signers ...*sm2sig.PrivateKey) *Bundle {
	t.Helper()
	text := "province: \"310000\"\nnode: a\ncluster: {members: [{id: a, address: 127.0.0.1:7100}]}\n" +
		"settingsKey: " + string(trusttest.Must(configKey.Public().MarshalText())) + "\nnationalPin: " +
		strings.Repeat("ab", 32) + "\n"
	b := &Bundle{
		Manifest: Manifest{
			Province:     "310000",
			Cluster:      trust.Digest{1},
			Name:         "node-1",
			Node:         "a",
			NationalList: 2,
			Serial:       5,
		},
		Files: map[string][]byte{config.NodeFile: []byte(text), "head-1.pem": []byte("one")},
	}
	if change != nil {
		change(b)
	}

	if signers == nil {
		signers = append(signers, configKey)
	}

	if err := b.Sign(signers...); err != nil {
		t.Fatal(err)
	}

	return b
}

func installedAt(t *testing.T) Target {
	t.Helper()
	at := Target{Dir: filepath.Join(t.TempDir(), "node"), CheckConfig: (*config.Config).CheckSignature}
	trusttest.Must(packed(t, nil).Install(at))
	return at
}

func filesOf(dir string) map[string]string {
	all := map[string]string{}
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path)
		all[path] = string(content)
		return nil
	})

	return all
}

func put(t *testing.T, text string, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestRefusedInstallationChangesNothing(t *testing.T) {
	other := func(b *Bundle) {
		b.Name = "node-2"
		b.Node = "b"
	}

	for want, c := range map[string]struct {
		bundle *Bundle
		target func(*Target)
	}{
		"for node-2, but":     {bundle: packed(t, other)},
		"for province 330000": {bundle: packed(t, func(b *Bundle) { b.Province = "330000" })},
		"for cluster":         {bundle: packed(t, func(b *Bundle) { b.Cluster[0]++ })},
		"national list 1, but": {bundle: packed(t, func(b *Bundle) {
			b.NationalList = 1
			b.Serial = 6
		})},
		"serial 4":                 {bundle: packed(t, func(b *Bundle) { b.Serial = 4 })},
		"is signed by key":         {bundle: packed(t, nil, otherKey)},
		"replaces config key":      {bundle: packed(t, nil, otherKey, configKey)},
		"config key is":            {packed(t, nil), func(at *Target) { at.PinnedKeyID = otherKey.Public().ID() }},
		"still contains data":      {packed(t, other), func(at *Target) { at.AllowReplaceNode = true }},
		"the node's data is in":    {packed(t, nil), func(at *Target) { at.DataHome = t.TempDir() }},
		"contains unrelated files": {packed(t, nil), func(at *Target) { at.DataHome = at.Dir }},
		"no such passphrase": {packed(t, func(b *Bundle) { b.Serial++ }), func(at *Target) {
			at.CheckConfig = func(*config.Config) error { return errors.New("no such passphrase") }
		}},
	} {
		at := installedAt(t)
		put(t, "state", at.Dir, "data", "file")
		if c.target != nil {
			c.target(&at)
		}

		before := filesOf(at.Dir)
		if _, err := c.bundle.Install(at); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Install() = %v, want %q", err, want)
		}

		if after := filesOf(at.Dir); !maps.Equal(before, after) {
			t.Errorf("%s: the directory became %q", want, after)
		}
	}
}

func TestAnotherClusterKeepsTheSubjectKeys(t *testing.T) {
	at := installedAt(t)
	trusttest.Must(packed(t, func(b *Bundle) { b.Files["subject-1.pem"] = []byte("old") }).Install(at))

	at.AllowReplaceNode = true
	rebuilt := packed(t, func(b *Bundle) {
		b.Cluster[0]++
		b.Files["subject-1.pem"] = []byte("new")
	})

	done := trusttest.Must(rebuilt.Install(at))
	if got := filesOf(at.Dir)[filepath.Join(done.KeptIn, "subject-1.pem")]; got != "old" {
		t.Errorf("the copy of subject-1.pem = %q, want the old key", got)
	}
}

func TestUpdateKeepsEditsAndRemovesKeys(t *testing.T) {
	at := installedAt(t)
	put(t, "edited\r\n", at.Dir, config.NodeFile)
	put(t, "mine", at.Dir, "sync.token")
	next := packed(t, func(b *Bundle) {
		delete(b.Files, "head-1.pem")
		b.Serial = 6
		b.Files["head-2.pem"] = []byte("two")
	})

	done := trusttest.Must(next.Install(at))
	if !slices.Equal(done.Removed, []string{"head-1.pem"}) || !slices.Equal(done.Edited, []string{config.NodeFile}) {
		t.Errorf("Install() = %+v, want head-1.pem removed and node.yaml edited", done)
	}

	files := filesOf(at.Dir)
	for path, want := range map[string]string{
		"head-1.pem":          "",
		"head-2.pem":          "two",
		"sync.token":          "mine",
		"edited-1/node.yaml":  "edited\r\n",
		"edited-1/head-1.pem": "",
	} {
		if got := files[filepath.Join(at.Dir, path)]; got != want {
			t.Errorf("%s = %q, want %q", path, got, want)
		}
	}

	trusttest.Must(next.Install(at))
	if !maps.Equal(files, filesOf(at.Dir)) {
		t.Error("a repetition changed the directory")
	}
}

func TestInterruptedInstallationIsRepeated(t *testing.T) {
	at := installedAt(t)
	next := packed(t, func(b *Bundle) {
		b.Serial = 6
		b.Files["head-1.pem"] = []byte("new")
		b.Files["peer.pem"] = []byte("new")
	})

	broken := at

	// its rename, the last but one, fails
	broken.CheckConfig = func(cfg *config.Config) error { return os.Remove(cfg.Path("peer.pem")) }
	if _, err := next.Install(broken); err == nil {
		t.Fatal("Install() succeeded without a staged file")
	}

	file := filepath.Join(at.Dir, config.NodeFile)
	if _, err := config.Load(file); err == nil || !strings.Contains(err.Error(), "`hutong node install` again") {
		t.Errorf("Load() of a mixture = %v, want a refusal", err)
	}

	if done := trusttest.Must(next.Install(at)); done.Edited != nil {
		t.Errorf("Edited = %q, want none", done.Edited)
	}

	trusttest.Must(config.Load(file))
}

func TestDataHomeIsRemembered(t *testing.T) {
	at := installedAt(t)
	disk := t.TempDir()
	put(t, "", disk, "lost+found", "file")
	for _, at.DataHome = range []string{disk, ""} {
		done := trusttest.Must(packed(t, nil).Install(at))
		cfg := trusttest.Must(config.Load(filepath.Join(at.Dir, config.NodeFile)))
		if want := filepath.Join(disk, "data"); done.DataDir != want || cfg.DataDir != want {
			t.Errorf("data directories = %s and %s, want %s", done.DataDir, cfg.DataDir, want)
		}
	}
}

func TestDeliberateChanges(t *testing.T) {
	at := installedAt(t)
	at.AllowNewConfigKey = true
	at.AllowReplaceNode = true
	trusttest.Must(packed(t, func(b *Bundle) { b.Serial = 6 }, otherKey, configKey).Install(at))
	if _, err := packed(t, nil).Install(at); err == nil {
		t.Error("the flags admitted an older bundle of the earlier key")
	}

	trusttest.Must(packed(t, func(b *Bundle) {
		b.Cluster[0] = 2
		b.Serial = 1
	}).Install(at))
}

func TestSignatureIsSwitchedOnAndOff(t *testing.T) {
	at := installedAt(t)
	done := trusttest.Must(packed(t, func(b *Bundle) {
		b.Files[config.NodeFile] = trusttest.Must(signedfile.Sign(
			b.Files[config.NodeFile],
			signedfile.Statement{Subject: "node/a", Serial: 5},
			configKey,
		))
	}).Install(at))
	if want := configKey.Public().ID().String() + ":5:node/a"; done.Pin != want {
		t.Errorf("Pin = %q, want %q", done.Pin, want)
	}

	cfg := trusttest.Must(config.LoadAndVerify(filepath.Join(at.Dir, config.NodeFile)))
	if err := cfg.SourceFile.Verifier.PersistSerials(); err != nil {
		t.Fatal(err)
	}

	done = trusttest.Must(packed(t, func(b *Bundle) { b.Serial++ }).Install(at))
	if done.Pin != "" || keydir.Exists(cfg.SerialsFile()) {
		t.Errorf("an unsigned bundle left the pin %q or the serials", done.Pin)
	}
}

func TestLinksAreNotFollowed(t *testing.T) {
	for name, target := range map[string]string{
		".lock":             "new",
		config.DataHomeFile: "secret",
		"head-1.pem":        "secret",
		ManifestFile:        "secret",
	} {
		at := installedAt(t)
		outside := t.TempDir()
		put(t, "/secret", outside, "secret")
		_ = os.Remove(filepath.Join(at.Dir, name))
		if runtime.GOOS == "windows" || os.Symlink(filepath.Join(outside, target), filepath.Join(at.Dir, name)) != nil {
			t.Skip("no links here")
		}

		before := filesOf(outside)
		_, err := packed(t, nil).Install(at)
		if err == nil || !strings.Contains(err.Error(), "link") || !maps.Equal(before, filesOf(outside)) {
			t.Errorf("Install() with a linked %s = %v, want a refusal that changes nothing outside", name, err)
		}
	}
}

func TestLostFileStopsTheNode(t *testing.T) {
	at := installedAt(t)
	b := packed(t, func(b *Bundle) { b.Files["storage-1.pem"] = []byte("key") })
	trusttest.Must(b.Install(at))
	trusttest.Must(0, os.Remove(filepath.Join(at.Dir, "storage-1.pem")))
	file := filepath.Join(at.Dir, config.NodeFile)
	_, err := config.LoadAndVerify(file)
	if err == nil || !strings.Contains(err.Error(), "storage-1.pem is missing from the installed bundle") {
		t.Errorf("LoadAndVerify() = %v, want the missing file named", err)
	}

	trusttest.Must(b.Install(at))
	trusttest.Must(config.LoadAndVerify(file))
}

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

// newBundle returns a bundle of node-1 with serial 5 after change. The default signer is configKey.
func newBundle(t *testing.T, change func(*Bundle), signers ...*sm2sig.PrivateKey) *Bundle {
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

func newInstalledTarget(t *testing.T) Target {
	t.Helper()
	at := Target{Dir: filepath.Join(t.TempDir(), "node"), CheckConfig: (*config.Config).CheckSignature}
	trusttest.Must(newBundle(t, nil).Install(at))
	return at
}

func readTree(dir string) map[string]string {
	all := map[string]string{}
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path)
		all[path] = string(content)
		return nil
	})

	return all
}

func writeFile(t *testing.T, text string, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// The target has node-1 of 310000 installed, with serial 5 and national list 2, signed by
// configKey. Each key of the table is the expected error text.
func TestRefusedInstallationChangesNothing(t *testing.T) {
	asNode2 := func(b *Bundle) {
		b.Name = "node-2"
		b.Node = "b"
	}

	for want, c := range map[string]struct {
		bundle *Bundle
		target func(*Target)
	}{
		"for node-2, but":     {bundle: newBundle(t, asNode2)},
		"for province 330000": {bundle: newBundle(t, func(b *Bundle) { b.Province = "330000" })},
		"for cluster":         {bundle: newBundle(t, func(b *Bundle) { b.Cluster[0]++ })},
		"national list 1, but": {bundle: newBundle(t, func(b *Bundle) {
			b.NationalList = 1
			b.Serial = 6
		})},
		"serial 4":                 {bundle: newBundle(t, func(b *Bundle) { b.Serial = 4 })},
		"is signed by key":         {bundle: newBundle(t, nil, otherKey)},
		"replaces config key":      {bundle: newBundle(t, nil, otherKey, configKey)},
		"config key is":            {newBundle(t, nil), func(at *Target) { at.PinnedKeyID = otherKey.Public().ID() }},
		"still contains data":      {newBundle(t, asNode2), func(at *Target) { at.AllowReplaceNode = true }},
		"the node's data is in":    {newBundle(t, nil), func(at *Target) { at.DataHome = t.TempDir() }},
		"contains unrelated files": {newBundle(t, nil), func(at *Target) { at.DataHome = at.Dir }},
		"no such passphrase": {newBundle(t, func(b *Bundle) { b.Serial++ }), func(at *Target) {
			at.CheckConfig = func(*config.Config) error { return errors.New("no such passphrase") }
		}},
	} {
		at := newInstalledTarget(t)
		writeFile(t, "state", at.Dir, "data", "file")
		if c.target != nil {
			c.target(&at)
		}

		before := readTree(at.Dir)
		if _, err := c.bundle.Install(at); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Install() = %v, want %q", err, want)
		}

		if after := readTree(at.Dir); !maps.Equal(before, after) {
			t.Errorf("%s: the directory became %q", want, after)
		}
	}
}

func TestAnotherClusterKeepsTheSubjectKeys(t *testing.T) {
	at := newInstalledTarget(t)
	trusttest.Must(newBundle(t, func(b *Bundle) { b.Files["subject-1.pem"] = []byte("old") }).Install(at))

	at.AllowReplaceNode = true
	rebuilt := newBundle(t, func(b *Bundle) {
		b.Cluster[0]++
		b.Files["subject-1.pem"] = []byte("new")
	})

	result := trusttest.Must(rebuilt.Install(at))
	if got := readTree(at.Dir)[filepath.Join(result.KeptIn, "subject-1.pem")]; got != "old" {
		t.Errorf("the copy of subject-1.pem = %q, want the old key", got)
	}
}

// An update saves a copy of an edited file, deletes a key that is no longer in the bundle, and
// leaves unrelated files alone. The target starts with the default bundle, which has serial 5,
// contains node.yaml and head-1.pem, and is signed by configKey.
func TestUpdateKeepsEditsAndRemovesKeys(t *testing.T) {
	at := newInstalledTarget(t)
	writeFile(t, "edited\r\n", at.Dir, config.NodeFile)
	writeFile(t, "mine", at.Dir, "sync.token")
	next := newBundle(t, func(b *Bundle) {
		delete(b.Files, "head-1.pem")
		b.Serial = 6
		b.Files["head-2.pem"] = []byte("two")
	})

	result := trusttest.Must(next.Install(at))
	if !slices.Equal(result.Removed, []string{"head-1.pem"}) {
		t.Errorf("result.Removed = %v, want [head-1.pem]", result.Removed)
	}

	if !slices.Equal(result.Edited, []string{config.NodeFile}) {
		t.Errorf("result.Edited = %v, want %v", result.Edited, []string{config.NodeFile})
	}

	files := readTree(at.Dir)
	for path, want := range map[string]string{
		"head-1.pem":          "",
		"head-2.pem":          "two",
		"sync.token":          "mine",
		"edited-1/node.yaml":  "edited\r\n",
		"edited-1/head-1.pem": "one", // it was the newest head key
	} {
		if got := files[filepath.Join(at.Dir, path)]; got != want {
			t.Errorf("%s = %q, want %q", path, got, want)
		}
	}

	trusttest.Must(next.Install(at))
	if !maps.Equal(files, readTree(at.Dir)) {
		t.Error("a repetition changed the directory")
	}
}

// A half-installed configuration does not load until the installation is repeated. The target
// starts with the default bundle, which has serial 5, contains node.yaml and head-1.pem, and is
// signed by configKey.
func TestInterruptedInstallationIsRepeated(t *testing.T) {
	at := newInstalledTarget(t)
	next := newBundle(t, func(b *Bundle) {
		b.Serial = 6
		b.Files["head-1.pem"] = []byte("new")
		b.Files["peer.pem"] = []byte("new")
	})

	broken := at

	// Removing the staged peer.pem makes the second to last rename fail.
	broken.CheckConfig = func(cfg *config.Config) error { return os.Remove(cfg.Path("peer.pem")) }
	if _, err := next.Install(broken); err == nil {
		t.Fatal("Install() succeeded without a staged file")
	}

	file := filepath.Join(at.Dir, config.NodeFile)
	if _, err := config.Load(file); err == nil || !strings.Contains(err.Error(), "`hutong node install` again") {
		t.Errorf("Load() of a mixture = %v, want a refusal", err)
	}

	if result := trusttest.Must(next.Install(at)); result.Edited != nil {
		t.Errorf("Edited = %q, want none", result.Edited)
	}

	trusttest.Must(config.Load(file))
}

// A second installation without DataHome keeps the disk that the first one named. A lost+found
// directory on that disk is no obstacle.
func TestDataHomeIsRemembered(t *testing.T) {
	at := newInstalledTarget(t)
	disk := t.TempDir()
	writeFile(t, "", disk, "lost+found", "file")
	for _, at.DataHome = range []string{disk, ""} {
		result := trusttest.Must(newBundle(t, nil).Install(at))
		cfg := trusttest.Must(config.Load(filepath.Join(at.Dir, config.NodeFile)))
		if want := filepath.Join(disk, "data"); result.DataDir != want || cfg.DataDir != want {
			t.Errorf("data directories = %s and %s, want %s", result.DataDir, cfg.DataDir, want)
		}
	}
}

// The flags allow a new config key and a different cluster, but never an older bundle. The target
// starts with the default bundle, which has serial 5, contains node.yaml and head-1.pem, and is
// signed by configKey.
func TestFlagsAllowNewKeyAndCluster(t *testing.T) {
	at := newInstalledTarget(t)
	at.AllowNewConfigKey = true
	at.AllowReplaceNode = true
	trusttest.Must(newBundle(t, func(b *Bundle) { b.Serial = 6 }, otherKey, configKey).Install(at))
	if _, err := newBundle(t, nil).Install(at); err == nil {
		t.Error("the flags admitted an older bundle of the earlier key")
	}

	trusttest.Must(newBundle(t, func(b *Bundle) {
		b.Cluster[0] = 2
		b.Serial = 1
	}).Install(at))
}

// Installing a signed node.yaml returns a pin. A later unsigned one returns none, and removes the
// stored serials.
func TestSignatureIsSwitchedOnAndOff(t *testing.T) {
	at := newInstalledTarget(t)
	result := trusttest.Must(newBundle(t, func(b *Bundle) {
		b.Files[config.NodeFile] = trusttest.Must(signedfile.Sign(
			b.Files[config.NodeFile],
			signedfile.Statement{Subject: "node/a", Serial: 5},
			configKey,
		))
	}).Install(at))
	if want := configKey.Public().ID().String() + ":5:node/a"; result.Pin != want {
		t.Errorf("Pin = %q, want %q", result.Pin, want)
	}

	cfg := trusttest.Must(config.LoadAndVerify(filepath.Join(at.Dir, config.NodeFile)))
	if err := cfg.SourceFile.Verifier.PersistSerials(); err != nil {
		t.Fatal(err)
	}

	result = trusttest.Must(newBundle(t, func(b *Bundle) { b.Serial++ }).Install(at))
	if result.Pin != "" {
		t.Errorf("after an unsigned bundle: Pin = %q, want none", result.Pin)
	}

	if keydir.Exists(cfg.SerialsFile()) {
		t.Error("after an unsigned bundle: the serials file still exists")
	}
}

func TestLinksAreNotFollowed(t *testing.T) {
	for name, target := range map[string]string{
		".lock":             "new",
		config.DataHomeFile: "secret",
		"head-1.pem":        "secret",
		ManifestFile:        "secret",
	} {
		at := newInstalledTarget(t)
		outside := t.TempDir()
		writeFile(t, "/secret", outside, "secret")
		_ = os.Remove(filepath.Join(at.Dir, name))
		if runtime.GOOS == "windows" || os.Symlink(filepath.Join(outside, target), filepath.Join(at.Dir, name)) != nil {
			t.Skip("no links here")
		}

		before := readTree(outside)
		_, err := newBundle(t, nil).Install(at)
		if err == nil || !strings.Contains(err.Error(), "link") {
			t.Errorf("Install() with a linked %s: got %v, want an error about the link", name, err)
		}

		if !maps.Equal(before, readTree(outside)) {
			t.Errorf("Install() with a linked %s: files outside the directory have changed", name)
		}
	}
}

func TestLostFileStopsTheNode(t *testing.T) {
	at := newInstalledTarget(t)
	b := newBundle(t, func(b *Bundle) { b.Files["storage-1.pem"] = []byte("key") })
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

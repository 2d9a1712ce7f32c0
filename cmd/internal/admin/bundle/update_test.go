package bundle

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func withFiles(names ...string) func(*Bundle) {
	return func(b *Bundle) {
		for _, name := range names {
			b.Files[name] = []byte(name)
		}
	}
}

// writeData gives the target the data directory of the default bundle's node, after change.
func writeData(t *testing.T, at Target, change func(*datadir.Identity)) {
	identity := datadir.Identity{
		Format:   3,
		Cluster:  trust.Digest{1},
		Province: "310000",
		Node:     "a",
		Pin:      trusttest.Must(trust.ParseDigest(strings.Repeat("ab", 32))),
	}
	change(&identity)
	writeFile(t, string(trusttest.Must(strictjson.Marshal(identity))), at.Dir, "data", "identity.json")
}

func assertErrorContains(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil {
		t.Errorf("error = %v, want none", err)
	}

	if want != "" && !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("error = %v, want one with %q", err, want)
	}
}

// The rows follow "Installing" in docs/formats/bundle.md.
func TestWhichBundleMayFollow(t *testing.T) {
	allowNewKey := func(_ *testing.T, at *Target) { at.AllowNewConfigKey = true }
	allowReplace := func(_ *testing.T, at *Target) { at.AllowReplaceNode = true }
	withData := func(change func(*datadir.Identity)) func(*testing.T, *Target) {
		return func(t *testing.T, at *Target) { writeData(t, *at, change) }
	}
	asPilot := func(id *datadir.Identity) { id.Pin = trust.Digest{9} }
	allowMove := func(t *testing.T, at *Target) {
		writeData(t, *at, asPilot)
		at.MoveData = func(*config.Config) error { return errors.New("the data was moved") }
		at.AllowNewConfigKey = true
	}
	asMirror := func(b *Bundle) { b.Mirror = true }

	for name, test := range map[string]struct {
		installed, next func(*Bundle)
		signers         []*sm2sig.PrivateKey // of next
		prepare         func(*testing.T, *Target)
		wantErr         string
	}{
		"a new secret": {
			installed: withFiles("secret-1.pem"),
			next:      withFiles("secret-1.pem", "secret-2.pem"),
		},
		"the old secret is gone": {
			installed: withFiles("secret-1.pem", "secret-2.pem"),
			next:      withFiles("secret-2.pem"),
		},
		"secret 10 follows secret 9": {installed: withFiles("secret-9.pem"), next: withFiles("secret-10.pem")},
		"an old copy brings back the stolen secret": {
			installed: withFiles("secret-1.pem", "secret-2.pem"),
			next:      withFiles("secret-1.pem"),
			wantErr:   "newest secret key, which is in secret-2.pem",
		},
		"a new config key does not excuse the stolen secret": {
			installed: withFiles("secret-2.pem"),
			next:      withFiles("secret-1.pem"),
			signers:   []*sm2sig.PrivateKey{otherKey, configKey},
			prepare:   allowNewKey,
			wantErr:   "newest secret key",
		},
		"a rebuilt cluster starts with secret 1": {
			installed: withFiles("secret-2.pem"),
			next: func(b *Bundle) {
				withFiles("secret-1.pem")(b)
				b.Cluster[0]++
			},
			prepare: allowReplace,
		},
		"a new config key starts the serials afresh": {
			next:    func(b *Bundle) { b.Serial = 1 },
			signers: []*sm2sig.PrivateKey{otherKey},
			prepare: allowNewKey,
		},
		"--replace with another province": {next: func(b *Bundle) { b.Province = "330000" }, prepare: allowReplace},
		"a mirror with the node's name":   {next: asMirror, wantErr: "retry with --replace"},
		"another federation numbers its own lists": {
			installed: withFiles(config.NationalFile),
			next: func(b *Bundle) {
				b.NationalList = 1
				b.Files[config.NationalFile] = []byte("another")
			},
		},
		"an earlier list of the same federation": {
			installed: withFiles(config.NationalFile),
			next: func(b *Bundle) {
				b.NationalList = 1
				withFiles(config.NationalFile)(b)
			},
			wantErr: "national list 1, but",
		},
		"the node's own data": {prepare: withData(func(*datadir.Identity) {})},
		"another node's data": {
			prepare: withData(func(id *datadir.Identity) { id.Node = "b" }),
			wantErr: "different node",
		},
		"another province's data": {
			prepare: withData(func(id *datadir.Identity) { id.Province = "330000" }),
			wantErr: "different node",
		},
		"a node's data for a mirror": {
			installed: asMirror,
			next:      asMirror,
			prepare:   withData(func(*datadir.Identity) {}),
			wantErr:   "different node",
		},
		"a mirror's data, which is never moved": {
			installed: asMirror,
			next:      asMirror,
			prepare: withData(func(id *datadir.Identity) {
				asPilot(id)
				id.Province = ""
				id.Node = ""
			}),
		},
		"a move":                     {prepare: allowMove, wantErr: "the data was moved"},
		"a move without a converter": {prepare: withData(asPilot), wantErr: "different federation"},
		"a move that a stranger has signed": {
			signers: []*sm2sig.PrivateKey{otherKey},
			prepare: allowMove,
			wantErr: "different federation",
		},
		"a move that the pinned key has not signed": {
			prepare: func(t *testing.T, at *Target) {
				allowMove(t, at)
				at.PinnedKeyID = otherKey.Public().ID()
			},
			wantErr: "different federation",
		},
		"a move after the manifest was deleted": {
			prepare: func(t *testing.T, at *Target) {
				allowMove(t, at)
				trusttest.Must(0, os.Remove(filepath.Join(at.Dir, ManifestFile)))
			},
			wantErr: "different federation",
		},
		"a corrupt manifest": {
			prepare: func(t *testing.T, at *Target) { writeFile(t, "{", at.Dir, ManifestFile) },
			wantErr: "delete the corrupt file",
		},
		"--dir is the key directory": {
			prepare: func(t *testing.T, at *Target) { writeFile(t, "", at.Dir, "keys", "list-1.pem") },
			wantErr: "is a key directory",
		},
		"--data-dir is a disk with the node's own directories": {
			prepare: func(t *testing.T, at *Target) {
				at.DataHome = t.TempDir()
				for _, name := range []string{"data", "data.before-move", "data-audit"} {
					writeFile(t, "", at.DataHome, name, "file")
				}
			},
		},
		"--data-dir does not exist yet": {
			prepare: func(t *testing.T, at *Target) { at.DataHome = filepath.Join(t.TempDir(), "hutong") },
		},
		"--data-dir contradicts dataDir": {
			next: func(b *Bundle) {
				b.Files[config.NodeFile] = append(b.Files[config.NodeFile], "dataDir: /srv/a\n"...)
			},
			prepare: func(t *testing.T, at *Target) { at.DataHome = t.TempDir() },
			wantErr: "omit --data-dir",
		},
	} {
		t.Run(name, func(t *testing.T) {
			at := Target{Dir: filepath.Join(t.TempDir(), "node"), CheckConfig: (*config.Config).CheckSignature}
			trusttest.Must(newBundle(t, test.installed).Install(at))
			if test.prepare != nil {
				test.prepare(t, &at)
			}

			_, err := newBundle(t, test.next, test.signers...).Install(at)
			assertErrorContains(t, err, test.wantErr)
		})
	}
}

func TestNodeLearnsWhichBundleIsInstalled(t *testing.T) {
	at := newInstalledTarget(t)
	installedState := func() *api.BundleState {
		return trusttest.Must(config.LoadAndVerify(filepath.Join(at.Dir, config.NodeFile))).SourceFile.Bundle
	}
	if got := installedState(); got != nil {
		t.Errorf("state of a bundle without a digest of its inputs = %v, want nil", got)
	}

	b := newBundle(t, func(b *Bundle) {
		b.Origins = []FileDigest{{"head-1.pem", trust.Digest{1}}, {config.InputsOrigin, trust.Digest{2}}}
	})
	trusttest.Must(b.Install(at))
	want := api.BundleState{Serial: 5, Inputs: trust.Digest{2}}
	if got := installedState(); got == nil || *got != want {
		t.Errorf("state = %v, want %v", got, want)
	}

	if got := b.Inputs(); got != want.Inputs {
		t.Errorf("Inputs() = %s, want %s", got, want.Inputs)
	}
}

func TestWhichFilesAreKept(t *testing.T) {
	for name, test := range map[string]struct {
		next         func(*Bundle)
		wantKeptKeys []string
	}{
		"the subject key stays":      {withFiles("subject-1.pem"), nil},
		"the subject key is missing": {nil, []string{"subject-1.pem"}},
	} {
		at := newInstalledTarget(t)
		trusttest.Must(newBundle(t, withFiles("subject-1.pem")).Install(at))
		result := trusttest.Must(newBundle(t, test.next).Install(at))
		if !slices.Equal(result.KeptKeys, test.wantKeptKeys) {
			t.Errorf("%s: KeptKeys = %q, want %q", name, result.KeptKeys, test.wantKeptKeys)
		}

		if got, want := result.KeptIn != "", test.wantKeptKeys != nil; got != want {
			t.Errorf("%s: KeptIn = %q, want a directory: %t", name, result.KeptIn, want)
		}
	}
}

func TestFormerDataIsMentionedOnlyByTheMove(t *testing.T) {
	at := newInstalledTarget(t)
	moved := newBundle(t, withFiles(config.NationalFile))
	writeFile(t, "", at.Dir, "data"+datadir.BeforeMoveSuffix, "file")
	for _, want := range []bool{true, false} {
		if got := trusttest.Must(moved.Install(at)).FormerData; (got != "") != want {
			t.Errorf("FormerData = %q, want a directory: %t", got, want)
		}
	}
}

func TestHugeFileInTheNodesDirectoryIsNotRead(t *testing.T) {
	at := newInstalledTarget(t)
	trusttest.Must(0, os.Truncate(filepath.Join(at.Dir, "head-1.pem"), keydir.MaxFileBytes+1))
	_, err := newBundle(t, nil).Install(at)
	assertErrorContains(t, err, "too large to be a node's file")
}

func TestDataHomeIsCreatedOnlyOnRequest(t *testing.T) {
	for _, isRequested := range []bool{false, true} {
		dataHome := filepath.Join(t.TempDir(), "disk", "hutong")
		at := Target{Dir: t.TempDir(), CheckConfig: (*config.Config).CheckSignature}
		if isRequested {
			at.DataHome = dataHome
		}

		trusttest.Must(newBundle(t, func(b *Bundle) {
			b.Files[config.NodeFile] = fmt.Appendf(b.Files[config.NodeFile], "dataDir: %s/data\n", dataHome)
		}).Install(at))
		if got := keydir.Exists(dataHome); got != isRequested {
			t.Errorf("with --data-dir: %t; the directory exists: %t", isRequested, got)
		}
	}
}

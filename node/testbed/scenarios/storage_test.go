//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// readAllFiles returns the contents of all files below dir, by path.
func readAllFiles(dir string) map[string][]byte {
	return filesContaining(dir, "")
}

// filesContaining returns the contents of the files below dir that contain text, by path.
func filesContaining(dir, text string) map[string][]byte {
	found := map[string][]byte{}
	return trusttest.Must(found, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if data := trusttest.Must(os.ReadFile(path)); bytes.Contains(data, []byte(text)) {
				found[path] = data
			}
		}

		return err
	}))
}

// A cluster switches encryption on, one node at a time. An officer's name and a subject are on its
// disks before, and gone afterwards.
func TestEncryptingACluster(t *testing.T) {
	t.Parallel()
	const allowPlaintext = true
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		const name = "欧阳示例"
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
			{
				Province:    home,
				NodeCount:   3,
				Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{licence}, Operated: true}},
			},
		}})
		nodes := f.Nodes()
		police := f.Provinces[home].Authorities[0]
		key := filepath.Join(t.TempDir(), "storage.pem")
		first := nodes[0]
		trusttest.Must(keydir.CreateKeyFile(key, keyclient.RoleStorage, nodetest.Protector))
		o := officers{
			T:         t,
			authority: police,
			li: officer{
				t,
				first,
				trusttest.Must(first.AddToken(access.Principal{Name: name, Authority: police.Code})),
			},
		}
		must(f.PublishAll(ctx))
		o.li.waitFor("the token is loaded", func() bool { return o.li.call("authority", nil, nil) == "ok" })
		code, handle := police.Issue()
		var h api.History
		o.li.assertCall("ok", "credentials/history", api.HistoryRequest{Handle: hex.EncodeToString(handle[:])}, &h)
		subject := string(h.Subject[:row.SubjectPrefixSize])
		records := filepath.Join(first.DataDir(), "records")
		verifyAndPropose := func() string {
			o.li.waitFor("a verdict", func() bool {
				v, err := first.Client.Verify(ctx, verdict.Request{Credential: code})
				return err == nil && v.Result == verdict.Valid
			})

			return o.propose(o.statusChange(o.newCredential(), "revoked"))
		}

		proposal := verifyAndPropose()
		must(first.Stop())
		plain := filesContaining(records, subject)
		if len(plain) == 0 {
			t.Fatal("the search does not find the subject in the unencrypted usage records")
		}

		if len(filesContaining(first.DataDir(), name)) < 2 {
			t.Fatal("the search does not find the name in both the unencrypted state and the Raft log")
		}

		for _, n := range nodes {
			must(n.Stop())
			n.Config.Keys.StorageFiles = []string{key}
			must(n.WriteConfig())
			trusttest.Must(node.EncryptStorage(trusttest.Must(config.Load(n.ConfigFile)), allowPlaintext))
			must(n.Start())
			verifyAndPropose()
		}

		var p api.Proposal
		o.li.assertCall("ok", proposal, nil, &p)
		if p.Proposer != name {
			t.Errorf("proposer = %q, want %q", p.Proposer, name)
		}

		for _, n := range nodes {
			must(n.Stop())
			for _, secret := range []string{name, subject, police.Code} {
				for path := range filesContaining(n.DataDir(), secret) {
					// The history of trust lists names authorities, but no person or credential.
					if dir := filepath.Base(filepath.Dir(path)); secret != police.Code || dir != "changes" {
						t.Errorf("%s contains %q", path, secret)
					}
				}
			}
		}

		// A plain file among the records is refused, and the node discards nothing.
		for path, data := range plain {
			must(os.WriteFile(path, data, 0o600))
			must(first.Start())
			must(first.Stop())
			_, err := node.Check(trusttest.Must(config.Load(first.ConfigFile)))
			if err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("Check() = %v, want a refusal of %s", err, path)
			}

			must(os.Remove(path))
		}

		// A changed byte in the state keeps the node from starting.
		logs := trusttest.Must(filepath.Glob(filepath.Join(first.DataDir(), "state", "*", "*.log")))
		path := logs[len(logs)-1]
		data := trusttest.Must(os.ReadFile(path))
		data[len(data)/2] ^= 1
		must(os.WriteFile(path, data, 0o600))
		err := first.Start()
		stop, ok := errors.AsType[*consensus.StopError](err)
		if !ok {
			t.Fatalf("Start() = %v, want a StopError", err)
		}

		if stop.Code != consensus.ExitCorruptState {
			t.Errorf("exit code = %v, want %v", stop.Code, consensus.ExitCorruptState)
		}

		if !strings.Contains(err.Error(), path) {
			t.Errorf("Start() = %v, want an error that names %s", err, path)
		}
	})
}

// Without its key server a node writes backups but does not start, and it keeps its data. The key
// server has a real socket, so the test runs on the real clock.
func TestStorageOutlivesTheKeyServer(t *testing.T) {
	h := keyservertest.Start(t)
	key := filepath.Join(t.TempDir(), "storage.pem")
	trusttest.Must(keydir.CreateKeyFile(key, keyclient.RoleStorage, keyfile.Protector{KeyServer: h.Client}))
	n := nodetest.StartForTest(t, t.Context(), nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
		Province: home,
		Configure: func(c *config.Config) {
			c.Keys.Server = h.Socket
			c.Keys.StorageFiles = []string{key}
		},
	}}}).Nodes()[0]

	token := trusttest.Must(n.AddOperator("backup"))
	h.Stop()
	var saved bytes.Buffer
	trusttest.Must(n.Client.Snapshot(t.Context(), token, &saved))
	trusttest.Must(0, n.Stop())
	before := readAllFiles(n.DataDir())
	err := n.Start()
	if !errors.Is(err, sm2sig.ErrUnavailable) {
		t.Fatalf("Start() = %v, want ErrUnavailable", err)
	}

	if !maps.EqualFunc(before, readAllFiles(n.DataDir()), bytes.Equal) {
		t.Fatal("the failed start changed the data directory")
	}

	h.Restart()
	_, _, err = backup.Inspect(&saved, store.DiskFS, t.TempDir(), trusttest.Must(node.OpenStorageKeys(&n.Config)))
	if err := errors.Join(err, n.Start()); err != nil {
		t.Fatal(err)
	}
}

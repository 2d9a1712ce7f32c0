//go:build integration

package bundle

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestPack(t *testing.T) {
	f := trusttest.Must(nodetest.New(nodetest.Plan{Sockets: true, Dir: t.TempDir(), Clusters: []nodetest.ClusterPlan{{Province: "310000", Nodes: 3, TLS: true}}}))
	o := Options{Guard: nodetest.Guard}
	var files []string
	for _, n := range f.Nodes() {
		n.ConfigFile = filepath.Join(filepath.Dir(n.ConfigFile), n.Config.Node+".yaml")
		n.Config.Federation.Listen = "127.0.0.1:720" + strings.TrimPrefix(n.Config.Node, "node-")
		if err := n.Configure(); err != nil {
			t.Fatal(err)
		}
		files = append(files, n.ConfigFile)
	}

	for _, c := range []struct{ from, to, want string }{
		{"node-1 node-2", "node-2 node-1", "port 7201 of the pod hutong-1"},
		{"replicas: 3", "replicas: 2", "want 3 or 5"},
		{"replicas: 3", "replicas: 5", "has 5 replicas"},
		{"node-1 node-2", "node-1 node-1", "the province has the nodes"},
		{"secretName: hutong-0", "secretName: other", "no volume"},
		{"mountPath: /run/hutong,", "mountPath: /run/hut,", "no volume for /run/hutong/passphrase"},
		{"kind: StatefulSet", "kind: Deployment", "0 StatefulSets"},
	} {
		m, err := ReadDeployment([]byte(strings.Replace(manifest, c.from, c.to, 1)))
		if err == nil {
			_, err = m.Secrets(files, o)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("a manifest with %q: %v, want %q", c.to, err, c.want)
		}
	}
	for name, bad := range map[string]Options{
		"wrong passphrase": {Guard: keyfile.Under("wrong")},
		"too few hosts":    {Guard: o.Guard, ClusterHosts: []string{"a"}},
		"malformed range":  {Guard: o.Guard, Allow: []string{"all"}},
	} {
		if _, err := Pack(files[0], bad); err == nil {
			t.Errorf("%s: Pack() succeeded", name)
		}
	}

	n, dir := trusttest.Must(Pack(files[0], o)), t.TempDir()
	const want = "access.yaml cluster-ca.pem cluster-key.pem cluster.pem head-310000.pem node.yaml operator.pem peer.pem secret.pem"
	if got := strings.Join(slices.Sorted(maps.Keys(n.Files)), " "); got != want {
		t.Errorf("packed %s, want %s", got, want)
	}
	if err := n.Write(dir); err != nil {
		t.Fatal(err)
	}
	passphrase := trusttest.Must(NodePassphrase(trusttest.Must(config.Load(files[1])), o.Guard.Passphrase))
	os.RemoveAll(f.Clusters[0].Dir)
	cfg := trusttest.Must(config.Load(filepath.Join(dir, configFile)))
	cfg.DataDir = filepath.Join(dir, "data")
	cfg.Keys.PassphraseFile, cfg.Keys.Passphrase = "", o.Guard.Passphrase
	if _, err := node.Check(cfg); err == nil {
		t.Error("the packed keys have the passphrase of the offline keys")
	}
	cfg.Keys.Passphrase = []byte(passphrase)
	if opened, err := node.Check(cfg); !opened || err != nil {
		t.Errorf("Check() without the key directory = %v, %v, want opened keys", opened, err)
	}
}

//go:build integration

package bundle

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var manifest = string(trusttest.Must(os.ReadFile("../../../../deploy/kubernetes/hutong.yaml")))

// The manifest has no key server, so its pods could never start.
func TestManifestWithoutKeyServer(t *testing.T) {
	b := &Bundle{
		Manifest: Manifest{Name: "node-1"},
		Files:    map[string][]byte{config.PeerKeyFile: []byte("-----BEGIN HUTONG WRAPPED KEY-----")},
	}
	cfg := &config.Config{Federation: config.Federation{Listen: "0.0.0.0:7200"}}
	err := trusttest.Must(ReadKubernetesManifest([]byte(manifest))).checkNodeResources(b, cfg)
	if err == nil || !strings.Contains(err.Error(), config.KeyServerSocket) {
		t.Errorf("checkNodeResources() = %v, want a refusal that names the socket", err)
	}

	mounted := strings.Replace(manifest, "mountPath: /run/hutong,", "mountPath: /run/hutong-keys/,", 1)
	if err := trusttest.Must(ReadKubernetesManifest([]byte(mounted))).checkNodeResources(b, cfg); err != nil {
		t.Errorf("checkNodeResources() with a volume for the socket = %v", err)
	}
}

func FuzzReadDeployment(f *testing.F) {
	f.Add([]byte(manifest))
	f.Fuzz(func(t *testing.T, text []byte) {
		if m, err := ReadKubernetesManifest(text); err == nil && m.statefulSet.Spec.Replicas < 3 {
			t.Errorf("accepted %d replicas", m.statefulSet.Spec.Replicas)
		}
	})
}

package bundle

import (
	"os"
	"slices"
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

func TestManifestMustFitTheProvince(t *testing.T) {
	nodeBundle := newBundle(t, func(b *Bundle) {
		b.Files[config.NodeFile] = append(b.Files[config.NodeFile], "federation: {listen: \"0.0.0.0:7200\"}\n"...)
	})
	mirrorBundle := &Bundle{Manifest: Manifest{Name: "pudong", Mirror: true}}
	writeSecrets := func(text string) ([]byte, error) {
		m, err := ReadKubernetesManifest([]byte(text))
		if err != nil {
			return nil, err
		}

		if _, err := m.PodHosts([]string{"node-3", "node-1", "node-2"}); err != nil {
			return nil, err
		}

		return m.MarshalSecrets([]*Bundle{nodeBundle, mirrorBundle})
	}

	secrets := string(trusttest.Must(writeSecrets(manifest)))
	for _, name := range []string{`"hutong-0"`, `"hutong-mirror-pudong"`} {
		if !strings.Contains(secrets, name) {
			t.Errorf("there is no Secret %s", name)
		}
	}

	for name, test := range map[string]struct{ old, new, wantErr string }{
		"no StatefulSet":           {"kind: StatefulSet", "kind: Deployment", "found 0 StatefulSets"},
		"four replicas":            {"replicas: 3", "replicas: 4", "must have 3 or 5"},
		"scaled to five":           {"replicas: 3", "replicas: 5", "but the province has the nodes"},
		"a replaced node is named": {"node-3", "node-4", "but the province has the nodes"},
		"no volume":                {"secretName: hutong-0", "secretName: other", "no volume for the Secret hutong-0"},
		"no passphrase":            {"mountPath: /run/hutong,", "mountPath: /run/hut,", "mount no volume for"},
		"another port":             {"7200", "7300", "no Service exposes port 7200"},
		"no Service for the pod":   {"pod-name: hutong-0", "pod-name: other", "no Service exposes port 7200"},
		"a huge file":              {"kind: StatefulSet", "#" + strings.Repeat(" ", config.MaxFileBytes), "exceeds"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := writeSecrets(strings.ReplaceAll(manifest, test.old, test.new))
			assertErrorContains(t, err, test.wantErr)
		})
	}
}

func TestCertificatesNameOnlyTheServicesOfAllPods(t *testing.T) {
	const services = `
---
{kind: Service, metadata: {name: portal, namespace: sh}, spec: {selector: {app: hutong}}}
---
{kind: Service, metadata: {name: plain}, spec: {selector: {app: hutong}}}
---
{kind: Service, metadata: {name: cluster}, spec: {selector: {app: hutong}}}
---
{kind: Service, metadata: {name: other}, spec: {selector: {app: nginx}}}
---
{kind: Service, metadata: {name: external}}
`
	const statefulSet = `{kind: StatefulSet, spec: {replicas: 3, serviceName: cluster, ` +
		`template: {metadata: {labels: {app: hutong}}}}}`
	got := trusttest.Must(ReadKubernetesManifest([]byte(statefulSet + services))).ServiceHosts()
	want := []string{"portal", "portal.sh", "portal.sh.svc", "portal.sh.svc.cluster.local", "plain"}
	if !slices.Equal(got, want) {
		t.Errorf("ServiceHosts() = %q, want %q", got, want)
	}
}

func TestContainerListensOnItsOwnAddresses(t *testing.T) {
	for name, test := range map[string]struct {
		address    string
		isPrivate  bool
		wantListen string // empty for the member's address
	}{
		"an address of the host":           {"10.31.0.1:7100", false, "0.0.0.0:7100"},
		"an address of the container":      {"172.18.0.2:7100", true, ""},
		"a pod's name, which may be stale": {"hutong-0.hutong-cluster:7100", true, "0.0.0.0:7100"},
	} {
		cfg := &config.Config{Node: "a", Federation: config.Federation{Listen: "10.31.0.1:7200"}}
		cfg.Cluster.Members = []config.Member{{ID: "a", Address: test.address}}
		cfg.API.Console = new(config.Console)
		ConfigureForContainer(cfg, test.isPrivate)

		got := []string{cfg.Cluster.Listen, cfg.Federation.Listen, cfg.API.Listen, cfg.API.Console.Listen}
		if want := []string{test.wantListen, "0.0.0.0:7200", "0.0.0.0:8100", "0.0.0.0:8101"}; !slices.Equal(got, want) {
			t.Errorf("%s: listens on %q, want %q", name, got, want)
		}
	}

	mirror := &config.Config{Mirror: new(config.Mirror)}
	ConfigureForContainer(mirror, false)
	if mirror.Federation.Listen != "" {
		t.Errorf("a mirror listens for other provinces on %q", mirror.Federation.Listen)
	}
}

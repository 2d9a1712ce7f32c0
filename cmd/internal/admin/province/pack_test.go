package province_test

import (
	"bytes"
	"crypto/x509"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func (w *world) openBundle(name string) *bundle.Bundle {
	return trusttest.Must(bundle.Open(w.province.BundleFile(name)))
}

func (w *world) assertBundleFiles(name, want string) {
	w.t.Helper()
	b := w.openBundle(name)
	if got := strings.Join(slices.Sorted(maps.Keys(b.Files)), " "); got != want {
		w.t.Errorf("%s has %s, want %s", name, got, want)
	}

	for file, content := range b.Files {
		if bundle.IsSecret(file, content) && keyfile.ProtectionOf(content) == keyfile.Unencrypted {
			w.t.Errorf("%s has %s in clear", name, file)
		}
	}
}

// A node's bundle has the expected files, the store's token and that node's own settings. Its keys
// do not use the key directory's passphrase.
func TestContentOfABundle(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.writeFile(
		province.SettingsFile,
		"\ufeffnodes:\r\n  all: {log: {level: warn}}\r\n  310000-2:\r\n    log: {level: debug}\r\n  typo: {}\r\n"+
			"stores:\r\n- {dialect: adapter, address: 'https://store.example'}\r\n",
	)
	trusttest.Must(w.province.ImportNationalList(w.signNationalList()))
	_, err := w.province.WriteBundles(protector, time.Now(), nil)
	if err == nil || !strings.Contains(err.Error(), "store-1.token") {
		t.Errorf("WriteBundles() without the store's token = %v, want its file named", err)
	}

	const token = "the-token-of-the-store"
	w.writeFile("store-1.token", token)
	if _, err := w.province.WriteBundles(keyfile.WithPassphrase("wrong"), time.Now(), nil); err == nil {
		t.Error("WriteBundles() accepts a wrong passphrase")
	}

	cfg := w.installAndLoadConfig("node-1")
	w.assertBundleFiles(
		"node-1",
		"audit-1.pem cluster-ca.pem cluster-key.pem cluster.pem encryption-1.pem head-1.pem https-key.pem https.pem manifest.json "+
			"national.json node.yaml operator-1.pem peer.pem secret-1.pem settings.json storage-1.pem store-1.token subject-1.pem",
	)
	got, err := keyfile.LoadSecret(cfg.Path("store-1.token"), keyfile.Protector{Passphrase: cfg.Keys.Passphrase})
	if string(got) != token {
		t.Errorf("the store's token = %q, %v, want %q", got, err, token)
	}

	if second := w.installAndLoadConfig("node-2"); cfg.Log.Level != "warn" || second.Log.Level != "debug" {
		t.Errorf("log levels = %s and %s, want that of all nodes and that of the second",
			cfg.Log.Level, second.Log.Level)
	}

	if got := w.province.UnusedSettingsSections(); !slices.Equal(got, []string{"typo"}) {
		t.Errorf("UnusedSettingsSections() = %q, want typo", got)
	}

	cfg.Keys.Passphrase = protector.Passphrase
	if _, err := node.Check(cfg); err == nil {
		t.Error("the keys in a bundle have the passphrase of the key directory")
	}
}

// After six kinds of key are rotated, the bundle has the new keys and an unchanged head key, and is
// signed by the old and the new config key. Packing again changes nothing.
func TestRotationWritesOnlyWhatChanged(t *testing.T) {
	w := newWorld(t, province.Options{SignedConfiguration: true})
	w.joinFederation()
	p := w.province
	before := w.openBundle("node-1")
	for _, kind := range []province.KeyKind{
		province.SubjectKey,
		province.EncryptionKey,
		province.StorageKey,
		province.AuditKey,
		province.SecretKey,
		province.ConfigKey,
	} {
		if _, err := p.RotateKey(kind, "", keyfile.WithPassphrase("wrong"), now); err == nil {
			t.Errorf("RotateKey(%s) accepts a wrong passphrase", kind)
		}

		trusttest.Must(p.RotateKey(kind, "", protector, now))
	}

	secret := p.Keys[slices.IndexFunc(p.Keys, func(k province.Key) bool { return k.Kind == province.SecretKey })]
	_, err := p.DroppableKeyKind(secret.ID.Short())
	if err == nil || !strings.Contains(err.Error(), "secret-1.pem out of the key directory") {
		t.Errorf("DroppableKeyKind(the old secret) = %v, want the advice to move its file", err)
	}

	trusttest.Must(0, os.Remove(filepath.Join(p.Dir(), "keys/secret-1.pem"))) // destroyed
	cfg := w.installAndLoadConfig("node-1")
	after := w.openBundle("node-1")
	w.assertBundleFiles(
		"node-1",
		"audit-2.pem cluster-ca.pem cluster-key.pem cluster.pem encryption-1.pem encryption-2.pem head-1.pem https-key.pem https.pem "+
			"manifest.json national.json node.yaml operator-1.pem peer.pem secret-2.pem settings.json storage-1.pem storage-2.pem subject-1.pem subject-2.pem",
	)
	if after.Serial <= before.Serial {
		t.Errorf("after.Serial = %v, want more than %v", after.Serial, before.Serial)
	}

	if !bytes.Equal(after.Files["head-1.pem"], before.Files["head-1.pem"]) {
		t.Error("head-1.pem has changed, although its key was not rotated")
	}

	if !after.Keys[0].Equal(p.ConfigPublicKey()) || !after.IsSignedBy(before.Keys[0].ID()) {
		t.Errorf("the bundle is signed by %v, want the new config key and the old one", after.Keys)
	}

	written := trusttest.Must(p.WriteBundles(protector, time.Now(), func(name string) bool { return name == "node-1" }))
	if len(written) != 1 {
		t.Fatalf("WriteBundles(node-1): len(written) = %v, want 1", len(written))
	}

	if written[0].Changed {
		t.Fatal("WriteBundles(node-1): written[0].Changed = true, want false")
	}

	if written[0].HasNewPassphrase {
		t.Fatal("WriteBundles(node-1): written[0].HasNewPassphrase = true, want false")
	}

	trusttest.Must(0, w.openBundle("node-1").Unpack(cfg.Dir))
	cfg = w.installAndLoadConfig("node-1")
	cfg.SourceFile.Pin = written[0].Pin
	opened, err := node.Check(cfg)
	if err != nil {
		t.Fatalf("node.Check(): %v", err)
	}

	if !opened {
		t.Error("node.Check(): opened = false, want true")
	}

	if err := cfg.CheckSignature(); err != nil {
		t.Errorf("CheckSignature() = %v, want nil", err)
	}
}

// A mirror's bundle has no key or certificate that would let it act as a node. Its token survives
// an update, but not removal and readmission.
func TestBundleOfAMirror(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	p := w.province
	principal := access.Principal{Name: "pudong", Address: "https://10.31.5.1:8100/"}
	for _, name := range []string{"node-1", "310000-4", "all", "../x"} {
		if _, err := p.PutMirror(access.Principal{Name: name}, protector); err == nil {
			t.Errorf("PutMirror(%s) = nil, want an error", name)
		}
	}

	trusttest.Must(p.PutMirror(principal, protector))
	cfg := w.installAndLoadConfig("pudong")
	member := w.installAndLoadConfig("node-1")
	w.assertBundleFiles("pudong",
		"audit-1.pem https-key.pem https.pem manifest.json mirror.token national.json node.yaml settings.json storage-1.pem upstream-ca.pem")
	if !slices.Equal(cfg.Mirror.Home, p.NodeURLs()) {
		t.Fatalf("cfg.Mirror.Home = %v, want %v", cfg.Mirror.Home, p.NodeURLs())
	}

	if !strings.HasPrefix(cfg.Mirror.Home[0], "https://") {
		t.Errorf("Mirror.Home = %q, want HTTPS", cfg.Mirror.Home)
	}

	if cfg.API.Region != "310000" {
		t.Errorf("cfg.API.Region = %q, want 310000", cfg.API.Region)
	}

	if err := mirror.CheckConfig(cfg); err != nil {
		t.Errorf("Check() = %v", err)
	}

	mirrorProtector := keyfile.Protector{Passphrase: cfg.Keys.Passphrase}
	if _, err := keyfile.LoadSM2(member.Keys.HeadFiles[0], mirrorProtector); err == nil {
		t.Error("the mirror's passphrase opens a key of the nodes")
	}

	// The cluster accepts only certificates of its own CA, for clients and servers.
	roots := x509.NewCertPool()
	roots.AddCert(trusttest.Must(keydir.ParseFile(member.Cluster.TLS.CAFile, clustertls.ParseCertificates))[0])
	for file, want := range map[string]bool{
		member.Cluster.TLS.CertificateFile: true,
		member.API.TLS.CertificateFile:     false,
		cfg.API.TLS.CertificateFile:        false,
	} {
		leaf := trusttest.Must(keydir.ParseFile(file, clustertls.ParseCertificates))[0]
		_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
		if (err == nil) != want {
			t.Errorf("%s: Verify(cluster CA) = %v, want success: %t", file, err, want)
		}

		if (len(leaf.URIs) > 0) != want {
			t.Errorf("%s: URIs = %v, want any: %t", file, leaf.URIs, want)
		}

		if slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth) != want {
			t.Errorf("%s: ExtKeyUsage = %v, want clientAuth: %t", file, leaf.ExtKeyUsage, want)
		}
	}

	readToken := func() string {
		cfg := w.installAndLoadConfig("pudong")
		bundleProtector := keyfile.Protector{Passphrase: cfg.Keys.Passphrase}
		return string(trusttest.Must(keyfile.LoadSecret(cfg.Mirror.TokenFile, bundleProtector)))
	}

	first := readToken()
	principal.SubjectKeys = true
	got := trusttest.Must(p.PutMirror(principal, protector))
	if !got.SubjectKeys {
		t.Error("second PutMirror(): got.SubjectKeys = false, want true")
	}

	if readToken() != first {
		t.Error("second PutMirror(): the token has changed")
	}

	trusttest.Must(0, p.RemoveMirror("pudong"))
	err := p.RemoveMirror("pudong")
	if err != nil {
		t.Fatalf("second RemoveMirror(): %v", err)
	}

	if keydir.Exists(p.BundleFile("pudong")) {
		t.Error("second RemoveMirror(): the bundle still exists")
	}

	if len(trusttest.Must(p.Mirrors())) > 0 {
		t.Error("second RemoveMirror(): the mirror is still listed")
	}

	trusttest.Must(p.PutMirror(principal, protector))
	if readToken() == first {
		t.Error("the readmitted mirror has the token of the removed one")
	}

	if w.openBundle("pudong").Files["storage-1.pem"] != nil {
		t.Error("the readmitted mirror has the storage key of the removed one")
	}
}

func TestKubernetesManifestMustFitTheProvince(t *testing.T) {
	hosts := []string{"10.31.0.1", "10.31.0.2", "10.31.0.3"}
	nodes := trusttest.Must(province.LayOutNodes(hosts, province.DefaultBasePort, 0))
	w := newWorld(t, province.Options{NodeAddresses: nodes})
	w.joinFederation()
	manifest := string(trusttest.Must(os.ReadFile("../../../../deploy/kubernetes/hutong.yaml")))
	p := w.province
	writeSecrets := func(manifest string) (err error) {
		w.writeFile("hutong.yaml", manifest)
		err = p.SetPlacement(province.Placement{Kubernetes: filepath.Join(p.Dir(), "hutong.yaml")}, nil)
		if err == nil {
			w.installBundles()
			_, err = p.WriteKubernetesSecrets()
		}

		return err
	}

	for _, c := range []struct{ from, to, want string }{
		{"federation, port: 7200", "federation, port: 7201", "of the pod hutong-0"},
		{"replicas: 3", "replicas: 2", "must have 3 or 5"},
		{"replicas: 3", "replicas: 5", "has 5 replicas"},
		{"node-1 node-2", "node-1 node-1", "the province has the nodes"},
		{"secretName: hutong-0", "secretName: other", "no volume"},
		{"mountPath: /run/hutong,", "mountPath: /run/hut,", "no volume for /run/hutong/passphrase"},
		{"kind: StatefulSet", "kind: Deployment", "0 StatefulSets"},
	} {
		err := writeSecrets(strings.Replace(manifest, c.from, c.to, 1))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("a manifest with %q: %v, want %q", c.to, err, c.want)
		}
	}

	if err := writeSecrets(manifest); err != nil {
		t.Fatal(err)
	}

	w.province = trusttest.Must(province.Load(p.Dir()))
	cfg := w.installAndLoadConfig("node-2")
	if cfg.API.Listen != "0.0.0.0:8100" || !strings.HasPrefix(cfg.LocalMember().Address, "hutong-1.") {
		t.Errorf("the second node is at %s and listens on %s, want its pod and port 8100",
			cfg.LocalMember().Address, cfg.API.Listen)
	}

	if err := p.SetPlacement(province.Placement{}, []string{"a"}); err == nil {
		t.Error("SetPlacement(too few hosts) = nil, want an error")
	}
}

func TestCreateAmongOtherFiles(t *testing.T) {
	dir := t.TempDir()
	o := province.Options{
		Code:          shanghai,
		NodeAddresses: trusttest.Must(province.LayOutNodes([]string{"10.0.0.1"}, 7100, 0)),
	}
	for _, name := range []string{config.NationalFile, province.RequestFile} {
		trusttest.Must(0, os.WriteFile(filepath.Join(dir, name), []byte("unrelated"), 0o600))
	}

	if _, err := province.Create(dir, protector, o); err == nil || !strings.Contains(err.Error(), "exists; move it") {
		t.Errorf("Create() beside another request = %v, want a refusal", err)
	}

	trusttest.Must(0, os.Remove(filepath.Join(dir, province.RequestFile)))

	// it fails at the first key
	if _, err := province.Create(dir, keyfile.Protector{}, o); err == nil || province.IsKeyDir(dir) {
		t.Fatalf("Create() without a passphrase = %v, want an error and no key directory", err)
	}

	trusttest.Must(0, os.WriteFile(filepath.Join(dir, "keys", "list-1.pem"), []byte("half"), 0o600))
	p, err := province.Create(dir, protector, o)
	if err != nil {
		t.Fatalf("Create() after an interruption = %v", err)
	}

	_, err = province.Create(dir, protector, o)
	if err == nil || trusttest.Must(province.Load(dir)).RequestDigest != p.RequestDigest {
		t.Errorf("Create() in a key directory = %v, want a refusal that changes nothing", err)
	}

	if text := trusttest.Must(os.ReadFile(filepath.Join(dir, config.NationalFile))); string(text) != "unrelated" {
		t.Errorf("the unrelated file has %q", text)
	}
}

func TestCertificateNamesKubernetesService(t *testing.T) {
	example := string(trusttest.Must(os.ReadFile("../../../../deploy/kubernetes/hutong.yaml")))
	manifest := filepath.Join(t.TempDir(), "hutong.yaml")
	inNamespace := strings.ReplaceAll(example, "{name: hutong}", "{name: hutong, namespace: gov}")
	if err := os.WriteFile(manifest, []byte(inNamespace), 0o600); err != nil {
		t.Fatal(err)
	}

	w := newWorld(t, province.Options{})
	w.joinFederation()
	p := w.province
	if err := p.SetPlacement(province.Placement{Kubernetes: manifest}, nil); err != nil {
		t.Fatal(err)
	}

	packed := trusttest.Must(p.WriteBundles(protector, time.Now(), nil))
	files := trusttest.Must(bundle.Open(packed[0].File)).Files
	certificate := trusttest.Must(clustertls.ParseCertificates(files[config.HTTPSCertificateFile]))[0]
	for host, want := range map[string]bool{"hutong": true, "hutong.gov.svc": true, "hutong-1": false} {
		if err := certificate.VerifyHostname(host); (err == nil) != want {
			t.Errorf("VerifyHostname(%s) = %v, want it accepted: %t", host, err, want)
		}
	}
}

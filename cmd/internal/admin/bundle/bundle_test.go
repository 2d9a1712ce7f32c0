//go:build integration

package bundle

import (
	"archive/tar"
	"bytes"
	"maps"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func signed(keys ...*sm2sig.PrivateKey) *Bundle {
	b := &Bundle{
		Manifest: Manifest{Province: "310000", Name: "node-1"},
		Files:    map[string][]byte{"node.yaml": []byte("a"), "peer.pem": []byte("b")},
	}
	trusttest.Must(0, b.Sign(keys...))
	return b
}

func newKey() *sm2sig.PrivateKey { return trusttest.Must(sm2sig.Generate(nil)) }

func TestRoundTrip(t *testing.T) {
	key := newKey()
	earlier := newKey()
	b := signed(key, earlier)
	got, err := Read(trusttest.Must(b.MarshalTar()))
	if err != nil || !maps.EqualFunc(got.Files, b.Files, bytes.Equal) || got.Name != b.Name {
		t.Fatalf("Read(Tar()) = %+v, %v, want %+v", got, err, b)
	}

	if !got.IsSignedBy(earlier.Public().ID()) || got.IsSignedBy(newKey().Public().ID()) {
		t.Errorf("SignedBy() does not tell the signers %v from another key", got.Keys)
	}
}

func TestReadRefuses(t *testing.T) {
	key := newKey()
	changed := func(change func(*Bundle)) []byte {
		b := signed(key)
		change(b)
		return trusttest.Must(b.MarshalTar())
	}

	whole := changed(func(*Bundle) {})
	after := func(h tar.Header) []byte { // an entry before the signed ones
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		trusttest.Must(0, w.WriteHeader(&h))
		trusttest.Must(0, w.Flush())
		return append(out.Bytes(), whole...)
	}

	named := func(name string) []byte {
		return changed(func(b *Bundle) {
			b.Files[name] = nil
			trusttest.Must(0, b.Sign(key))
		})
	}

	for name, raw := range map[string][]byte{
		"nothing":            nil,
		"no archive":         bytes.Repeat([]byte("x"), 2000),
		"half":               whole[:len(whole)/2],
		"a changed file":     changed(func(b *Bundle) { b.Files["node.yaml"] = []byte("c") }),
		"a missing file":     changed(func(b *Bundle) { delete(b.Files, "peer.pem") }),
		"an additional file": changed(func(b *Bundle) { b.Files["https.pem"] = nil }),
		"no manifest":        changed(func(b *Bundle) { delete(b.Files, ManifestFile) }),
		"a repeated file":    after(tar.Header{Name: "node.yaml"}),
		"a link":             after(tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "/etc"}),
		"a signed path":      named("../node.yaml"),
		"a signed root path": named("/etc/passwd"),
		"a signer that did not sign": changed(func(b *Bundle) {
			b.Keys = append(b.Keys, newKey().Public())
			b.Files[ManifestFile] = trusttest.Must(keydir.SignRequest(PayloadType, b.Manifest, key))
		}),
	} {
		if _, err := Read(raw); !isMalformed(err) {
			t.Errorf("Read(%s) = %v, want %s", name, err, trust.Malformed)
		}
	}
}

func TestBinding(t *testing.T) {
	key := newKey()
	forger := newKey()
	protector := keyfile.WithPassphrase("genuine")
	genuine := trusttest.Must(NewMirrorEncrypter(protector).CreateBinding(key.Public()))
	b := signed(key)
	b.Binding = genuine
	if b.CheckBinding(protector) != nil {
		t.Errorf("CheckBinding() = %v for the genuine bundle", b.CheckBinding(protector))
	}

	b = signed(forger, key)
	for name, binding := range map[string]string{
		"no binding":          "",
		"the genuine binding": genuine,
		"a binding in clear":  bindingText(forger.Public()),
		"another passphrase": trusttest.Must(
			NewMirrorEncrypter(keyfile.WithPassphrase("guessed")).CreateBinding(forger.Public()),
		),
	} {
		b.Binding = binding
		if b.CheckBinding(protector) == nil {
			t.Errorf("CheckBinding() accepts another signer with %s", name)
		}
	}
}

func isMalformed(err error) bool {
	r, ok := trust.AsRefusal(err)
	return ok && r.Code == trust.Malformed
}

func FuzzRead(f *testing.F) {
	f.Add(trusttest.Must(signed(newKey()).MarshalTar()))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if b, err := Read(raw); (err == nil && len(b.Files) != len(b.Digests)+1) || (err != nil && !isMalformed(err)) {
			t.Errorf("Read() = %+v, %v", b, err)
		}
	})
}

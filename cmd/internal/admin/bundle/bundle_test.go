package bundle

import (
	"archive/tar"
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func newSignedBundle(keys ...*sm2sig.PrivateKey) *Bundle {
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
	b := newSignedBundle(key, earlier)
	got, err := Read(trusttest.Must(b.MarshalTar()))
	if err != nil {
		t.Fatalf("Read(MarshalTar()): %v", err)
	}

	if !maps.EqualFunc(got.Files, b.Files, bytes.Equal) {
		t.Fatalf("Read(MarshalTar()): Files = %q, want %q", got.Files, b.Files)
	}

	if got.Name != b.Name {
		t.Fatalf("Read(MarshalTar()): got.Name = %v, want %v", got.Name, b.Name)
	}

	if !got.IsSignedBy(earlier.Public().ID()) {
		t.Error("IsSignedBy(the second signer) = false, want true")
	}

	if got.IsSignedBy(newKey().Public().ID()) {
		t.Error("IsSignedBy(an unrelated key) = true, want false")
	}
}

func TestReadRefuses(t *testing.T) {
	key := newKey()
	tarWithChange := func(change func(*Bundle)) []byte {
		b := newSignedBundle(key)
		change(b)
		return trusttest.Must(b.MarshalTar())
	}

	whole := tarWithChange(func(*Bundle) {})
	tarWithFirstEntry := func(h tar.Header) []byte { // an entry before the signed ones
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		trusttest.Must(0, w.WriteHeader(&h))
		trusttest.Must(0, w.Flush())
		return append(out.Bytes(), whole...)
	}

	tarWithSignedName := func(name string) []byte {
		return tarWithChange(func(b *Bundle) {
			b.Files[name] = nil
			trusttest.Must(0, b.Sign(key))
		})
	}

	for name, raw := range map[string][]byte{
		"nothing":            nil,
		"no archive":         bytes.Repeat([]byte("x"), 2000),
		"half":               whole[:len(whole)/2],
		"a changed file":     tarWithChange(func(b *Bundle) { b.Files["node.yaml"] = []byte("c") }),
		"a missing file":     tarWithChange(func(b *Bundle) { delete(b.Files, "peer.pem") }),
		"an additional file": tarWithChange(func(b *Bundle) { b.Files["https.pem"] = nil }),
		"no manifest":        tarWithChange(func(b *Bundle) { delete(b.Files, ManifestFile) }),
		"a repeated file":    tarWithFirstEntry(tar.Header{Name: "node.yaml"}),
		"a link":             tarWithFirstEntry(tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "/etc"}),
		"a signed path":      tarWithSignedName("../node.yaml"),
		"a signed root path": tarWithSignedName("/etc/passwd"),
		"a signer that did not sign": tarWithChange(func(b *Bundle) {
			b.Keys = append(b.Keys, newKey().Public())
			b.Files[ManifestFile] = trusttest.Must(keydir.SignRequest(PayloadType, b.Manifest, key))
		}),
	} {
		if _, err := Read(raw); !isMalformed(err) {
			t.Errorf("Read(%s) = %v, want %s", name, err, trust.Malformed)
		}
	}
}

// The binding ties a bundle's first signer to the passphrase, so a forger cannot sign the bundle
// again.
func TestBinding(t *testing.T) {
	key := newKey()
	forger := newKey()
	protector := keyfile.WithPassphrase("genuine")
	genuine := trusttest.Must(NewMirrorEncrypter(protector).CreateBinding(key.Public()))
	b := newSignedBundle(key)
	b.Binding = genuine
	if b.CheckBinding(protector) != nil {
		t.Errorf("CheckBinding() = %v for the genuine bundle", b.CheckBinding(protector))
	}

	b = newSignedBundle(forger, key)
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
	f.Add(trusttest.Must(newSignedBundle(newKey()).MarshalTar()))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if b, err := Read(raw); (err == nil && len(b.Files) != len(b.Digests)+1) || (err != nil && !isMalformed(err)) {
			t.Errorf("Read() = %+v, %v", b, err)
		}
	})
}

func TestReadNamesTheFaultyFile(t *testing.T) {
	key := newKey()
	b := newSignedBundle(key)
	b.Files["empty.pem"] = nil
	trusttest.Must(0, b.Sign(key))

	// change edits the header and the content of empty.pem, and returns how often it is written.
	for name, change := range map[string]func(*tar.Header, *[]byte) int{
		"missing":  func(*tar.Header, *[]byte) int { return 0 },
		"repeated": func(*tar.Header, *[]byte) int { return 2 },
		"changed": func(_ *tar.Header, content *[]byte) int {
			*content = []byte("x")
			return 1
		},
		"a link": func(h *tar.Header, _ *[]byte) int {
			h.Typeflag = tar.TypeSymlink
			return 1
		},
		"in a format that allows sparse files": func(h *tar.Header, _ *[]byte) int {
			h.Format = tar.FormatGNU
			return 1
		},
	} {
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		for file, content := range b.Files {
			header := &tar.Header{Typeflag: tar.TypeReg, Name: file, Format: tar.FormatUSTAR}
			count := 1
			if file == "empty.pem" {
				count = change(header, &content)
			}

			header.Size = int64(len(content))
			for range count {
				trusttest.Must(0, w.WriteHeader(header))
				trusttest.Must(w.Write(content))
			}
		}

		trusttest.Must(0, w.Close())
		if _, err := Read(out.Bytes()); !strings.Contains(fmt.Sprint(err), "empty.pem") {
			t.Errorf("%s: Read() = %v, want an error that names empty.pem", name, err)
		}
	}
}

func TestManifestNeedsKeysAndAKnownVersion(t *testing.T) {
	key := newKey()
	for name, test := range map[string]struct {
		change           func(*Manifest)
		wantNewerRelease bool
	}{
		"no keys":         {change: func(m *Manifest) { m.Keys = []*sm2sig.PublicKey{} }},
		"a null key":      {change: func(m *Manifest) { m.Keys = []*sm2sig.PublicKey{nil} }},
		"a later version": {func(m *Manifest) { m.Version = 2 }, true},
	} {
		m := newSignedBundle(key).Manifest
		test.change(&m)
		_, err := ReadManifest(trusttest.Must(keydir.SignRequest(PayloadType, m, key)))
		if err == nil || trust.IsUnsupportedVersion(err) != test.wantNewerRelease {
			t.Errorf("%s: ReadManifest() = %v, want a refusal; for its version: %t", name, err, test.wantNewerRelease)
		}
	}
}

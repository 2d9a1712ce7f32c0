//go:build e2e

package demo

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/pbkdf2"
	"crypto/x509"
	"encoding/json"
	"flag"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest/search"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

var (
	keepCaptures = flag.String("capture.keep", "", "directory in which to leave gm.pcapng and plain.pcapng")
)

// With the GM option, no secret appears unencrypted in the demo's files or traffic, as docs/reference/offline.md
// says. The test needs Linux, tshark, unshare and ip.
func TestNothingInClear(t *testing.T) {
	tier.RequireTool(t, "tshark")
	tier.RequireTool(t, "ip")
	if !ensureNetworkNamespace(t) {
		return
	}

	t.Run("gm", func(t *testing.T) {
		r := recordDemo(t, Options{GM: true})
		r.assertOnlyTLCP(t)
		wrappedCount, unwrappedFiles := r.addKeysToSearch(t)
		if wrappedCount == 0 || unwrappedFiles != nil {
			t.Errorf("%d key files are wrapped, and these are not: %v", wrappedCount, unwrappedFiles)
		}

		for place, found := range r.secrets.InDir(t, r.dir) {
			t.Errorf("%s contains %.60q", place, found)
		}

		if found := r.secretsInTraffic(); found != nil {
			t.Errorf("the traffic contains %.60q", found)
		}

		t.Logf("searched for the contents of %d wrapped key files", wrappedCount)
	})

	t.Run("plain", func(t *testing.T) { // the control
		r := recordDemo(t, Options{})
		for number, s := range r.streams {
			if s.checkTLCP() == nil {
				t.Errorf("stream %s passes for TLCP", number)
			}
		}

		if _, unwrappedFiles := r.addKeysToSearch(t); unwrappedFiles == nil {
			t.Error("the search misses the keys outside a key server")
		}

		onDisk := slices.Concat(slices.Collect(maps.Values(r.secrets.InDir(t, r.dir)))...)
		assertFound(t, "files", onDisk, licencestore.NodeTokenFile)
		assertFound(
			t,
			"traffic",
			r.secretsInTraffic(),
			holderName,
			holderNumber,
			queryPurpose,
			r.scenario.revokedDeedID,
			"credential",
			"handle",
			"machine token",
			licencestore.NodeTokenFile,
		)
	})
}

func assertFound(t *testing.T, place string, found []string, want ...string) {
	t.Logf("found in the %s: %q", place, slices.Compact(slices.Sorted(slices.Values(found))))
	for _, name := range want {
		if !slices.Contains(found, name) {
			t.Errorf("the search misses %s in the %s", name, place)
		}
	}
}

// A recording is a finished story with its files and traffic.
type recording struct {
	*story
	dir     string
	streams map[string]*stream
	secrets *search.Search
}

func recordDemo(t *testing.T, o Options) *recording {
	var out bytes.Buffer
	o.Binary = tier.HutongBinary(t)
	o.Out = i18n.EN.NewPrinter(&out)

	// too long for a socket
	r := &recording{story: newStory(o), dir: must(os.MkdirTemp(t.TempDir(), strings.Repeat("x", 100)))}
	file := filepath.Join(cmp.Or(*keepCaptures, t.TempDir()), filepath.Base(t.Name())+".pcapng")
	t.Setenv("TMPDIR", r.dir) // so that the search includes forgotten temporary files
	capturePackets(t, file, func() {
		if err := r.run(t.Context(), r.dir, o); err != nil {
			t.Fatalf("%v\n%s", err, &out)
		}
	})

	r.streams = readStreams(t, file)
	r.secrets = search.ForTexts(
		holderName,
		impostorName,
		holderNumber,
		queryPurpose,
		r.scenario.validDeedID,
		r.scenario.revokedDeedID,
		r.passphrase,
	)
	r.secrets.Add("machine token", []byte(r.scenario.holderPlatformToken))

	// A subject in a status log is public. This credential's status never changes, so its subject
	// would reveal a use.
	subject := statuslog.HandleSubject(r.validCredentials[r.members[0]].handle)
	r.secrets.Add("subject", subject[:])
	for _, p := range r.validCredentials {
		r.secrets.Add("handle", p.handle)
		r.secrets.Add("credential", []byte(p.text))
	}

	return r
}

func (r *recording) secretsInTraffic() (found []string) {
	for _, s := range r.streams {
		for _, data := range s.sent {
			found = append(found, r.secrets.InBytes(data)...)
		}
	}

	return found
}

// assertOnlyTLCP requires TLCP of each stream, and a suite on each kind of connection.
func (r *recording) assertOnlyTLCP(t *testing.T) {
	connections := map[string]string{r.scenario.storeAddress: "store"}
	for _, n := range r.Nodes() {
		c := &n.Config
		maps.Copy(connections, map[string]string{
			c.LocalMember().Address: "cluster",
			c.Federation.Listen:     "federation",
			c.API.Listen:            "api",
			c.API.Console.Listen:    "console",
		})
	}

	counts := map[string]int{}
	for number, s := range r.streams {
		if err := s.checkTLCP(); err != nil {
			t.Errorf("stream %s: %v", number, err)
		}

		var connection string
		for port := range s.sent {
			connection = cmp.Or(connection, connections[net.JoinHostPort("127.0.0.1", port)])
		}

		counts[connection+" "+cmp.Or(suites[s.suite], "unanswered")]++
	}

	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%4d streams: %s", counts[kind], kind)
	}

	const (
		gcm = " ECC_SM4_GCM_SM3"
		cbc = " ECC_SM4_CBC_SM3"
	)
	for _, kind := range []string{"cluster" + gcm, "federation" + gcm, "api" + gcm, "store" + gcm, "console" + cbc} {
		if counts[kind] == 0 {
			t.Errorf("no stream is %s", kind)
		}
	}
}

// addKeysToSearch adds the content of each wrapped file and each token file to the search. It lists
// the key files that are not wrapped.
func (r *recording) addKeysToSearch(t *testing.T) (wrappedCount int, unwrappedFiles []string) {
	masters := r.addMasterKeys(t)
	add := func(path string, data []byte) {
		switch {
		case keyclient.IsWrappedKey(data):
			wrappedCount++
			r.secrets.Add(path, r.unwrap(t, must(keyclient.ParseWrappedKey(data)), masters))
		case filepath.Ext(path) == ".token":
			r.secrets.Add(filepath.Base(path), bytes.TrimSpace(data))
		case keyfile.ProtectionOf(data) == keyfile.ByPassphrase, bytes.Contains(data, []byte("PRIVATE KEY-----")):
			unwrappedFiles = append(unwrappedFiles, path)
		}
	}

	err := filepath.WalkDir(r.dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || !d.Type().IsRegular():
			return err
		case filepath.Ext(path) == ".tar":
			for name, data := range must(bundle.Open(path)).Files {
				add(filepath.Join(path, name), data)
			}
		default:
			add(path, must(os.ReadFile(path)))
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return wrappedCount, unwrappedFiles
}

// addMasterKeys opens each keyserver.json with the passphrase, because no key server exports a key.
// It returns the ciphers of the key files.
func (r *recording) addMasterKeys(t *testing.T) (ciphers []*sm4.Cipher) {
	for _, path := range must(filepath.Glob(filepath.Join(r.dir, "keyservers", "*", "keyserver.json"))) {
		var f struct {
			Salt, Node, Offline []byte
			Rounds              int
		}
		if err := json.Unmarshal(must(os.ReadFile(path)), &f); err != nil {
			t.Fatal(err)
		}

		if f.Offline == nil { // a clone
			continue
		}

		outer := must(pbkdf2.Key(sm3.New, r.passphrase, f.Salt, f.Rounds, sm4.KeySize))
		for _, wrapped := range [][]byte{f.Node, f.Offline} {
			master := must(sm4.New([sm4.KeySize]byte(outer)).Decrypt(wrapped, nil))
			inner := sm3.HMAC(master, []byte("files"))
			for _, key := range [][]byte{outer, master, inner[:sm4.KeySize]} {
				r.secrets.Add(path, key)
			}

			ciphers = append(ciphers, sm4.New([sm4.KeySize]byte(inner[:])))
		}
	}

	return ciphers
}

// unwrap returns the secret in a wrapped file. It also adds the secret that a storage key derives.
func (r *recording) unwrap(t *testing.T, f *keyclient.WrappedKey, masters []*sm4.Cipher) []byte {
	for _, master := range masters {
		var content struct{ Secret []byte }
		if text, err := master.Decrypt(f.Ciphertext, f.Header()); err != nil || json.Unmarshal(text, &content) != nil {
			continue
		}

		if f.PublicKey == nil {
			return decodeSecret(t, content.Secret[keyclient.SaltSize:])
		}

		key := must(sm2sig.FromScalar(content.Secret))
		if f.Role == keyclient.RoleStorage {
			derived := must(key.DeriveKey("hutong/v1/storage"))
			r.secrets.Add("storage secret", derived[:])
		}

		if key.Public().Equal(f.PublicKey) {
			return content.Secret
		}
	}

	t.Fatalf("no master key opens the %s key %s", f.Role, f.ID)
	return nil
}

// decodeSecret removes the encoding from a wrapped secret.
func decodeSecret(t *testing.T, secret []byte) []byte {
	switch key, _ := x509.ParsePKCS8PrivateKey(secret); key := key.(type) {
	case ed25519.PrivateKey:
		return key.Seed()
	case *ecdsa.PrivateKey:
		return must(key.Bytes())
	}

	switch text := strings.TrimSpace(string(secret)); {
	case len(secret) == 32: // a subject key
		return secret
	case strings.HasPrefix(text, access.TokenPrefix):
		return []byte(text)
	}

	t.Fatalf("a secret of %d bytes has an unknown form", len(secret))
	return nil
}

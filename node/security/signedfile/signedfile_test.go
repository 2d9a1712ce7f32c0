package signedfile

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	key      = trusttest.Must(sm2sig.Generate(nil))
	otherKey = trusttest.Must(sm2sig.Generate(nil))
)

func newSignedFile(subject string, serial uint64, key *sm2sig.PrivateKey) []byte {
	return trusttest.Must(Sign([]byte("a: 1\n"), Statement{Subject: subject, Serial: serial}, key))
}

func TestParseRejectsAnyChangeToASignedFile(t *testing.T) {
	const subject, serial = "a", 1
	text := newSignedFile(subject, serial, key)
	trusttest.Must(Parse("f", text))
	for i := range text {
		flipped := bytes.Clone(text)
		flipped[i] ^= 1
		for _, bad := range [][]byte{flipped, text[:i], []byte(string(text[:i+1]) + "\r" + string(text[i+1:]))} {
			if _, err := Parse("f", bad); err == nil {
				t.Fatalf("Parse accepts %q", bad)
			}
		}
	}
}

// The node has accepted a file with subject "a" and serial 5, and its pin requires at least serial
// 3. Each case changes the file, the pin or the stored serials before the next start. newSignedFile
// takes a subject, a serial and the signing key. Body strips the signature. An empty code means
// that the file is accepted.
func TestOpen(t *testing.T) {
	removeSerialsFile := func(c *Config) { _ = os.Remove(c.SerialsFile) }
	for name, c := range map[string]struct {
		change func(*Config)
		want   trust.RefusalCode
	}{
		"same":  {func(*Config) {}, ""},
		"newer": {func(c *Config) { c.Text = newSignedFile("a", 6, key) }, ""},
		"new key and pin": {func(c *Config) {
			c.Text = newSignedFile("a", 1, otherKey)
			c.Pin = otherKey.Public().String()
		}, ""},
		"older": {func(c *Config) { c.Text = newSignedFile("a", 4, key) }, trust.Rollback},
		"older than the pin": {func(c *Config) {
			c.Text = newSignedFile("a", 2, key)
			removeSerialsFile(c)
		}, trust.Rollback},
		"stripped, no serials": {func(c *Config) {
			c.Text = Body(c.Text)
			removeSerialsFile(c)
		}, Unsigned},
		"stripped, no pin": {func(c *Config) {
			c.Text = Body(c.Text)
			c.Pin = ""
		}, Unsigned},
		"other key, no serials": {func(c *Config) {
			c.Text = newSignedFile("a", 6, otherKey)
			removeSerialsFile(c)
		}, trust.UnknownKey},
		"other key, no pin": {func(c *Config) {
			c.Text = newSignedFile("a", 6, otherKey)
			c.Pin = ""
		}, trust.UnknownKey},
		"other purpose": {func(c *Config) { c.Text = newSignedFile("b", 6, key) }, trust.NotPinned},
		"other node": {func(c *Config) {
			c.Text = newSignedFile("b", 6, key)
			c.Subject = "b"
		}, trust.NotPinned},
		"no pin": {func(c *Config) { c.Pin = "" }, trust.NotPinned},
	} {
		cfg := Config{
			Path:        "node.yaml",
			Subject:     "a",
			Text:        newSignedFile("a", 5, key),
			Pin:         Pin{KeyID: key.Public().ID(), MinSerial: 3, Subject: "a"}.String(),
			SerialsFile: filepath.Join(t.TempDir(), "s"),
		}
		if err := trusttest.Must(Open(cfg)).PersistSerials(); err != nil {
			t.Fatal(err)
		}

		c.change(&cfg)
		v, err := Open(cfg)
		if err == nil {
			err = v.Enforce(slog.New(slog.DiscardHandler))
		}

		if (err == nil) != (c.want == "") ||
			(err != nil && !strings.HasPrefix(err.Error(), string(c.want)+": node.yaml")) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

// A file is accepted only with the content whose digest the newest signed main file lists.
func TestCoveredFile(t *testing.T) {
	t.Chdir(t.TempDir())
	writeAndSignCA := func(content string, serial uint64) []byte {
		trusttest.Must(0, os.WriteFile("ca", []byte(content), 0o600))
		text := trusttest.Must(Sign(nil, Statement{
			Subject: "a",
			Serial:  serial,
			Files:   trusttest.Must(HashFiles(".", []string{"ca"})),
		}, key))
		return trusttest.Must(text, os.WriteFile("main", text, 0o600))
	}

	v := trusttest.Must(Open(Config{Path: "main", Subject: "a", Text: writeAndSignCA("one", 1), SerialsFile: "s"}))
	assertAccepted := func(path, content string) {
		t.Helper()
		if err := v.CheckCoveredFile(path, []byte(content)); err != nil {
			t.Errorf("CheckCoveredFile(%s, %s) = %v, want nil", path, content, err)
		}
	}
	assertRejected := func(path, content string) {
		t.Helper()
		if v.CheckCoveredFile(path, []byte(content)) == nil {
			t.Errorf("CheckCoveredFile(%s, %s) = nil, want an error", path, content)
		}
	}

	assertAccepted("ca", "one")
	assertRejected("ca", "two")
	assertRejected("other", "one")

	// Serial 2 approves new content. Restoring serial 1 afterwards does not bring the old content back.
	writeAndSignCA("two", 2)
	assertAccepted("ca", "two")
	writeAndSignCA("one", 1)
	assertRejected("ca", "one")
}

func TestOpenFailsWithoutARequiredFile(t *testing.T) {
	t.Chdir(t.TempDir())
	cfg := Config{
		Path:        "main",
		Subject:     "a",
		Text:        trusttest.Must(Sign(nil, Statement{Subject: "a", Required: []string{"https"}}, key)),
		SerialsFile: "s",
	}
	if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "was removed") {
		t.Errorf("Open() without the file = %v, want a refusal", err)
	}

	trusttest.Must(0, os.WriteFile("https", nil, 0o600))
	trusttest.Must(Open(cfg))
}

func FuzzParse(f *testing.F) {
	f.Add(newSignedFile("a", 1, key))
	f.Add([]byte(Pin{KeyID: key.Public().ID(), MinSerial: 3, Subject: "a"}.String()))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := Parse("f", text)
		if err == nil && (s.Subject != "a" || s.Serial != 1 || string(Body(text)) != "a: 1\n") {
			t.Error("Parse accepts a changed file")
		}

		if p, err := ParsePin(string(text)); err == nil && len(text) > 0 && p.KeyID.IsZero() {
			t.Error("a pin switches the checks off")
		}
	})
}

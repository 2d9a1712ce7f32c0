//go:build integration

package sm2sig

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestOpenSSL has OpenSSL read our key file, verify our signature, and make a key and a signature
// for us.
func TestOpenSSL(t *testing.T) {
	tier.RequireTool(t, "openssl")
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	run := func(args ...string) ([]byte, error) {
		cmd := exec.Command("openssl", args...)
		cmd.Stdin = strings.NewReader("")
		return cmd.CombinedOutput()
	}

	if out, err := run("genpkey", "-algorithm", "SM2", "-out", file("theirs.pem")); err != nil {
		tier.SkipOrFail(t, "an openssl with SM2: "+string(out))
	}

	must := func(args ...string) {
		t.Helper()
		if out, err := run(args...); err != nil {
			t.Fatalf("openssl %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}

	write := func(name string, data []byte, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile(file(name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	read := func(name string) []byte {
		t.Helper()
		data, err := os.ReadFile(file(name))
		if err != nil {
			t.Fatal(err)
		}

		return data
	}

	const pass = "pass:secret"
	message := []byte("message for OpenSSL")
	write("message", message, nil)
	digest := []string{"-rawin", "-digest", "sm3", "-pkeyopt", "distid:1234567812345678", "-in", file("message")}

	ours := generate(t)
	text, err := ours.EncryptPEM([]byte("secret"))
	write("ours.pem", text, err)
	must("pkey", "-in", file("ours.pem"), "-passin", pass, "-pubout", "-outform", "DER", "-out", file("ours.pub"))
	if got := read("ours.pub"); !bytes.Equal(got, ours.Public().Bytes()) {
		t.Errorf("openssl reads our key as %x, want %x", got, ours.Public().Bytes())
	}

	sig, err := ours.Sign(message)
	write("ours.sig", sig, err)
	must(append([]string{
		"pkeyutl", "-verify", "-inkey", file("ours.pem"), "-passin", pass, "-sigfile", file("ours.sig"),
	}, digest...)...)

	must(
		"pkcs8", "-topk8", "-in", file("theirs.pem"), "-out", file("theirs.enc"), "-passout", pass,
		"-v2", "aes-256-cbc", "-v2prf", "hmacWithSHA256",
	)
	theirs, err := DecryptPEM(read("theirs.enc"), []byte("secret"))
	if err != nil {
		t.Fatalf("DecryptPEM(OpenSSL's key) = %v", err)
	}

	for _, cipher := range []string{"sm4-cbc", "aes-128-cbc", "des3"} {
		must("pkcs8", "-topk8", "-in", file("theirs.pem"), "-out", file(cipher), "-passout", pass, "-v2", cipher)
		if _, err := DecryptPEM(read(cipher), []byte("secret")); err != nil {
			t.Errorf("DecryptPEM(OpenSSL's key under %s) = %v", cipher, err)
		}
	}

	if _, err := DecryptPEM(read("theirs.pem"), []byte("secret")); !errors.Is(err, ErrNotEncrypted) {
		t.Errorf("DecryptPEM(OpenSSL's key in the clear) = %v, want %v", err, ErrNotEncrypted)
	}

	must(append([]string{"pkeyutl", "-sign", "-inkey", file("theirs.pem"), "-out", file("theirs.sig")}, digest...)...)
	if !theirs.Public().Verify(message, read("theirs.sig")) {
		t.Error("Verify(OpenSSL's signature) = false, want true")
	}
}

func TestBouncyCastle(t *testing.T) {
	const jars = "/usr/share/java/bcprov.jar:/usr/share/java/bcpkix.jar:/usr/share/java/bcutil.jar"
	tier.RequireTool(t, "javac")
	tier.RequireTool(t, "/usr/share/java/bcpkix.jar")
	k := generate(t)
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"ours.pem":   succeed(k.EncryptPEM(passphrase)),
		"passphrase": passphrase,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	java := exec.Command("java", "-cp", jars, succeed(filepath.Abs("testdata/KeyFiles.java")))
	java.Dir = dir
	if out, err := java.CombinedOutput(); err != nil {
		t.Fatalf("KeyFiles.java: %v\n%s", err, out)
	}

	read := func(name string) []byte { return succeed(os.ReadFile(filepath.Join(dir, name))) }
	if !k.Public().Verify([]byte{1}, read("signature")) {
		t.Error("Verify(BouncyCastle's signature with our key file) = false, want true")
	}

	for name, passphrase := range map[string][]byte{"sha256.pem": passphrase, "default.pem": []byte("secret")} {
		if got, err := DecryptPEM(read(name), passphrase); err != nil || !got.localKey.Equal(k.localKey) {
			t.Errorf("DecryptPEM(BouncyCastle's %s) = %v, %v, want %v", name, got, err, k)
		}
	}
}

const defaultUserID = "1234567812345678"

func hashBytes(d trust.Digest) []byte { return d[:] }

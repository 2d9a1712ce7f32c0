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
	pathOf := func(name string) string { return filepath.Join(dir, name) }
	runOpenSSL := func(args ...string) ([]byte, error) {
		cmd := exec.Command("openssl", args...)
		cmd.Stdin = strings.NewReader("")
		return cmd.CombinedOutput()
	}

	if out, err := runOpenSSL("genpkey", "-algorithm", "SM2", "-out", pathOf("theirs.pem")); err != nil {
		tier.SkipOrFail(t, "an openssl with SM2: "+string(out))
	}

	mustRunOpenSSL := func(args ...string) {
		t.Helper()
		if out, err := runOpenSSL(args...); err != nil {
			t.Fatalf("openssl %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}

	writeFile := func(name string, data []byte, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile(pathOf(name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	readFile := func(name string) []byte {
		t.Helper()
		data, err := os.ReadFile(pathOf(name))
		if err != nil {
			t.Fatal(err)
		}

		return data
	}

	const pass = "pass:secret"
	message := []byte("message for OpenSSL")
	writeFile("message", message, nil)
	digest := []string{"-rawin", "-digest", "sm3", "-pkeyopt", "distid:1234567812345678", "-in", pathOf("message")}

	ours := newKey(t)
	text, err := ours.EncryptPEM([]byte("secret"))
	writeFile("ours.pem", text, err)
	mustRunOpenSSL("pkey", "-in", pathOf("ours.pem"), "-passin", pass,
		"-pubout", "-outform", "DER", "-out", pathOf("ours.pub"))
	if got := readFile("ours.pub"); !bytes.Equal(got, ours.Public().Bytes()) {
		t.Errorf("openssl reads our key as %x, want %x", got, ours.Public().Bytes())
	}

	sig, err := ours.Sign(message)
	writeFile("ours.sig", sig, err)
	mustRunOpenSSL(append([]string{
		"pkeyutl", "-verify", "-inkey", pathOf("ours.pem"), "-passin", pass, "-sigfile", pathOf("ours.sig"),
	}, digest...)...)

	mustRunOpenSSL(
		"pkcs8", "-topk8", "-in", pathOf("theirs.pem"), "-out", pathOf("theirs.enc"), "-passout", pass,
		"-v2", "aes-256-cbc", "-v2prf", "hmacWithSHA256",
	)
	theirs, err := DecryptPEM(readFile("theirs.enc"), []byte("secret"))
	if err != nil {
		t.Fatalf("DecryptPEM(OpenSSL's key) = %v", err)
	}

	for _, cipher := range []string{"sm4-cbc", "aes-128-cbc", "des3"} {
		mustRunOpenSSL("pkcs8", "-topk8", "-in", pathOf("theirs.pem"), "-out", pathOf(cipher),
			"-passout", pass, "-v2", cipher)
		if _, err := DecryptPEM(readFile(cipher), []byte("secret")); err != nil {
			t.Errorf("DecryptPEM(OpenSSL's key under %s) = %v", cipher, err)
		}
	}

	if _, err := DecryptPEM(readFile("theirs.pem"), []byte("secret")); !errors.Is(err, ErrNotEncrypted) {
		t.Errorf("DecryptPEM(OpenSSL's key in the clear) = %v, want %v", err, ErrNotEncrypted)
	}

	signArgs := []string{"pkeyutl", "-sign", "-inkey", pathOf("theirs.pem"), "-out", pathOf("theirs.sig")}
	mustRunOpenSSL(append(signArgs, digest...)...)
	if !theirs.Public().Verify(message, readFile("theirs.sig")) {
		t.Error("Verify(OpenSSL's signature) = false, want true")
	}
}

// KeyFiles.java reads our key file with BouncyCastle, signs the byte 1, and writes the key to two
// encrypted files of its own, which we read.
func TestBouncyCastle(t *testing.T) {
	const jars = "/usr/share/java/bcprov.jar:/usr/share/java/bcpkix.jar:/usr/share/java/bcutil.jar"
	tier.RequireTool(t, "javac")
	tier.RequireTool(t, "/usr/share/java/bcpkix.jar")
	k := newKey(t)
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"ours.pem":   must(k.EncryptPEM(passphrase)),
		"passphrase": passphrase,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	java := exec.Command("java", "-cp", jars, must(filepath.Abs("testdata/KeyFiles.java")))
	java.Dir = dir
	if out, err := java.CombinedOutput(); err != nil {
		t.Fatalf("KeyFiles.java: %v\n%s", err, out)
	}

	readFile := func(name string) []byte { return must(os.ReadFile(filepath.Join(dir, name))) }
	if !k.Public().Verify([]byte{1}, readFile("signature")) {
		t.Error("Verify(BouncyCastle's signature with our key file) = false, want true")
	}

	for name, passphrase := range map[string][]byte{"sha256.pem": passphrase, "default.pem": []byte("secret")} {
		if got, err := DecryptPEM(readFile(name), passphrase); err != nil || !got.localKey.Equal(k.localKey) {
			t.Errorf("DecryptPEM(BouncyCastle's %s) = %v, %v, want %v", name, got, err, k)
		}
	}
}

const defaultUserID = "1234567812345678"

func hashBytes(d trust.Digest) []byte { return d[:] }

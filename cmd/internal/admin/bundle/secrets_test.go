package bundle

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const wrappedKey = "-----BEGIN HUTONG WRAPPED KEY-----"

func quickProtector(passphrase string) keyfile.Protector {
	return keyfile.Protector{Passphrase: []byte(passphrase), Rounds: 1}
}

func TestWhichFilesAreSecret(t *testing.T) {
	for _, test := range []struct {
		name, content string
		want          bool
	}{
		{"head-1.pem", wrappedKey, true},
		{"store-1.token", "token", true},
		{"crl-proxy.secret", "password", true},
		{"https-key.pem", "key", true},
		{"https.pem", "certificate", false},
	} {
		if got := IsSecret(test.name, []byte(test.content)); got != test.want {
			t.Errorf("IsSecret(%s) = %t, want %t", test.name, got, test.want)
		}
	}
}

func TestNodesOpenSecretsOnlyWithTheBundlePassphrase(t *testing.T) {
	dir := t.TempDir()
	keyDirProtector := quickProtector("the key directory's")
	encrypter := NewNodeEncrypter(keyDirProtector, keyDirProtector.Passphrase, trust.Digest{1})
	writeFile(t, "password", dir, "crl-proxy.secret")
	encrypted := trusttest.Must(encrypter.Encrypt(filepath.Join(dir, "crl-proxy.secret"), []byte("password")))

	nodeProtector := quickProtector(trusttest.Must(encrypter.Passphrase()))
	if got, err := keyfile.NewSecretFile("secret", nodeProtector).Decrypt(encrypted); string(got) != "password" {
		t.Errorf("with the bundle's passphrase: Decrypt() = %q, %v, want the password", got, err)
	}

	if _, err := keyfile.NewSecretFile("secret", keyDirProtector).Decrypt(encrypted); err == nil {
		t.Error("the bundle is encrypted with the key directory's passphrase, which must not reach a node")
	}

	if _, err := encrypter.Encrypt("head-1.pem", []byte(wrappedKey)); !errors.Is(err, keyfile.ErrNoKeyServer) {
		t.Errorf("Encrypt(a key server's file) = %v, want %v", err, keyfile.ErrNoKeyServer)
	}
}

func TestKeyServerReplacesThePassphrase(t *testing.T) {
	protector := keyfile.Protector{KeyServer: keyclient.New(keyclient.Config{Socket: "unused"})}
	encrypter := NewNodeEncrypter(protector, protector.Passphrase, trust.Digest{1})
	if got := trusttest.Must(encrypter.Passphrase()); got != "" {
		t.Errorf("Passphrase() = %q, want none", got)
	}

	if got, err := encrypter.Encrypt("head-1.pem", []byte(wrappedKey)); string(got) != wrappedKey {
		t.Errorf("Encrypt(a key server's file) = %q, %v, want it unchanged", got, err)
	}

	_, err := encrypter.Encrypt("a.token", trusttest.Must(quickProtector("a").EncryptSecret("a.token", []byte("a"))))
	assertErrorContains(t, err, "hutong keys import")
}

func TestBindingVouchesOnlyForItsOwnKindOfKey(t *testing.T) {
	protector := quickProtector("genuine")
	binding := trusttest.Must(NewMirrorEncrypter(protector).CreateBinding(configKey.Public()))
	encrypted := trusttest.Must(protector.EncryptSecret("a", []byte("a")))
	for _, test := range []struct {
		binding, file string
		content       []byte
		wantForged    bool
	}{
		{binding, "head-1.pem", encrypted, false},
		{binding, "head-1.pem", []byte(wrappedKey), true},
		{binding, "tlcp-api-sign-key.pem", []byte(wrappedKey), true},
		{wrappedKey, "head-1.pem", encrypted, true},
		{wrappedKey, "tlcp-api-sign-key.pem", encrypted, false}, // usable while the key server is down
	} {
		b := newBundle(t, func(b *Bundle) {
			b.Binding = test.binding
			b.Files[test.file] = test.content
		})
		err := b.CheckBinding(protector)
		if got := strings.Contains(fmt.Sprint(err), "was not signed by the key directory"); got != test.wantForged {
			t.Errorf("CheckBinding(%.30q, %s) = %v, want a forgery: %t", test.binding, test.file, err, test.wantForged)
		}
	}
}

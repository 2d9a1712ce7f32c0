package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A service may wait for its passphrase between the check of its signature and the use of its files.
func TestFilesThatChangeAfterTheFirstCheckAreRefused(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	trusttest.Must(0, licencestore.Create(dir, nodetest.Protector))
	files := trusttest.Must(
		signedfile.HashFiles(dir, []string{licencestore.NodeTokenFile, licencestore.AdminTokenFile}),
	)
	text := trusttest.Must(signedfile.Sign(
		nil,
		signedfile.Statement{Subject: "store", Serial: 1, Files: files},
		trusttest.Must(sm2sig.Generate(nil)),
	))
	trusttest.Must(0, write("store.signed", string(text)))
	v := trusttest.Must(signedfile.Open(signedfile.Config{
		Path:    filepath.Join(dir, "store.signed"),
		Subject: "store",
		Text:    text,
	}))
	store := trusttest.Must(licencestore.Open(dir, nodetest.Protector))
	log := slog.New(slog.DiscardHandler)
	defer store.Close()

	store.SetFileVerifier(v)
	trusttest.Must(store.Handler(log))

	trusttest.Must(0, write(licencestore.AdminTokenFile, "the intruder's"))
	if _, err := store.Handler(log); err == nil || !strings.Contains(err.Error(), "admin.token was changed") {
		t.Errorf("Handler = %v, want a refusal of admin.token", err)
	}
}

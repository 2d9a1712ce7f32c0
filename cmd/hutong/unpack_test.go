//go:build integration

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// unpack is the script command `unpack DIR [NAME…]`, for scripts that need running nodes and do not
// test their installation. It unpacks the named bundles of a key directory, or all, without
// starting a process: DIR/node-1.tar into DIR-1, and the mirror DIR/city.tar into DIR-city. Repeat
// it after a command has rewritten the bundles.
//
// A script has one HUTONG_PASSPHRASE, that of the key directories. So unpack writes a bundle's
// passphrase to secrets/DIR-1, and names that file in node.yaml unless node.yaml is signed.
func unpack(ts *testscript.TestScript, _ bool, args []string) {
	dir := ts.MkAbs(args[0])
	files, err := filepath.Glob(filepath.Join(dir, "*.tar"))
	ts.Check(err)
	if len(args) > 1 {
		files = nil
	}

	for _, name := range args[1:] {
		files = append(files, filepath.Join(dir, name+".tar"))
	}

	if len(files) == 0 {
		ts.Fatalf("%s has no bundles", args[0])
	}

	for _, file := range files {
		b, err := bundle.Open(file)
		ts.Check(err)
		target := dir + "-" + strings.TrimPrefix(b.Name, "node-")
		if b.Mirror || keyfile.ProtectionOf(b.Files[config.PeerKeyFile]) != keyfile.ByKeyServer {
			providePassphrase(ts, dir, b, ts.MkAbs(filepath.Join("secrets", filepath.Base(target))))
		}

		old, _ := os.ReadDir(target) // there is none the first time
		for _, e := range old {
			if config.IsKnownFile(e.Name()) && b.Files[e.Name()] == nil {
				ts.Check(os.Remove(filepath.Join(target, e.Name())))
			}
		}

		ts.Check(b.Unpack(target))
	}
}

func providePassphrase(ts *testscript.TestScript, dir string, b *bundle.Bundle, file string) {
	mirror := ""
	protector := keyfile.WithPassphrase(ts.Getenv(keyfile.PassphraseEnvVar))
	if b.Mirror {
		mirror = b.Name
		protector = newScriptProtector(ts)
		defer protector.Close()
	}

	p, err := province.Load(dir)
	ts.Check(err)
	passphrase, err := p.BundlePassphrase(mirror, protector)
	ts.Check(err)
	ts.Check(os.MkdirAll(filepath.Dir(file), 0o700))
	ts.Check(os.WriteFile(file, []byte(passphrase), 0o600))
	if text := b.Files[config.NodeFile]; !signedfile.IsSigned(text) && !bytes.Contains(text, []byte("\nkeys:")) {
		b.Files[config.NodeFile] = append([]byte("keys: {passphraseFile: '"+file+"'}\n"), text...)
	}
}

// signLastSettings signs the draft of a key directory's settings with the highest number, as the
// attacker of its config key would.
func signLastSettings(ts *testscript.TestScript, _ bool, args []string) {
	p, err := province.Load(ts.MkAbs(args[0]))
	ts.Check(err)
	draft, err := p.DraftSettings()
	ts.Check(err)
	_, err = p.SignSettings(draft, strictjson.MaxInteger-1, newScriptProtector(ts), trust.TimeOf(time.Now()))
	ts.Check(err)
}

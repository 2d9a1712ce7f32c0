package main

import (
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/authority"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// fatal is ofdtest.T for a script.
type fatal struct{ ts *testscript.TestScript }

func (fatal) Helper() {}

func (f fatal) Fatal(args ...any) { f.ts.Fatalf("%v", args) }

// sealDocument is the script command seal OUT PROVINCE SIGNER MAKER IDENTIFIER [NAME VALUE]…. It writes an OFD with that 证照标识 and
// those fields, which SIGNER seals with a seal from MAKER.
// Both are anchor ids and key directories. The key directory PROVINCE has their certificates.
func sealDocument(ts *testscript.TestScript, _ bool, args []string) {
	guard := keyfile.Under(ts.Getenv(keyfile.PassphraseVariable))
	guard.Holder = keyholder.New(keyholder.Config{Socket: ts.Getenv(keyfile.HolderVariable)}) // only held files need it
	defer guard.Close()
	holder := func(id string) ofdtest.Holder {
		a, err := authority.Load(ts.MkAbs(id), guard)
		ts.Check(err)
		key, err := a.SigningKey()
		ts.Check(err)
		listed, err := certs.ParsePEM([]byte(ts.ReadFile(args[1] + "/certificates/" + id + ".pem")))
		ts.Check(err)
		return ofdtest.Holder{Certificate: listed[0], Key: key}
	}
	signer, maker := holder(args[2]), holder(args[3])
	now, t := trust.TimeOf(time.Now()), fatal{ts}
	seal := ofdtest.Seal{Version: 4, Maker: maker, Signers: [][]byte{signer.Certificate.Raw}, Created: now, From: now, Until: now.Add(time.Hour)}.Make(t)
	files := ofdtest.Document(append([]string{"ZZBS", args[4], "有效期截止日期", "长期"}, args[5:]...)...).
		Sign(t, ofdtest.Signing{Value: ofdtest.Value{Form: ofdtest.V4, Signer: signer, Seal: seal, Time: now}})
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), files.Zip(t), 0o600))
}

//go:build integration

package main

import (
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// scriptT is ofdtest.T for a script.
type scriptT struct{ ts *testscript.TestScript }

func (scriptT) Helper() {}

func (f scriptT) Fatal(args ...any) { f.ts.Fatalf("%v", args) }

// sealDocument is the script command seal OUT PROVINCE SIGNER MAKER IDENTIFIER [NAME VALUE]…. It
// writes an OFD with that 证照标识 and those fields, which SIGNER seals with a seal from MAKER.
// Both are anchor ids and key directories. The key directory PROVINCE has their certificates.
func sealDocument(ts *testscript.TestScript, _ bool, args []string) {
	signing, metadata := parseSealArgs(ts, args, ofdbuild.Picture{})
	ts.Check(os.WriteFile(
		ts.MkAbs(args[0]),
		ofdtest.Document(metadata...).Sign(scriptT{ts}, signing).Zip(scriptT{ts}),
		0o600,
	))
}

// sealSpecimen is the script command specimen. It is seal for a licence of two real pages, and also
// writes altered-OUT.
func sealSpecimen(ts *testscript.TestScript, _ bool, args []string) {
	picture, err := specimen.Seal("上海市公安局")
	ts.Check(err)
	signing, metadata := parseSealArgs(ts, args, picture)
	signing.Stamps = []string{specimen.StampAnnot}
	t := scriptT{ts}
	files := ofdtest.Files(specimen.Document(metadata...)).WithSecondPage().Sign(t, signing)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), files.Zip(t), 0o600))
	ts.Check(
		os.WriteFile(ts.MkAbs("altered-"+args[0]), files.WithFile(ofdbuild.PageFile, []byte("<Page/>")).Zip(t), 0o600),
	)
}

// parseSealArgs reads the arguments of seal.
func parseSealArgs(
	ts *testscript.TestScript,
	args []string,
	picture ofdbuild.Picture,
) (_ ofdtest.SignOptions, metadata []string) {
	protector := newScriptProtector(ts)
	defer protector.Close()

	signer := loadIdentity(ts, protector, args[1], args[2])
	maker := loadIdentity(ts, protector, args[1], args[3])
	now := trust.TimeOf(time.Now())
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     maker,
		Signers:   [][]byte{signer.Certificate.Raw},
		CreatedAt: now,
		NotBefore: now,
		NotAfter:  now.Add(time.Hour),
		Picture:   picture,
	}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(scriptT{ts}), Time: now}
	return ofdtest.SignOptions{Value: value}, append([]string{"ZZBS", args[4], "有效期截止日期", "长期"}, args[5:]...)
}

func newScriptProtector(ts *testscript.TestScript) keyfile.Protector {
	protector := keyfile.WithPassphrase(ts.Getenv(keyfile.PassphraseEnvVar))

	// only wrapped files need it
	protector.KeyServer = keyclient.New(keyclient.Config{Socket: ts.Getenv(keyfile.KeyServerEnvVar)})
	return protector
}

// loadIdentity returns the key in the key directory id, with its certificate from that of the province.
func loadIdentity(ts *testscript.TestScript, protector keyfile.Protector, province, id string) ofdtest.Identity {
	a, err := authority.Load(ts.MkAbs(id), protector)
	ts.Check(err)
	key, err := a.OpenCredentialKey()
	ts.Check(err)
	listed, err := certs.ParsePEM([]byte(ts.ReadFile(province + "/certificates/" + id + ".pem")))
	ts.Check(err)
	return ofdtest.Identity{Certificate: listed[0], Key: key}
}

// writeBareOFD is the script command bare-ofd OUT PROVINCE SIGNER [-tags] [NAME VALUE]…. It writes
// an OFD without an identifier that SIGNER signs. The fields are metadata, or custom tags with
// -tags.
func writeBareOFD(ts *testscript.TestScript, _ bool, args []string) {
	protector := newScriptProtector(ts)
	t := scriptT{ts}
	defer protector.Close()

	value := ofdtest.Value{
		Form:   ofdtest.FormMessage,
		Signer: loadIdentity(ts, protector, args[1], args[2]),
		Time:   trust.TimeOf(time.Now()),
	}

	var document ofdtest.Files
	if len(args) > 3 && args[3] == "-tags" {
		document = ofdtest.Document("producer", args[0]).WithTags(args[4:]...)
	} else {
		document = ofdtest.Document(append([]string{"producer", args[0]}, args[3:]...)...)
	}

	ts.Check(os.WriteFile(ts.MkAbs(args[0]), document.Sign(t, ofdtest.SignOptions{Value: value}).Zip(t), 0o600))
}

// writeSealedPDF is the script command sealed-pdf OUT PROVINCE SIGNER [TWICE | OTHER COPY]. It
// writes a PDF that SIGNER signs, and sets RANGE to the digest of its range and WHOLE to that of
// the file. TWICE gets the file with a second signature, and COPY the same range under the
// signature of OTHER.
func writeSealedPDF(ts *testscript.TestScript, _ bool, args []string) {
	protector := newScriptProtector(ts)
	t := scriptT{ts}
	defer protector.Close()

	signatureBy := func(id string) pdftest.SignatureSpec {
		value := ofdtest.Value{Signer: loadIdentity(ts, protector, args[1], id), Time: trust.TimeOf(time.Now())}
		return pdftest.SignatureSpec{Value: value, Placement: pdfbuild.Signature{ReservedBytes: 2048}}
	}

	f := pdftest.Seal(t, pdfbuild.New(pdfbuild.Page{Lines: []string{args[0]}}), signatureBy(args[2]))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), f.Data, 0o600))
	from, to := pdftest.ContentsRange(f.Data)
	ts.Setenv("RANGE", trust.Digest(sm3.Sum(f.Data[:from], f.Data[to:])).String())
	ts.Setenv("WHOLE", trust.Digest(sm3.Sum(f.Data)).String())
	switch len(args) {
	case 4:
		ts.Check(os.WriteFile(ts.MkAbs(args[3]), pdftest.Seal(t, f, signatureBy(args[2])).Data, 0o600))
	case 5:
		ts.Check(os.WriteFile(ts.MkAbs(args[4]), pdftest.ReplaceSignature(f.Data, func(signed []byte) []byte {
			return signatureBy(args[3]).Make(t, signed)
		}), 0o600))
	}
}

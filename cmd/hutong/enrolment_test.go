//go:build integration

package main

import (
	"crypto/rand"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// writeEnrolmentFiles is the script command enrolment-files. It writes the files of two authorities
// whose certificates are 100 days old:
//
//   - root.cer is the national root, and cas/old.cer is a CA that it certified 50 days ago;
//   - the authority $BUREAU, under that CA, sealed bureau/early.pdf before that day and
//     bureau/recent.pdf yesterday;
//   - the authority $OFFICE signed office/patent.pdf under an unknown CA that names a CRL;
//   - a host of an authority without a code, under the first CA, signed finance/receipt.pdf and
//     finance/licence.ofd, which names $FINANCE; its certificate, finance.cer, names CRL addresses;
//   - new/ca.cer certifies the CA's key again since 10 days ago;
//   - renewed/bureau.cer certifies the key of $BUREAU again, and renewed-again.pdf is sealed under a
//     third certificate for that key;
//   - maker.cer is the certificate of the seal maker;
//   - chain.pem has the certificate of $BUREAU and both certificates of the CA;
//   - replaced.crl revokes cas/old.cer without a reason, and compromised.crl reports a compromise;
//   - ca.crl is the CA's own CRL.
func writeEnrolmentFiles(ts *testscript.TestScript, _ bool, _ []string) {
	t := scriptT{ts}
	now := trust.TimeOf(time.Now())
	daysAgo := func(days trust.Time) trust.Time { return now - days*trusttest.Day }
	expiresAt := now + 300*trusttest.Day
	issue := func(ca ofdtest.Identity, template certs.Template) ofdtest.Identity {
		template.NotBefore = daysAgo(100)
		template.NotAfter = expiresAt
		return ca.Issue(t, template)
	}

	root := ofdtest.NewRootCA(t, "Test root")
	caTemplate := certs.Template{CommonName: "Test CA", IsCA: true, NotBefore: daysAgo(50), NotAfter: expiresAt}
	ca := root.Issue(t, caTemplate)
	caTemplate.NotBefore = daysAgo(10)
	newCertificate := trusttest.Must(certs.Issue(rand.Reader, caTemplate, ca.Key.Public(), root.Certificate, root.Key))

	ts.Setenv("BUREAU", trusttest.AuthorityCode("310000", 1))
	ts.Setenv("OFFICE", trusttest.AuthorityCode("310000", 2))
	bureau := issue(ca, certs.Template{CommonName: "示例第1局", OrganizationCode: ts.Getenv("BUREAU")})
	office := issue(ofdtest.NewRootCA(t, "Unknown CA"), certs.Template{
		CommonName:       "示例第2局",
		OrganizationCode: ts.Getenv("OFFICE"),
		CRLAddresses:     []string{"http://127.0.0.1:1/unknown.crl"},
	})
	maker := issue(ca, certs.Template{CommonName: "示例电子印章系统"})
	makeSeal := func(signer ofdtest.Identity) []byte {
		return ofdtest.Seal{
			Version:   4,
			Maker:     maker,
			Signers:   [][]byte{signer.Certificate.Raw},
			CreatedAt: daysAgo(100),
			NotBefore: daysAgo(100),
			NotAfter:  expiresAt,
		}.Make(t)
	}

	renewBureau := func(startsAt trust.Time) ofdtest.Identity {
		template := certs.Template{
			CommonName:       "示例第1局",
			OrganizationCode: ts.Getenv("BUREAU"),
			NotBefore:        startsAt,
			NotAfter:         startsAt + 400*trusttest.Day,
		}
		der := trusttest.Must(certs.Issue(rand.Reader, template, bureau.Key.Public(), ca.Certificate, ca.Key))
		return ofdtest.Identity{Certificate: trusttest.Must(certs.Parse(der)), Key: bureau.Key}
	}

	seal := makeSeal(bureau)
	latest := renewBureau(daysAgo(2))

	ts.Setenv("FINANCE", trusttest.AuthorityCode("310000", 3))
	finance := issue(ca, certs.Template{
		CommonName:   "seal01.example",
		Organization: "示例省财政厅",
		CRLAddresses: []string{"http://crl.ca.invalid/1.crl", "ldap://ldap.ca.invalid:390/cn=crl1,c=cn"},
	})
	licenceID := trusttest.Must(identifier.NewLicence("11100000000013338W011", ts.Getenv("FINANCE"), "00000000001", 1))
	financeSeal := ofdtest.Value{Form: ofdtest.FormV4, Signer: finance, Seal: makeSeal(finance), Time: daysAgo(2)}
	licence := ofdtest.Document("证照标识", licenceID.Text()).Sign(t, ofdtest.SignOptions{Value: financeSeal})

	sign := func(value ofdtest.Value) []byte {
		page := pdfbuild.New(pdfbuild.Page{Lines: []string{value.Time.String()}})
		return pdftest.Seal(t, page, pdftest.SignatureSpec{Value: value}).Data
	}

	crl := func(issuer ofdtest.Identity, madeAt trust.Time, entries ...certs.RevokedEntry) []byte {
		return trusttest.Must(certs.MakeCRL(certs.CRLTemplate{
			Number:     big.NewInt(int64(madeAt)),
			ThisUpdate: madeAt,
			NextUpdate: expiresAt,
			Entries:    entries,
		}, issuer.Certificate, issuer.Key))
	}

	revokeCA := func(reason certs.Reason) certs.RevokedEntry {
		return certs.RevokedEntry{SerialDER: ca.Certificate.SerialDER, RevokedAt: daysAgo(10), Reason: reason}
	}

	var chain []byte
	for _, der := range [][]byte{bureau.Certificate.Raw, newCertificate, ca.Certificate.Raw} {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}

	for name, content := range map[string][]byte{
		"root.cer":           root.Certificate.Raw,
		"cas/old.cer":        ca.Certificate.Raw,
		"new/ca.cer":         newCertificate,
		"maker.cer":          maker.Certificate.Raw,
		"office.cer":         office.Certificate.Raw,
		"renewed/bureau.cer": renewBureau(daysAgo(5)).Certificate.Raw,
		"renewed-again.pdf": sign(ofdtest.Value{
			Form:   ofdtest.FormV4,
			Signer: latest,
			Seal:   makeSeal(latest),
			Time:   now,
		}),
		"chain.pem":         chain,
		"bureau/early.pdf":  sign(ofdtest.Value{Form: ofdtest.FormV4, Signer: bureau, Seal: seal, Time: daysAgo(70)}),
		"bureau/recent.pdf": sign(ofdtest.Value{Form: ofdtest.FormV4, Signer: bureau, Seal: seal, Time: daysAgo(1)}),
		"office/patent.pdf": sign(ofdtest.Value{Signer: office, Time: daysAgo(2)}),
		"replaced.crl":      crl(root, daysAgo(2), revokeCA(certs.Unspecified)),
		"compromised.crl":   crl(root, daysAgo(1), revokeCA(certs.CACompromise)),
		"ca.crl":            crl(ca, daysAgo(1)),

		"finance/receipt.pdf": sign(ofdtest.Value{Signer: finance, Time: daysAgo(2)}),
		"finance/licence.ofd": licence.Zip(t),
		"finance.cer":         finance.Certificate.Raw,
	} {
		path := ts.MkAbs(name)
		ts.Check(os.MkdirAll(filepath.Dir(path), 0o700))
		ts.Check(os.WriteFile(path, content, 0o600))
	}
}

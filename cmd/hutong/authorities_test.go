//go:build integration

package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// An outsideWorld plays the CA, the sealing systems and the spreadsheet program for
// the manual's pages.
type outsideWorld struct {
	ts         *testscript.TestScript
	ca, bureau ofdtest.Identity
	crlCount   int64      // how many the CA has issued
	revokedAt  trust.Time // when it revoked the bureau's certificate
	store      *servers.Database
}

// run is the script command outside (files | seals | card | consent SHEET | crl REASON | store |
// store-consent SHEET | store-update SQL).
func (o *outsideWorld) run(ts *testscript.TestScript, _ bool, args []string) {
	o.ts = ts
	switch args[0] {
	case "files":
		o.writeFiles()
	case "seals":
		o.writeSeals()
	case "card":
		o.writeCardAndAdapter()
	case "store":
		o.startStore()
	case "store-consent":
		o.writeFile(args[1], consentToAllHolds([]byte(ts.ReadFile(args[1]))))
	case "store-update":
		o.ts.Check(o.store.Exec(context.Background(), args[1]))
	case "consent":
		o.giveConsent(args[1])
	case "crl":
		o.writeCRL(args[1])
	default:
		ts.Fatalf("outside has no step %q", args[0])
	}
}

func (o *outsideWorld) writeFile(name string, data []byte) {
	path := o.ts.MkAbs(name)
	o.ts.Check(os.MkdirAll(filepath.Dir(path), 0o700))
	o.ts.Check(os.WriteFile(path, data, 0o600))
}

// writeCardAndAdapter has PDFBox seal card.pdf, and copies the example adapter. SignPDF.java lists
// the other files that it writes.
func (o *outsideWorld) writeCardAndAdapter() {
	t := o.ts.Value(testKey{}).(testing.TB)
	tier.RequireTool(t, "python3")
	tier.RequireTool(t, "javac")

	var jars []string
	for name := range strings.FieldsSeq("itext5 pdfbox2 fontbox2 commons-logging bcprov bcpkix bcutil") {
		jars = append(jars, tier.RequireTool(t, "/usr/share/java/"+name+".jar"))
	}

	program := trusttest.Must(filepath.Abs("../../trust/verdict/testdata/SignPDF.java"))
	o.ts.Check(o.ts.Exec("java", "-cp", strings.Join(jars, ":"), program, fmt.Sprint(time.Now().Unix())))
	o.writeFile("card.pdf", []byte(o.ts.ReadFile("SM2-plain.pdf")))
	o.writeFile("adapter.py", trusttest.Must(os.ReadFile("../../docs/examples/adapter/adapter.py")))
}

// writeFiles writes the certificates, the tables, and files that were sealed a month ago.
func (o *outsideWorld) writeFiles() {
	const (
		licenceType = "11100000000013338W011"

		// The numbers of the authorities.
		dissolved   = 0
		bureau      = 1
		successor   = 2
		firstTenant = 3
		tenants     = 130 // more than the anchors that a verdict tries
	)

	t := scriptT{o.ts}
	sealedAt := trust.TimeOf(time.Now()) - 30*trusttest.Day
	code := func(authority int) string {
		return string(trusttest.Must(identifier.MakeUSCC("11", "310000", fmt.Sprint(70_000_000+authority))))
	}

	id := func(authority int, serial string) string {
		return trusttest.Must(identifier.NewLicence(licenceType, code(authority), serial, 1)).Text()
	}

	certify := func(by ofdtest.Identity, template certs.Template) ofdtest.Identity {
		template.NotBefore = sealedAt - trusttest.Day
		template.NotAfter = sealedAt + 365*trusttest.Day
		return by.Issue(t, template)
	}

	newSigner := func(authority int, file string) ofdtest.Identity {
		h := certify(o.ca, certs.Template{CommonName: file, OrganizationCode: code(authority)})
		o.ts.Check(keydir.WriteCertificate(o.ts.MkAbs(file), h.Certificate.Raw))
		return h
	}

	writeOFD := func(name string, by ofdtest.Identity, id string) {
		value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: by, Time: sealedAt}
		document := ofdtest.Document("证照标识", id, "证照类型代码", licenceType, "证照有效期截止日期", "20991231")
		o.writeFile(name, document.Sign(t, ofdtest.SignOptions{Value: value}).Zip(t))
	}

	writePDF := func(name string, by ofdtest.Identity) {
		signing := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: by, Time: sealedAt}}
		o.writeFile(name, pdftest.Seal(t, pdfbuild.New(pdfbuild.Page{Lines: []string{name}}), signing).Data)
	}

	root := ofdtest.NewRootCA(t, "Test ROOTCA")
	o.ca = certify(root, certs.Template{CommonName: "Test Licensed CA", IsCA: true})
	o.ts.Check(keydir.WriteCertificate(o.ts.MkAbs("state-root.pem"), root.Certificate.Raw))
	o.ts.Check(keydir.WriteCertificate(o.ts.MkAbs("licensed-ca.pem"), o.ca.Certificate.Raw))

	food := newSigner(dissolved, "food.pem")
	table := "identifier,status\n"
	for i, status := range []string{"valid", "revoked", "superseded"} {
		licence := id(dissolved, fmt.Sprint(i+1))
		writeOFD(fmt.Sprintf("food-%d.ofd", i+1), food, licence)
		table += licence + "," + status + "\n"
	}

	o.writeFile("food.csv", []byte(table))
	writeOFD("renewed.ofd", newSigner(successor, "market.pem"), id(successor, "1"))

	o.bureau = newSigner(bureau, "bureau.pem")
	writeOFD("archive/licence.ofd", o.bureau, id(bureau, "1"))
	writeOFD("forged.ofd", o.bureau, id(bureau, "2"))
	writePDF("archive/permit.pdf", o.bureau)
	writePDF("early.pdf", o.bureau)

	platform := certify(o.ca, certs.Template{CommonName: "示例签章平台"})
	for i := range tenants {
		writeOFD(fmt.Sprintf("platform/%d.ofd", i+1), platform, id(firstTenant+i, "1"))
	}

	writePDF("permit.pdf", platform)
	writeOFD("numbered.ofd", platform, "L-1")
}

// writeSeals writes the folders new and renewed. Each has a licence of one authority, sealed with its
// first and its second key. The first certificate expires in 30 days.
func (o *outsideWorld) writeSeals() {
	const (
		licenceType = "11100000000013338W011"
		authority   = "11310000700000001N"
	)

	t := scriptT{o.ts}
	now := trust.TimeOf(time.Now())
	certify := func(by ofdtest.Identity, template certs.Template, startDay, endDay int) ofdtest.Identity {
		template.NotBefore = now + trust.Time(startDay)*trusttest.Day
		template.NotAfter = now + trust.Time(endDay)*trusttest.Day
		return by.Issue(t, template)
	}

	root := ofdtest.NewRootCA(t, "Test ROOTCA")
	ca := certify(root, certs.Template{CommonName: "Test Licensed CA", IsCA: true}, -300, 800)
	o.ts.Check(keydir.WriteCertificate(o.ts.MkAbs("state-root.pem"), root.Certificate.Raw))
	o.writeFile("new/ca.cer", ca.Certificate.Raw)

	writeLicence := func(name, serial string, signer ofdtest.Identity) {
		id := trusttest.Must(identifier.NewLicence(licenceType, authority, serial, 1)).Text()
		document := ofdtest.Document("证照标识", id, "证照类型代码", licenceType, "证照有效期截止日期", "20991231")
		value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, Time: now - trusttest.Day}
		o.writeFile(name, document.Sign(t, ofdtest.SignOptions{Value: value}).Zip(t))
	}

	seal := certs.Template{CommonName: "示例市市场监督管理局", OrganizationCode: authority}
	writeLicence("new/licence.ofd", "1", certify(ca, seal, -300, 30))
	writeLicence("renewed/licence.ofd", "2", certify(ca, seal, -2, 730))
}

// giveConsent fills in the issuers' rows of a spreadsheet.
func (o *outsideWorld) giveConsent(sheet string) {
	text := strings.TrimPrefix(o.ts.ReadFile(sheet), "\ufeff")
	rows := trusttest.Must(csv.NewReader(strings.NewReader(text)).ReadAll())
	column := func(name string) int { return slices.Index(rows[0], name) }
	for i, row := range rows {
		if row[column("roles")] == "issuer" {
			row[column("consent")] = "yes"
			row[column("name")] = fmt.Sprintf("示例第%d局", i)
			row[column("formats")] = "OFD PDF"
			row[column("interval")] = "0"
		}
	}

	var saved bytes.Buffer
	o.ts.Check(csv.NewWriter(&saved).WriteAll(rows))
	o.writeFile(sheet, saved.Bytes())
}

// writeCRL writes ca.crl, which lists the bureau's certificate. The first one dates the revocation
// after all that is in the log.
func (o *outsideWorld) writeCRL(reason string) {
	o.crlCount++
	issued := trust.TimeOf(time.Now()) + 1
	if o.revokedAt.IsZero() {
		o.revokedAt = issued
	}

	entry := certs.RevokedEntry{SerialDER: o.bureau.Certificate.SerialDER, RevokedAt: o.revokedAt}
	o.ts.Check(entry.Reason.UnmarshalText([]byte(reason)))

	template := certs.CRLTemplate{
		Number:     big.NewInt(o.crlCount),
		ThisUpdate: issued,
		NextUpdate: issued + trusttest.Day,
		Entries:    []certs.RevokedEntry{entry},
	}
	o.writeFile("ca.crl", trusttest.Must(certs.MakeCRL(template, o.ca.Certificate, o.ca.Key)))
}

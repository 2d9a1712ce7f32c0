//go:build integration

package main

import (
	"bytes"
	"crypto/x509"
	"encoding/csv"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The codes of docs/operate/pdf.md, and the company's code in the patent office's certificate of 2023.
const (
	bureauCode  = "11310000700000001N"
	officeCode  = "1110000070000001XW"
	centreCode  = "12100000700000028R"
	companyCode = "91110000700000036K"
)

// TestPDFPage plays docs/operate/pdf.md after step 1 of the first day.
func TestPDFPage(t *testing.T) {
	t.Parallel()
	joined, _, cut := strings.Cut(string(trusttest.Must(os.ReadFile(firstDay))), "\n## 2. ")
	if !cut {
		t.Fatal("found no second step in the first day")
	}
	const arrived = "```sh\nhutong status --node http://127.0.0.1:8101\n```\n```text\n  national list 1, …\n```\n"
	files := pdfSamples(t)
	setUp := func(env *testscript.Env) error {
		for name, content := range files {
			path := filepath.Join(env.WorkDir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				return err
			}
			if err := os.WriteFile(path, content, 0o600); err != nil {
				return err
			}
		}
		return english(env)
	}
	playPage(t, joined+arrived+string(trusttest.Must(os.ReadFile("../../docs/operate/pdf.md"))), setUp, map[string]func(*testscript.TestScript, string){
		"consent": func(ts *testscript.TestScript, _ string) {
			editRows(ts, "anchors.csv", func(cell func(string) *string) { *cell("consent") = "yes" })
		},
		"save": func(ts *testscript.TestScript, _ string) {
			names := map[string]string{officeCode: "office.pem", companyCode: "office-2023.pem", "": "centre.pem"}
			editRows(ts, "central.csv", func(cell func(string) *string) {
				name := names[*cell("authority")]
				if *cell("roles") == "sealMaker" {
					name = "maker.pem"
				}
				ts.Check(os.WriteFile(ts.MkAbs(name), []byte(*cell("certificate")), 0o600))
			})
		},
		"fill": func(ts *testscript.TestScript, _ string) {
			editRows(ts, "central.csv", func(cell func(string) *string) {
				if *cell("authority") == "" {
					*cell("authority") = centreCode
				}
				if *cell("authority") != companyCode {
					*cell("consent") = "yes"
				}
			})
		},
	})
}

// pdfSamples returns the files that the page's reader has, by path. The central offices' certificates have the habits of the real ones.
func pdfSamples(t *testing.T) map[string][]byte {
	now := trust.TimeOf(time.Now())
	from, until := now-100*trusttest.Day, now+300*trusttest.Day
	issue := func(by ofdtest.Holder, template certs.Template) ofdtest.Holder {
		template.NotBefore, template.NotAfter = from, until
		return by.Issue(t, template)
	}
	signed := func(line string, s pdftest.Signing) []byte {
		s.Value.Time = now - trusttest.Day
		return pdftest.Seal(t, pdfbuild.New(pdfbuild.Page{Lines: []string{line}}), s).Data
	}
	sealedBy := func(signer, maker ofdtest.Holder) pdftest.Signing {
		seal := ofdtest.Seal{Version: 4, Maker: maker, Signers: [][]byte{signer.Certificate.Raw}, Created: from, From: from, Until: until}
		return pdftest.Signing{Value: ofdtest.Value{Form: ofdtest.V4, Signer: signer, Seal: seal.Make(t)}, Z: true, Place: pdfbuild.Signature{Annotation: true}}
	}
	root, ownCA := ofdtest.Root(t, "Test ROOTCA"), ofdtest.Root(t, "The office's CA")
	ca := issue(root, certs.Template{CommonName: "Test Licensed CA", CA: true})
	bureau := issue(ca, certs.Template{CommonName: "示例第1局", OrganizationCode: bureauCode})
	maker := issue(ownCA, certs.Template{CommonName: "示例制章系统"})
	office := func(code string) ofdtest.Holder {
		return issue(ownCA, certs.Template{CommonName: "110000ZJ000001", Organization: code + "国家知识产权局", CRLs: []string{"ldap:///cn=crl1,c=cn"}})
	}
	centre := ofdtest.NewRSA(t, "中国版权保护中心", 2048, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	return map[string][]byte{
		"root.pem":                pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate.Raw}),
		"cas/ca.cer":              ca.Certificate.Raw,
		"licences/permit.pdf":     signed("permit", sealedBy(bureau, issue(ca, certs.Template{CommonName: "示例电子印章系统"}))),
		"central/patent.pdf":      signed("patent", sealedBy(office(officeCode), maker)),
		"central/patent-2023.pdf": signed("patent of 2023", sealedBy(office(companyCode), maker)),
		"central/copyright.pdf":   signed("copyright", pdftest.Signing{Value: ofdtest.Value{Signer: centre}}),
	}
}

// editRows calls edit for each row of a spreadsheet, and saves it. cell returns the row's cell in a column.
func editRows(ts *testscript.TestScript, file string, edit func(cell func(column string) *string)) {
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(ts.ReadFile(file), "\ufeff"))).ReadAll()
	ts.Check(err)
	for _, row := range rows[1:] {
		edit(func(column string) *string { return &row[slices.Index(rows[0], column)] })
	}
	var saved bytes.Buffer
	ts.Check(csv.NewWriter(&saved).WriteAll(rows))
	ts.Check(os.WriteFile(ts.MkAbs(file), saved.Bytes(), 0o600))
}

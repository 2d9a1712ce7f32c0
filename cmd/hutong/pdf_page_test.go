//go:build integration && linux

package main

import (
	"bytes"
	"crypto/x509"
	"encoding/csv"
	"encoding/pem"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const filesPage = "../../docs/reference/sealed-files.md"

// The codes on that page, and the company's code in the patent office's certificate of 2023.
const (
	bureauCode  = "11310000700000001N"
	officeCode  = "1110000070000001XW"
	centreCode  = "12100000700000028R"
	schoolCode  = "123100007000000366"
	companyCode = "91110000700000036K"
)

// Each command in docs/reference/sealed-files.md must give the exit code and output that the page
// shows, for sample PDFs and after step 1 of the first day. steps does what the page leaves to
// the reader, such as filling in a spreadsheet.
func TestPDFPage(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	for name, content := range pdfSamples(t) {
		s.writeFile("workstation", name, content)
	}

	s.steps = map[string]func(string){
		"running": s.waitForNodes,
		"consent": func(string) {
			s.editRows("anchors.csv", func(cell func(string) *string) {
				*cell("consent") = "yes"
				*cell("interval") = "0"
			})
		},
		"fill": func(string) {
			s.editRows("central.csv", func(cell func(string) *string) {
				*cell("consent") = "yes"
				*cell("interval") = "0"
				switch subject := *cell("subject"); {
				case strings.Contains(subject, "知识产权局"):
					*cell("authority") = officeCode
				case strings.Contains(subject, "版权保护中心"):
					*cell("authority") = centreCode
				case strings.Contains(subject, "University"):
					*cell("name") = "示例大学"
					*cell("authority") = schoolCode
				}
			})
		},
	}

	s.play("", readSection(t, firstDayPage, "1. "))
	s.play("workstation", string(trusttest.Must(os.ReadFile(filesPage))))
	s.runLine("workstation", "hutong issuer revoke licences/permit.pdf # bureau", "")
	s.runLine("workstation", "hutong verify licences/permit.pdf # Zhejiang; exit code 1",
		"INVALID\n  credential-revoked: …\n")
}

// pdfSamples returns the files that the page's reader has, by path. The central offices'
// certificates have the habits of the real ones.
func pdfSamples(t *testing.T) map[string][]byte {
	now := trust.TimeOf(time.Now())
	from := now - 100*trusttest.Day
	until := now + 300*trusttest.Day
	issue := func(by ofdtest.Identity, template certs.Template) ofdtest.Identity {
		template.NotBefore = from
		template.NotAfter = until
		return by.Issue(t, template)
	}

	signedPDF := func(line string, s pdftest.SignatureSpec) []byte {
		s.Value.Time = now - trusttest.Day
		return pdftest.Seal(t, pdfbuild.New(pdfbuild.Page{Lines: []string{line}}), s).Data
	}

	sealedBy := func(signer, maker ofdtest.Identity) pdftest.SignatureSpec {
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     maker,
			Signers:   [][]byte{signer.Certificate.Raw},
			CreatedAt: from,
			NotBefore: from,
			NotAfter:  until,
		}
		return pdftest.SignatureSpec{
			Value:     ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(t)},
			HashWithZ: true,
			Placement: pdfbuild.Signature{AnnotationOnly: true},
		}
	}

	root := ofdtest.NewRootCA(t, "Test ROOTCA")
	ownCA := ofdtest.NewRootCA(t, "The office's CA")
	ca := issue(root, certs.Template{CommonName: "Test Licensed CA", IsCA: true})
	bureau := issue(ca, certs.Template{CommonName: "示例第1局", OrganizationCode: bureauCode})
	maker := issue(ownCA, certs.Template{CommonName: "示例制章系统"})
	newOffice := func(code string) ofdtest.Identity {
		return issue(ownCA, certs.Template{
			CommonName:   "110000ZJ000001",
			Organization: code + "国家知识产权局",
			CRLAddresses: []string{"ldap:///cn=crl1,c=cn"},
		})
	}

	centre := ofdtest.NewRSAIdentity(t, "中国版权保护中心", 2048, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	transcript := pdfbuild.New(pdfbuild.Page{Lines: []string{"transcript"}})
	for _, name := range []string{"Example University SM2", "Example University_2"} {
		value := ofdtest.Value{Signer: issue(ownCA, certs.Template{CommonName: name}), Time: now - trusttest.Day}
		transcript = pdftest.Seal(t, transcript, pdftest.SignatureSpec{Value: value})
	}

	return map[string][]byte{
		"root.pem":   pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate.Raw}),
		"cas/ca.cer": ca.Certificate.Raw,
		"licences/permit.pdf": signedPDF("permit", sealedBy(bureau, issue(ca, certs.Template{
			CommonName: "示例电子印章系统",
		}))),
		"central/university/transcript.pdf": transcript.Data,
		"central/patents/2026.pdf":          signedPDF("patent", sealedBy(newOffice(officeCode), maker)),
		"central/patents/2023.pdf":          signedPDF("patent of 2023", sealedBy(newOffice(companyCode), maker)),
		"central/copyright/software.pdf": signedPDF("copyright",
			pdftest.SignatureSpec{Value: ofdtest.Value{Signer: centre}}),
	}
}

// editRows calls edit for each row of a spreadsheet, and saves it. cell returns the row's cell in a
// column.
func (s *stage) editRows(file string, edit func(cell func(column string) *string)) {
	rows := readRows(s.path("workstation", file))
	for _, row := range rows[1:] {
		edit(func(column string) *string { return &row[slices.Index(rows[0], column)] })
	}

	var saved bytes.Buffer
	s.must(csv.NewWriter(&saved).WriteAll(rows))
	s.writeFile("workstation", file, saved.Bytes())
}

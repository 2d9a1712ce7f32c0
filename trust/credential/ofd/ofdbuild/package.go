// Package ofdbuild builds minimal OFD packages (GB/T 33190) and signs them with an electronic seal
// (GB/T 38540).
//
// Package copies uses it to seal annotated copies, and package specimen adds a page that looks like
// a licence. The steps of sealing are exported one by one, so that package ofdtest can build older
// forms and defective files from them.
//
// It is not a general OFD writer: the page of Document is a placeholder, and its text is not
// XML-escaped.
package ofdbuild

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// A File is one entry of a package. Name has no leading slash.
type File struct {
	Name string
	Data []byte
}

// Files is an uncompressed package.
type Files []File

// Names of files in the package that Document returns.
const (
	PageFile          = "Doc_0/Pages/Page_0/Content.xml"
	SignatureListFile = "Doc_0/Signs/Signatures.xml"
)

// Document returns a small unsigned package with an entry file, a document, a page and a resource.
// metadata alternates names and values.
func Document(metadata ...string) Files {
	var customData strings.Builder
	for i := 0; i+1 < len(metadata); i += 2 {
		fmt.Fprintf(&customData, `<ofd:CustomData Name="%s">%s</ofd:CustomData>`, metadata[i], metadata[i+1])
	}

	const ns = `xmlns:ofd="http://www.ofdspec.org/2016"`
	return Files{
		{
			"OFD.xml",
			[]byte(
				`<?xml version="1.0" encoding="UTF-8"?><ofd:OFD ` + ns +
					` DocType="OFD" Version="1.1"><ofd:DocBody><ofd:DocInfo><ofd:DocID>1</ofd:DocID><ofd:CustomDatas>` +
					customData.String() +
					`</ofd:CustomDatas></ofd:DocInfo><ofd:DocRoot>Doc_0/Document.xml</ofd:DocRoot><ofd:Signatures>/` +
					SignatureListFile + `</ofd:Signatures></ofd:DocBody></ofd:OFD>`,
			),
		},
		{
			"Doc_0/Document.xml",
			[]byte(
				`<ofd:Document ` + ns +
					`><ofd:CommonData><ofd:PublicRes>PublicRes.xml</ofd:PublicRes></ofd:CommonData><ofd:Pages><ofd:Page ID="1" BaseLoc="Pages/Page_0/Content.xml"/></ofd:Pages></ofd:Document>`,
			),
		},
		{"Doc_0/PublicRes.xml", []byte(`<ofd:Res ` + ns + `/>`)},
		{PageFile, []byte(`<ofd:Page ` + ns + `><ofd:Content>证照</ofd:Content></ofd:Page>`)},
		{SignatureListFile, []byte(`<ofd:Signatures ` + ns + `></ofd:Signatures>`)},
	}
}

// AddSignatureEntry adds an entry of type "Seal" or "Sign" to the signature list. If
// baseSignatureID is set, it is the ID of the signature that the new one builds on. The caller
// writes Signature.xml and SignedValue.dat to dir, which ends in a slash.
func (f Files) AddSignatureEntry(kind, baseSignatureID string) (updated Files, dir string) {
	list := f.Data(SignatureListFile)
	signatureCount := bytes.Count(list, []byte("<ofd:Signature "))
	dir = fmt.Sprintf("Doc_0/Signs/Sign_%d/", signatureCount)
	if baseSignatureID != "" {
		baseSignatureID = ` Relative="` + baseSignatureID + `"`
	}

	entryXML := fmt.Sprintf(`<ofd:Signature ID="s%d" Type="%s" BaseLoc="/%sSignature.xml"%s/></ofd:Signatures>`,
		signatureCount+1, kind, dir, baseSignatureID)
	return f.WithFile(SignatureListFile, bytes.Replace(list, []byte("</ofd:Signatures>"), []byte(entryXML), 1)), dir
}

// SignedInfo describes a Signature.xml.
type SignedInfo struct {
	DateTime        string                   // usually in TimeLayout
	CheckMethod     string                   // default: the OID of SM3
	ShouldCover     func(name string) bool   // selects the files to reference; default: all but SignatureListFile
	FormatReference func(name string) string // formats a path; default: adds a leading slash
	HasSealFile     bool                     // whether to name the seal file Seal.esl
	StampAnnots     []string                 // StampAnnot elements, which place the picture of the seal on pages
}

// TimeLayout is the usual layout of SignatureDateTime, in UTC.
const TimeLayout = "20060102150405Z"

// XML returns the Signature.xml that references the files.
func (s SignedInfo) XML(files Files) []byte {
	if s.FormatReference == nil {
		s.FormatReference = func(name string) string { return "/" + name }
	}

	if s.ShouldCover == nil {
		s.ShouldCover = func(name string) bool { return name != SignatureListFile }
	}

	method := digests.LookupName(s.CheckMethod)
	if method.New() == nil {
		method = digests.SM3
	}

	var b bytes.Buffer
	fmt.Fprintf(
		&b,
		`<ofd:Signature xmlns:ofd="http://www.ofdspec.org/2016"><ofd:SignedInfo><ofd:Provider ProviderName="t"/>`+
			`<ofd:SignatureMethod>1.2.156.10197.1.501</ofd:SignatureMethod><ofd:SignatureDateTime>%s</ofd:SignatureDateTime>`+
			`<ofd:References CheckMethod="%s">`,
		s.DateTime,
		cmp.Or(s.CheckMethod, "1.2.156.10197.1.401"),
	)
	for _, file := range files {
		if s.ShouldCover(file.Name) {
			h := method.New()
			h.Write(file.Data)
			fmt.Fprintf(&b, `<ofd:Reference FileRef="%s"><ofd:CheckValue>%s</ofd:CheckValue></ofd:Reference>`,
				s.FormatReference(file.Name), base64.StdEncoding.EncodeToString(h.Sum(nil)))
		}
	}

	b.WriteString(`</ofd:References>` + strings.Join(s.StampAnnots, ""))
	if s.HasSealFile {
		b.WriteString(`<ofd:Seal><ofd:BaseLoc>Seal.esl</ofd:BaseLoc></ofd:Seal>`)
	}

	b.WriteString(`</ofd:SignedInfo><ofd:SignedValue>SignedValue.dat</ofd:SignedValue></ofd:Signature>`)
	return b.Bytes()
}

// WithFile returns a copy of the package with the named file replaced or added.
func (f Files) WithFile(name string, data []byte) Files {
	f = append(Files(nil), f...)
	for i := range f {
		if f[i].Name == name {
			f[i].Data = data
			return f
		}
	}

	return append(f, File{name, data})
}

// Data returns the bytes of one file.
func (f Files) Data(name string) []byte {
	for i := range f {
		if f[i].Name == name {
			return f[i].Data
		}
	}

	return nil
}

// Zip returns the OFD file, with all entries deflated.
func (f Files) Zip() ([]byte, error) {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, file := range f {
		e, err := w.Create(file.Name)
		if err != nil {
			return nil, err
		}

		if _, err := e.Write(file.Data); err != nil {
			return nil, err
		}
	}

	err := w.Close()
	return b.Bytes(), err
}

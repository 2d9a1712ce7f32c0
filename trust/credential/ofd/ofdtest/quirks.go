package ofdtest

import (
	"bytes"
	stdasn1 "encoding/asn1"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// A Quirk is a vendor's deviation from the standards that strict parsers reject or misread.
type Quirk struct {
	Name     string // its row in the manual's table of conformance
	Reported string // the defect that a verdict reports
	document func(t T, a *Authority, files Files) []byte
}

// Document returns a credential with the given metadata that has the quirk and is sealed by a.
func (h *Quirk) Document(t T, a *Authority, metadata ...string) []byte {
	t.Helper()
	return h.document(t, a, Document(metadata...))
}

// Quirks lists the deviations that package ofd tolerates and reports.
var Quirks = []Quirk{
	{"zero bits left out", "bits-trimmed", sealedBy(func(s *Seal, v *Value) {
		s.Bits = BitsTrimmed
		v.Bits = BitsTrimmed
		s.ZeroEnd = true
		v.ZeroEnd = true
	})},
	{"bytes counted as unused bits", "bits-counted", sealedBy(func(s *Seal, v *Value) {
		s.Bits = BitsCounted
		v.Bits = BitsCounted
	})},
	{"signature in 64 bytes", "raw-signature", sealedBy(func(s *Seal, v *Value) {
		s.Raw = true
		v.Raw = true
	})},
	{
		"algorithm without its arc",
		"algorithm-typo",
		sealedBy(func(_ *Seal, v *Value) { v.Algorithm = stdasn1.ObjectIdentifier{1, 2, 156, 10197, 501} }),
	},
	{"time as text", "time-as-text", sealedBy(func(s *Seal, v *Value) {
		s.Version = 1
		v.Form = V1
		v.TimeText = "2025-01-01T00:00:00.377"
	})},
	{
		"seal older than its maker",
		"seal: dated before its maker's certificate begins",
		sealedBy(func(s *Seal, _ *Value) { s.Created = Begin - 3*day }),
	},
	{"checksum after the data", "zip-checksum", func(t T, a *Authority, f Files) []byte {
		return f.Sign(t, a.signing(t, nil)).ZipWithChecksums(t)
	}},
	{"signed again with messages", "signed-again", func(t T, a *Authority, f Files) []byte {
		return signedTwice(t, f, Signing{Value: Value{Form: Message, Signer: a.Signer, Attributes: true}}).Zip(t)
	}},
	{"signed again with seals", "signed-again", func(t T, a *Authority, f Files) []byte {
		return signedTwice(t, f, a.signing(t, nil)).Zip(t)
	}},
	{"watermarked and signed again", "signed-again", func(t T, a *Authority, f Files) []byte {
		return Watermarked(t, f, a.signing(t, nil), a.signing(t, nil)).Zip(t)
	}},
}

const day = 24 * 3600

// signing returns a GB/T 38540 signing by a. If change is not nil, it adjusts the seal and the
// signature first.
func (a *Authority) signing(t T, change func(*Seal, *Value)) Signing {
	s := Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}
	v := Value{Form: V4, Signer: a.Signer}
	if change != nil {
		change(&s, &v)
	}

	v.Seal = s.Make(t)
	return Signing{Value: v}
}

func sealedBy(change func(*Seal, *Value)) func(T, *Authority, Files) []byte {
	return func(t T, a *Authority, f Files) []byte { return f.Sign(t, a.signing(t, change)).Zip(t) }
}

const (
	documentFile   = "Doc_0/Document.xml"
	annotationFile = "Doc_0/Annots/Page_0/Annotation.xml"
	annotationList = "Doc_0/Annots/Annotations.xml"
)

// annotated makes the document refer to an annotation list that does not exist yet.
func (f Files) annotated() Files {
	named := []byte(`<ofd:Annotations>Annots/Annotations.xml</ofd:Annotations></ofd:Document>`)
	return f.With(documentFile, bytes.Replace(f.Data(documentFile), []byte("</ofd:Document>"), named, 1))
}

const annotation = `<ofd:PageAnnot xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Annot ID="9" Type="Watermark"/></ofd:PageAnnot>`

// withAnnotations adds the annotation list and one annotation.
func (f Files) withAnnotations() Files {
	return f.With(annotationFile, []byte(annotation)).With(annotationList,
		[]byte(
			`<ofd:Annotations xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Page PageID="1"><ofd:FileLoc>Page_0/Annotation.xml</ofd:FileLoc></ofd:Page></ofd:Annotations>`,
		))
}

// signedTwice imitates one province's app. The first signature covers the pages, but not OFD.xml or
// the annotation list. The second covers everything, including the first signature and the
// signature list.
func signedTwice(t T, f Files, s Signing) Files {
	t.Helper()
	s.Cover = func(name string) bool { return name != "OFD.xml" && name != ofdbuild.SignatureListFile }
	f = f.annotated().With(annotationFile, []byte(annotation)).Sign(t, s).withAnnotations()
	s.Cover = func(string) bool { return true }
	return f.Sign(t, s)
}

// Watermarked signs a document, adds a watermark and signs everything again. The first signature
// omits Document.xml, because the watermark changes that file.
func Watermarked(t T, f Files, first, again Signing) Files {
	t.Helper()
	first.Cover = func(name string) bool { return name != documentFile && name != ofdbuild.SignatureListFile }
	f = f.Sign(t, first).annotated().withAnnotations()
	if again.Cover == nil {
		again.Cover = func(string) bool { return true }
	}

	return f.Sign(t, again)
}

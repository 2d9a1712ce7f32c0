package ofdtest

import (
	"bytes"
	stdasn1 "encoding/asn1"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// A Quirk is a vendor's deviation from the standards that strict parsers reject or misread.
type Quirk struct {
	Name           string // its row in the manual's table of conformance
	ReportedDefect string // the defect that a verdict reports
	build          func(t T, a *Authority, files Files) []byte
}

// Document returns a credential with the given metadata that has the quirk and is sealed by a.
func (q *Quirk) Document(t T, a *Authority, metadata ...string) []byte {
	t.Helper()
	return q.build(t, a, Document(metadata...))
}

// Quirks lists the deviations that package ofd tolerates and reports.
var Quirks = []Quirk{
	{"zero bits left out", "bits-trimmed", sealWith(func(s *Seal, v *Value) {
		s.BitEncoding = BitsTrimmed
		v.BitEncoding = BitsTrimmed
		s.EndInZeroByte = true
		v.EndInZeroByte = true
	})},
	{"bytes counted as unused bits", "bits-counted", sealWith(func(s *Seal, v *Value) {
		s.BitEncoding = BitsCounted
		v.BitEncoding = BitsCounted
	})},
	{"signature in 64 bytes", "raw-signature", sealWith(func(s *Seal, v *Value) {
		s.RawSignature = true
		v.RawSignature = true
	})},
	{
		"algorithm without its arc",
		"algorithm-typo",
		sealWith(func(_ *Seal, v *Value) { v.Algorithm = stdasn1.ObjectIdentifier{1, 2, 156, 10197, 501} }),
	},
	{"time as text", "time-as-text", sealWith(func(s *Seal, v *Value) {
		s.Version = 1
		v.Form = FormV1
		v.TimeText = "2025-01-01T00:00:00.377"
	})},
	{
		"seal older than its maker",
		"seal: dated before its maker's certificate begins",
		sealWith(func(s *Seal, _ *Value) { s.CreatedAt = NotBefore - 3*day }),
	},
	{"checksum after the data", "zip-checksum", func(t T, a *Authority, f Files) []byte {
		return f.Sign(t, a.signOptions(t, nil)).ZipWithChecksums(t)
	}},
	{"signed again with messages", "signed-again", func(t T, a *Authority, f Files) []byte {
		return signTwice(
			t,
			f,
			SignOptions{Value: Value{Form: FormMessage, Signer: a.Signer, WithAttributes: true}},
		).Zip(t)
	}},
	{"signed again with seals", "signed-again", func(t T, a *Authority, f Files) []byte {
		return signTwice(t, f, a.signOptions(t, nil)).Zip(t)
	}},
	{"watermarked and signed again", "signed-again", func(t T, a *Authority, f Files) []byte {
		return SignWithWatermark(t, f, a.signOptions(t, nil), a.signOptions(t, nil)).Zip(t)
	}},
}

const day = 24 * 3600

// signOptions returns the options for a GB/T 38540 signature by the authority. If modify is not
// nil, it adjusts the seal and the signature first.
func (a *Authority) signOptions(t T, modify func(*Seal, *Value)) SignOptions {
	s := Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}
	v := Value{Form: FormV4, Signer: a.Signer}
	if modify != nil {
		modify(&s, &v)
	}

	v.Seal = s.Make(t)
	return SignOptions{Value: v}
}

func sealWith(modify func(*Seal, *Value)) func(T, *Authority, Files) []byte {
	return func(t T, a *Authority, f Files) []byte { return f.Sign(t, a.signOptions(t, modify)).Zip(t) }
}

const (
	documentFile   = "Doc_0/Document.xml"
	annotationFile = "Doc_0/Annots/Page_0/Annotation.xml"
	annotationList = "Doc_0/Annots/Annotations.xml"
)

// withAnnotationListRef makes the document refer to an annotation list that does not exist yet.
func (f Files) withAnnotationListRef() Files {
	listRef := []byte(`<ofd:Annotations>Annots/Annotations.xml</ofd:Annotations></ofd:Document>`)
	return f.WithFile(documentFile, bytes.Replace(f.Data(documentFile), []byte("</ofd:Document>"), listRef, 1))
}

const annotation = `<ofd:PageAnnot xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Annot ID="9" Type="Watermark"/></ofd:PageAnnot>`

// withAnnotations adds the annotation list and one annotation.
func (f Files) withAnnotations() Files {
	return f.WithFile(annotationFile, []byte(annotation)).WithFile(annotationList,
		[]byte(
			`<ofd:Annotations xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Page PageID="1"><ofd:FileLoc>Page_0/Annotation.xml</ofd:FileLoc></ofd:Page></ofd:Annotations>`))
}

// signTwice imitates one province's app. The first signature covers the pages, but not OFD.xml or
// the annotation list. The second covers everything, including the first signature and the
// signature list.
func signTwice(t T, f Files, opts SignOptions) Files {
	t.Helper()
	opts.ShouldCover = func(name string) bool { return name != "OFD.xml" && name != ofdbuild.SignatureListFile }
	f = f.withAnnotationListRef().WithFile(annotationFile, []byte(annotation)).Sign(t, opts).withAnnotations()
	opts.ShouldCover = func(string) bool { return true }
	return f.Sign(t, opts)
}

// SignWithWatermark signs a document, adds a watermark and signs everything again. The first
// signature omits Document.xml, because the watermark changes that file.
func SignWithWatermark(t T, f Files, firstOpts, secondOpts SignOptions) Files {
	t.Helper()
	firstOpts.ShouldCover = func(name string) bool { return name != documentFile && name != ofdbuild.SignatureListFile }
	f = f.Sign(t, firstOpts).withAnnotationListRef().withAnnotations()
	if secondOpts.ShouldCover == nil {
		secondOpts.ShouldCover = func(string) bool { return true }
	}

	return f.Sign(t, secondOpts)
}

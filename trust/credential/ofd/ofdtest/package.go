package ofdtest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// A File is one entry of a package. Name has no leading slash.
type File = ofdbuild.File

// Files is ofdbuild.Files with methods that report errors to a test.
type Files ofdbuild.Files

// Document returns a small unsigned package with an entry file, a document, a page and a resource.
// metadata alternates names and values.
func Document(metadata ...string) Files { return Files(ofdbuild.Document(metadata...)) }

// SignOptions describes how to sign a package.
type SignOptions struct {
	Value           Value
	CheckMethod     string                    // default: the OID of SM3
	DateTime        string                    // default: Value.Time in UTC
	ShouldCover     func(name string) bool    // selects the files to reference; default: all but the signature list
	FormatReference func(name string) string  // formats a path; default: adds a leading slash
	ModifyXML       func(xml []byte) []byte   // modifies Signature.xml before it is signed
	ModifyValue     func(value []byte) []byte // modifies the SignedValue
	SealFile        func(seal []byte) []byte  // returns the content of Seal.esl; nil omits the file
	RelativeID      string                    // id of the signature that this one builds on
	ExtraReferences []string                  // additional references to nonexistent paths
	Stamps          []string                  // StampAnnot elements, such as specimen.StampAnnot
}

// Sign appends a signature to the package.
func (f Files) Sign(t T, opts SignOptions) Files {
	t.Helper()
	kind := "Seal"
	if opts.Value.Form == FormMessage || opts.Value.Form == FormBare {
		kind = "Sign"
	}

	files, dir := ofdbuild.Files(f).AddSignatureEntry(kind, opts.RelativeID)
	if opts.SealFile != nil {
		files = append(files, File{Name: dir + "Seal.esl", Data: opts.SealFile(opts.Value.Seal)})
	}

	xml := ofdbuild.SignedInfo{
		DateTime:        cmp.Or(opts.DateTime, cmp.Or(opts.Value.Time, SignedAt).Std().Format(ofdbuild.TimeLayout)),
		CheckMethod:     opts.CheckMethod,
		ShouldCover:     opts.ShouldCover,
		FormatReference: opts.FormatReference,
		HasSealFile:     opts.SealFile != nil,
		StampAnnots:     opts.Stamps,
	}.XML(files)
	var extra []byte
	for _, name := range opts.ExtraReferences {
		extra = fmt.Appendf(extra, `<ofd:Reference FileRef="%s"><ofd:CheckValue>AAAA</ofd:CheckValue></ofd:Reference>`,
			name)
	}

	xml = slices.Insert(xml, bytes.LastIndex(xml, []byte("</ofd:References>")), extra...)
	if opts.ModifyXML != nil {
		xml = opts.ModifyXML(xml)
	}

	opts.Value.Property = cmp.Or(opts.Value.Property, "/"+dir+"Signature.xml")
	value := opts.Value.Make(t, xml)
	if opts.ModifyValue != nil {
		value = opts.ModifyValue(value)
	}

	return append(Files(files), File{Name: dir + "Signature.xml", Data: xml}, File{
		Name: dir + "SignedValue.dat",
		Data: value,
	})
}

// WithFile returns a copy of the package with the named file replaced or added.
func (f Files) WithFile(name string, data []byte) Files {
	return Files(ofdbuild.Files(f).WithFile(name, data))
}

// WithoutFile returns the package without one file.
func (f Files) WithoutFile(name string) Files {
	return slices.DeleteFunc(slices.Clone(f), func(file File) bool { return file.Name == name })
}

// Data returns the bytes of one file.
func (f Files) Data(name string) []byte { return ofdbuild.Files(f).Data(name) }

// Zip returns the OFD file, with all entries deflated.
func (f Files) Zip(t T) []byte {
	t.Helper()
	file, err := ofdbuild.Files(f).Zip()
	requireNoError(t, err)
	return file
}

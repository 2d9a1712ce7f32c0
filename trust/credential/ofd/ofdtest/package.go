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

// A Signing describes how to sign a package.
type Signing struct {
	Value       Value
	CheckMethod string                    // default: the OID of SM3
	DateTime    string                    // default: Value.Time in UTC
	Cover       func(name string) bool    // selects the files to reference; default: all but the signature list
	Reference   func(name string) string  // formats a path; default: adds a leading slash
	XML         func(xml []byte) []byte   // modifies Signature.xml before it is signed
	ValueBytes  func(value []byte) []byte // modifies the SignedValue
	SealFile    func(seal []byte) []byte  // returns the content of Seal.esl; nil omits the file
	Relative    string                    // id of the signature that this one builds on
	Extra       []string                  // additional references to nonexistent paths
	Stamps      []string                  // StampAnnot elements, such as specimen.Stamp
}

// Sign appends a signature to the package.
func (f Files) Sign(t T, s Signing) Files {
	t.Helper()
	kind := "Seal"
	if s.Value.Form == Message || s.Value.Form == Bare {
		kind = "Sign"
	}

	files, dir := ofdbuild.Files(f).AddSignatureEntry(kind, s.Relative)
	if s.SealFile != nil {
		files = append(files, File{Name: dir + "Seal.esl", Data: s.SealFile(s.Value.Seal)})
	}

	xml := ofdbuild.SignedInfo{
		DateTime:        cmp.Or(s.DateTime, cmp.Or(s.Value.Time, Signed).Std().Format(ofdbuild.TimeLayout)),
		CheckMethod:     s.CheckMethod,
		ShouldCover:     s.Cover,
		FormatReference: s.Reference,
		HasSealFile:     s.SealFile != nil,
		Stamps:          s.Stamps,
	}.XML(files)
	var extra []byte
	for _, name := range s.Extra {
		extra = fmt.Appendf(extra, `<ofd:Reference FileRef="%s"><ofd:CheckValue>AAAA</ofd:CheckValue></ofd:Reference>`,
			name)
	}

	xml = slices.Insert(xml, bytes.LastIndex(xml, []byte("</ofd:References>")), extra...)
	if s.XML != nil {
		xml = s.XML(xml)
	}

	s.Value.Property = cmp.Or(s.Value.Property, "/"+dir+"Signature.xml")
	value := s.Value.Make(t, xml)
	if s.ValueBytes != nil {
		value = s.ValueBytes(value)
	}

	return append(Files(files), File{Name: dir + "Signature.xml", Data: xml}, File{
		Name: dir + "SignedValue.dat",
		Data: value,
	})
}

// With returns a copy of the package with the named file replaced or added.
func (f Files) With(name string, data []byte) Files {
	return Files(ofdbuild.Files(f).WithFile(name, data))
}

// Without returns the package without one file.
func (f Files) Without(name string) Files {
	return slices.DeleteFunc(slices.Clone(f), func(file File) bool { return file.Name == name })
}

// Data returns the bytes of one file.
func (f Files) Data(name string) []byte { return ofdbuild.Files(f).Data(name) }

// Zip returns the OFD file, with all entries deflated.
func (f Files) Zip(t T) []byte {
	t.Helper()
	file, err := ofdbuild.Files(f).Zip()
	check(t, err)
	return file
}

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

// Document returns a small unsigned package: the entry file with the given metadata (name, value, name, value …), a
// document, a page and a resource.
func Document(metadata ...string) Files { return Files(ofdbuild.Document(metadata...)) }

// A Signing says how a package is to be signed.
type Signing struct {
	Value       Value
	CheckMethod string                    // "": the object identifier of SM3
	DateTime    string                    // "": that of Value.Time, in China
	Cover       func(name string) bool    // nil: all but the list of signatures
	Reference   func(name string) string  // how a path is written; nil: with a leading slash
	XML         func(xml []byte) []byte   // the last word on Signature.xml, before it is signed
	ValueBytes  func(value []byte) []byte // the last word on the SignedValue
	SealFile    func(seal []byte) []byte  // the Seal.esl to write; nil: none
	Relative    string                    // id of the signature that this one builds on
	Extra       []string                  // more references, to paths that do not exist
}

// Sign appends a signature to the package.
func (f Files) Sign(t T, s Signing) Files {
	t.Helper()
	kind := "Seal"
	if s.Value.Form == Message || s.Value.Form == Bare {
		kind = "Sign"
	}
	files, dir := ofdbuild.Files(f).ListSignature(kind, s.Relative)
	if s.SealFile != nil {
		files = append(files, File{Name: dir + "Seal.esl", Data: s.SealFile(s.Value.Seal)})
	}
	xml := ofdbuild.SignedInfo{
		DateTime:    cmp.Or(s.DateTime, cmp.Or(s.Value.Time, Signed).Std().Format(ofdbuild.TimeLayout)),
		CheckMethod: s.CheckMethod, Cover: s.Cover, Reference: s.Reference, SealFile: s.SealFile != nil,
	}.XML(files)
	var extra []byte
	for _, name := range s.Extra {
		extra = fmt.Appendf(extra, `<ofd:Reference FileRef="%s"><ofd:CheckValue>AAAA</ofd:CheckValue></ofd:Reference>`, name)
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
	return append(Files(files), File{Name: dir + "Signature.xml", Data: xml}, File{Name: dir + "SignedValue.dat", Data: value})
}

// With returns the package with one file's bytes replaced, or appended where there is none of that name.
func (f Files) With(name string, data []byte) Files { return Files(ofdbuild.Files(f).With(name, data)) }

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

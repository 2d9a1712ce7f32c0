package ofd

import (
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// ErrOtherFormat is returned when a credential did not come from Read.
var ErrOtherFormat = errors.New("the credential is not an OFD file")

// Shown is the part of a package that may be drawn. Other files cannot be reached through it, and
// do not change what a reference names. It is immutable.
type Shown struct {
	Root    string  // path of the document's root
	Stamps  []Stamp // in the order of the signatures
	Partial bool    // the package has more that a viewer would display
	Later   bool    // it has signatures that are neither the issuer's nor older; Stamps lacks them

	files  *Package          // has only the files that may be drawn
	folded map[string]string // their paths, by lower case
}

// A Stamp is a signature that may put a seal on pages.
type Stamp struct {
	XML     []byte // its Signature.xml, which gives the places
	Picture []byte // of its seal; nil if it has none, or does not verify under the certificates that it carries
	Issuers bool   // it is one of the issuer's signatures
}

// Signed returns the files that the issuer's signature of c covers. Signed verifies it under its
// own certificate and consults no trust list. The work is charged to the budget of Read.
//
// The error is ErrOtherFormat, a budget error or a trust.Refusal. Signed refuses a signature that
// does not verify, altered files, and an unsigned entry file that chooses among signed roots.
func Signed(c *credential.Credential) (*Shown, error) {
	x, ok := c.SealedDocument.(*sealed)
	if !ok {
		return nil, ErrOtherFormat
	}

	if c.HasUnacceptedAlgorithm {
		return nil, trust.Refuse(
			trust.BadSignature,
			"the file is signed with an algorithm that is not accepted, so it was not checked",
		)
	}

	counts := func(i int) bool { return slices.Contains(x.own, i) || slices.Contains(x.covered, i) }
	r, err := x.p.verify(sealcheck.Untrusted(), -1, counts)
	if err != nil {
		return nil, err
	}

	own := &r.Signatures[x.issuer()]
	if !own.Verifies() {
		return nil, trust.Refuse(
			trust.BadSignature,
			"the issuer's signature or seal does not verify, or a signed file was changed",
		)
	}

	s, err := x.p.show(own.Covered)
	if err != nil {
		return nil, err
	}

	s.Partial = len(own.Uncovered) > 0
	for i := range r.Signatures {
		if !counts(i) {
			s.Later = true
			continue
		}

		signature := &r.Signatures[i]
		stamp := Stamp{Issuers: slices.Contains(x.own, i)}
		stamp.XML, _ = x.p.File(signature.File)
		if signature.Seal != nil && signature.Verifies() {
			stamp.Picture = signature.Seal.Picture
		}

		s.Stamps = append(s.Stamps, stamp)
	}

	return s, nil
}

// SealPicture returns all files of a seal's picture that is itself an OFD file. The seal's maker
// signed them, so it checks no signature and returns no stamps. The errors are those of Open.
func SealPicture(picture []byte, b *budget.Budget) (*Shown, error) {
	p, err := Open(picture, b)
	if err != nil {
		return nil, err
	}

	all := make([]string, len(p.entries))
	for i := range p.entries {
		all[i] = p.entries[i].path
	}

	return p.show(all)
}

// show returns the files with these paths.
func (p *Package) show(paths []string) (*Shown, error) {
	documents, _, err := p.readEntry()
	if err != nil {
		return nil, err
	}

	if len(documents) != 1 || len(documents[0].roots) != 1 {
		return nil, malformed("the file has several documents or versions")
	}

	s := p.subset(documents[0].roots[0], paths)
	switch {
	case !s.files.has(s.Root):
		return nil, trust.Refuse(trust.Incomplete, "the issuer's signature does not cover the root of the document")
	case !slices.Contains(paths, entryFile) && !s.files.hasOneRoot(documents):
		return nil, trust.Refuse(trust.Incomplete, "the unsigned OFD.xml chooses among several signed roots")
	}

	return s, nil
}

// subset returns the files with these paths, as a document that starts at root.
func (p *Package) subset(root string, paths []string) *Shown {
	s := &Shown{Root: root, files: &Package{byPath: map[string]int{}}, folded: map[string]string{}}
	s.files.entries = make([]entry, 0, len(paths))
	for i, file := range paths {
		s.files.entries = append(s.files.entries, entry{path: file, data: p.entries[p.byPath[file]].data})
		s.files.byPath[file] = i
		s.folded[strings.ToLower(file)] = file
	}

	return s
}

// File returns the path and the bytes of the file that ref names from the file base, or "" and nil.
// The caller must not change the bytes. Letter case may differ, as it does in real files: Open has
// refused twins.
func (s *Shown) File(base, ref string) (file string, data []byte) {
	file, found := s.files.Resolve(base, ref)
	if other := s.folded[strings.ToLower(file)]; !found && other != "" && other != file {
		file = other
		found = true
	}

	if !found {
		return "", nil
	}

	data, _ = s.files.File(file)
	return file, data
}

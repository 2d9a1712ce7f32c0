package ofd

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// ErrNotOFD is returned when a credential did not come from Read.
var ErrNotOFD = errors.New("the credential is not an OFD file")

// A View is the part of a package that may be drawn. Other files cannot be reached through it, and
// do not affect how references are resolved. It is immutable.
type View struct {
	Root      string  // path of the document's root
	Stamps    []Stamp // in the order of the signatures
	IsPartial bool    // the package has more that a viewer would display
	// HasLaterSignatures reports that the package has signatures that are neither the issuer's nor
	// older. They are not included in Stamps.
	HasLaterSignatures bool

	pkg              *Package // has only the files that may be drawn
	pathsByLowerCase map[string]string
	baseNames        map[string]bool // of all files in the package, in lower case
}

// A Stamp is a signature that may put a seal on pages.
type Stamp struct {
	XML []byte // its Signature.xml, which gives the seal's positions
	// Picture is the picture of the seal. It is nil if the signature has no seal, or does not
	// verify under the certificates that it carries.
	Picture    []byte
	IsByIssuer bool
}

// SignedView returns the files that the issuer's signature of c covers. It verifies that signature
// under the signature's own certificate, and consults no trust list. The work is charged to the
// budget that was passed to Read.
//
// The error is ErrNotOFD, a budget error or a trust.Refusal. SignedView refuses a signature that
// does not verify, altered files, and an unsigned entry file that chooses among signed roots.
func SignedView(c *credential.Credential) (*View, error) {
	doc, ok := c.SealedDocument.(*sealedDocument)
	if !ok {
		return nil, ErrNotOFD
	}

	if c.HasUnacceptedAlgorithm {
		return nil, trust.Refuse(trust.BadSignature, "the file is signed with an algorithm that is not accepted")
	}

	isRelevant := func(i int) bool {
		return slices.Contains(doc.issuerSigIndexes, i) || slices.Contains(doc.coveredSigIndexes, i)
	}
	report, err := doc.pkg.verify(sealcheck.EmptyTrustOptions(), -1, isRelevant)
	if err != nil {
		return nil, err
	}

	issuerSig := &report.Signatures[doc.issuerIndex()]
	if !issuerSig.IsIntact() {
		return nil, trust.Refuse(trust.BadSignature,
			"the issuer's signature or seal does not verify, or a signed file was changed")
	}

	view, err := doc.pkg.newView(issuerSig.CoveredFiles)
	if err != nil {
		return nil, err
	}

	view.IsPartial = len(issuerSig.UncoveredFiles) > 0
	for i := range report.Signatures {
		if !isRelevant(i) {
			view.HasLaterSignatures = true
			continue
		}

		signature := &report.Signatures[i]
		stamp := Stamp{IsByIssuer: slices.Contains(doc.issuerSigIndexes, i)}
		stamp.XML, _ = doc.pkg.File(signature.File)
		if signature.Seal != nil && signature.IsIntact() {
			stamp.Picture = signature.Seal.Picture
		}

		view.Stamps = append(view.Stamps, stamp)
	}

	return view, nil
}

// OpenSealPicture returns all files of a seal's picture that is itself an OFD file. The seal's
// maker signed them, so it checks no signature and returns no stamps. The errors are those of Open.
func OpenSealPicture(picture []byte, b *budget.Budget) (*View, error) {
	p, err := Open(picture, b)
	if err != nil {
		return nil, err
	}

	paths := make([]string, len(p.entries))
	for i := range p.entries {
		paths[i] = p.entries[i].path
	}

	return p.newView(paths)
}

// newView returns a view of the files with these paths.
func (p *Package) newView(paths []string) (*View, error) {
	documents, _, err := p.readEntryFile()
	if err != nil {
		return nil, err
	}

	if len(documents) != 1 || len(documents[0].rootFiles) != 1 {
		return nil, malformedError("the file has several documents or versions")
	}

	view := p.subsetView(documents[0].rootFiles[0], paths)
	view.baseNames = make(map[string]bool, len(p.entries))
	for i := range p.entries {
		view.baseNames[strings.ToLower(path.Base(p.entries[i].path))] = true
	}

	switch {
	case !view.pkg.hasFile(view.Root):
		return nil, trust.Refuse(trust.Incomplete, "the issuer's signature does not cover the root of the document")
	case !slices.Contains(paths, entryFile) && !view.pkg.hasOneRoot(documents):
		return nil, trust.Refuse(trust.Incomplete, "the unsigned OFD.xml chooses among several signed roots")
	}

	return view, nil
}

// subsetView returns the files with these paths, as a document that starts at root.
func (p *Package) subsetView(root string, paths []string) *View {
	view := &View{Root: root, pkg: &Package{indexByPath: map[string]int{}}, pathsByLowerCase: map[string]string{}}
	view.pkg.entries = make([]entry, 0, len(paths))
	for i, file := range paths {
		view.pkg.entries = append(view.pkg.entries, entry{path: file, data: p.entries[p.indexByPath[file]].data})
		view.pkg.indexByPath[file] = i
		view.pathsByLowerCase[strings.ToLower(file)] = file
	}

	return view
}

// File returns the path and the bytes of the file that ref names from the file base, or "" and nil.
// The caller must not change the bytes. Letter case may differ, as it does in real files. This is
// unambiguous, because Open refuses paths that differ only in case.
func (v *View) File(base, ref string) (file string, data []byte) {
	file, found := v.pkg.Resolve(base, ref)
	if actualPath := v.pathsByLowerCase[strings.ToLower(file)]; !found && actualPath != "" && actualPath != file {
		file = actualPath
		found = true
	}

	if !found {
		return "", nil
	}

	data, _ = v.pkg.File(file)
	return file, data
}

// IsAbsent reports whether ref is empty, or the package has no file that a viewer could take it to
// mean, signed or not. The signature then does not reference such a file either, because a missing
// signed file counts as a change.
func (v *View) IsAbsent(ref string) bool {
	name := path.Base(strings.ReplaceAll(strings.TrimSpace(ref), `\`, "/"))
	return !v.baseNames[strings.ToLower(name)]
}

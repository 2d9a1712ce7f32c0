package pdf

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
)

// A signature is a signature dictionary whose byte range leaves out exactly the signature value.
type signature struct {
	signedSpan
	value        []byte         // /Contents, with its padding
	signingTime  trust.Time     // /M; 0 if absent, unreadable or encrypted
	copyFields   objects.Object // /HutongCopy as written, or nil
	certificates [][]byte       // /Cert, which only a bare RSA value needs
}

// A signatureWalker visits the form fields and page annotations of one revision.
type signatureWalker struct {
	file     *objects.File
	fileSize int
	visited  map[visitKey]bool

	signatures []signature
	// badRangeCount counts the signatures whose range does not leave out exactly their value, or
	// does not end with a revision.
	badRangeCount int
	// corruptionErr is the error from the first object that could not be read. The walk continues
	// without that object.
	corruptionErr error
	fatalErr      error // why the file must not be judged
}

// A visitKey identifies an object in one role. A widget has two roles: it is both a field and an
// annotation.
type visitKey struct {
	objects.Ref
	role objects.Name
}

// findSignatures walks the newest revision of file. The caller must check b.
func findSignatures(file []byte, b *budget.Budget) *signatureWalker {
	w := &signatureWalker{fileSize: len(file), visited: map[visitKey]bool{}}
	if w.file, w.corruptionErr = objects.Open(file, b); w.corruptionErr != nil {
		return w
	}

	catalog := resolveAs[objects.Dict](w, w.file.Trailer().Get("Root"))
	if catalog.Len() == 0 && w.corruptionErr == nil {
		w.corruptionErr = trust.Refuse(trust.Malformed, "the PDF has no catalog")
	}

	w.visitTree(resolveAs[objects.Dict](w, catalog.Get("AcroForm")).Get("Fields"), "Fields", formField{}, 0)
	w.visitTree(objects.Array{catalog.Get("Pages")}, "Pages", formField{}, 0)
	return w
}

// resolveAs returns o as a T, or the zero T.
func resolveAs[T int64 | objects.Name | objects.String | objects.Array | objects.Dict](
	w *signatureWalker,
	o objects.Object,
) T {
	v, err := objects.ResolveAs[T](w.file, o)
	if w.corruptionErr == nil {
		w.corruptionErr = err
	}

	return v
}

// markVisited records a visit to o in this role, and reports whether it is the first. This breaks
// cycles.
func (w *signatureWalker) markVisited(o objects.Object, role objects.Name) bool {
	ref, indirect := o.(objects.Ref)
	if !indirect {
		return o != nil
	}

	alreadyVisited := w.visited[visitKey{ref, role}]
	w.visited[visitKey{ref, role}] = true
	return !alreadyVisited
}

// A formField holds the entries that a field or widget inherits (ISO 32000-2, 12.7.4.1).
type formField struct{ fieldType, value objects.Object }

func (f formField) withOverrides(d objects.Dict) formField {
	if fieldType := d.Get("FT"); fieldType != nil {
		f.fieldType = fieldType
	}

	if value := d.Get("V"); value != nil {
		f.value = value
	}

	return f
}

// visitTree visits an array of fields, pages or annotations, and all their descendants.
func (w *signatureWalker) visitTree(nodes objects.Object, role objects.Name, parent formField, depth int) {
	if depth > objects.MaxDepth {
		if w.corruptionErr == nil {
			w.corruptionErr = trust.Refuse(trust.Malformed, "the pages or fields of the PDF are nested too deeply")
		}

		return
	}

	if !w.markVisited(nodes, role+"[]") {
		return
	}

	for _, o := range resolveAs[objects.Array](w, nodes) {
		if !w.markVisited(o, role) {
			continue
		}

		switch node := resolveAs[objects.Dict](w, o); role {
		case "Pages":
			w.visitTree(node.Get("Annots"), "Annots", formField{}, depth)
			w.visitTree(node.Get("Kids"), role, formField{}, depth+1)
		case "Annots":
			w.visitField(formField{}.withOverrides(resolveAs[objects.Dict](w, node.Get("Parent"))).withOverrides(node))
		default:
			w.visitField(parent.withOverrides(node))
			w.visitTree(node.Get("Kids"), role, parent.withOverrides(node), depth+1)
		}
	}
}

// visitField records the signature of a field, if it has one. Filter and SubFilter say nothing
// about the value, so they are not read.
func (w *signatureWalker) visitField(f formField) {
	if resolveAs[objects.Name](w, f.fieldType) != "Sig" || !w.markVisited(f.value, "V") {
		return
	}

	sigDict := resolveAs[objects.Dict](w, f.value)
	if (sigDict.Get("ByteRange") == nil && sigDict.Get("Contents") == nil) ||
		resolveAs[objects.Name](w, sigDict.Get("Type")) == "DocTimeStamp" {
		return // a field that has not been signed yet, or a third party's timestamp
	}

	if sigDict.HasRepeatedKey() {
		w.fatalErr = trust.Refuse(trust.Malformed, "a signature dictionary in the PDF has a duplicate key")
	}

	var rangeNumbers [4]int64
	if byteRange := resolveAs[objects.Array](w, sigDict.Get("ByteRange")); len(byteRange) == len(rangeNumbers) {
		for i, n := range byteRange {
			rangeNumbers[i] = resolveAs[int64](w, n)
		}
	}

	sigSpan, ok := spanFromByteRange(rangeNumbers)
	contents := resolveAs[objects.String](w, sigDict.Get("Contents"))
	switch {
	case !ok ||
		!contents.Hex ||
		sigSpan.gapStart != contents.Start ||
		sigSpan.gapEnd != contents.End ||
		(sigSpan.end != w.fileSize && !w.file.EndsRevision(sigSpan.end)):
		w.badRangeCount++
	case w.hasSignature(sigSpan):
	case len(w.signatures) == maxRanges:
		w.fatalErr = errTooManyRanges
	default:
		sig := signature{signedSpan: sigSpan, value: contents.Value}
		sig.certificates = w.readCertificates(sigDict.Get("Cert"))
		if !w.isEncrypted() { // otherwise its date and its fields are ciphertext
			sig.signingTime = parseDate(resolveAs[objects.String](w, sigDict.Get("M")).Value)
			sig.copyFields = sigDict.Get(CopyMarker)
		}

		w.signatures = append(w.signatures, sig)
	}
}

// readCertificates reads a /Cert entry, which is a string or an array of strings (ISO 32000-1,
// 12.8.1).
func (w *signatureWalker) readCertificates(entry objects.Object) (ders [][]byte) {
	if entry == nil {
		return nil
	}

	elements := resolveAs[objects.Array](w, entry)
	if elements == nil {
		elements = objects.Array{entry}
	}

	for _, element := range elements[:min(len(elements), maxCerts)] {
		ders = append(ders, resolveAs[objects.String](w, element).Value)
	}

	return ders
}

func (w *signatureWalker) isEncrypted() bool { return w.file != nil && w.file.IsEncrypted() }

func (w *signatureWalker) hasSignature(s signedSpan) bool {
	return slices.ContainsFunc(w.signatures, func(sig signature) bool { return sig.signedSpan == s })
}

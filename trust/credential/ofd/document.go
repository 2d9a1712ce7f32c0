package ofd

import (
	"bytes"
	"path"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// entryFile is the main entry of a package.
const entryFile = "/OFD.xml"

// Limits on the entry file and the signature lists.
const (
	maxDocuments  = 16
	maxSignatures = 64
	maxCustomData = 1024
	maxReferences = 2 * MaxEntries
)

// A document is one DocBody of the entry file.
type document struct {
	signatureListFile string   // path of the signature list; "" if none
	rootFiles         []string // paths at which a viewer starts: the document root and its versions
}

// maxRefBytes is the maximum length of a reference in bytes. It allows for some ".." segments.
const maxRefBytes = 2 * maxNameBytes

// Resolve returns the path that ref names relative to the file base. A leading slash means the
// package root. Otherwise vendors mean either the directory of base (as the standard says) or the
// root. If neither has the file, Resolve tries the directories in between. found is false if the
// reference is ambiguous.
func (p *Package) Resolve(base, ref string) (file string, found bool) {
	ref = strings.TrimSpace(ref)
	if ref == "" || len(ref) > maxRefBytes || strings.ContainsRune(ref, '\\') {
		return ref, false
	}

	if strings.HasPrefix(ref, "/") {
		file = path.Clean(ref)
		_, found = p.indexByPath[file]
		return file, found
	}

	relativePath := path.Join(path.Dir(base), ref)
	rootPath := path.Join("/", ref)
	_, hasRelativePath := p.indexByPath[relativePath]
	_, hasRootPath := p.indexByPath[rootPath]
	switch {
	case hasRelativePath && hasRootPath && relativePath != rootPath:
		return relativePath, false
	case hasRootPath:
		return rootPath, true
	case hasRelativePath:
		return relativePath, true
	}

	file = relativePath
	for dir := path.Dir(path.Dir(base)); len(dir) > 1; dir = path.Dir(dir) {
		if candidate := path.Join(dir, ref); p.hasFile(candidate) {
			if found {
				return relativePath, false
			}

			file = candidate
			found = true
		}
	}

	return file, found
}

func (p *Package) hasFile(file string) bool {
	_, found := p.indexByPath[file]
	return found
}

// readEntryFile reads OFD.xml: the documents of the package and the metadata in it.
func (p *Package) readEntryFile() (documents []document, items []MetadataItem, err error) {
	data, _ := p.File(entryFile)
	const bodyPath = "OFD/DocBody"
	rootRef := ""
	err = scanXML(data, p.budget, "OFD.xml", func(e *element) error {
		if !bytes.Contains(e.path, []byte("/")) && string(e.path) != "OFD" {
			return malformedError("the root element of OFD.xml is not OFD")
		}

		if string(e.path) == bodyPath {
			if len(documents) == maxDocuments {
				return trust.Refuse(trust.TooLarge, "OFD.xml has more than %d documents", maxDocuments)
			}

			documents = append(documents, document{})
			rootRef = ""
		}

		return nil
	}, func(e *element) error {
		switch string(e.path) {
		case bodyPath + "/DocRoot":
			if rootRef != "" {
				return malformedError("OFD.xml names two roots for one document")
			}

			if rootRef = e.text; rootRef == "" {
				return malformedError("OFD.xml names an empty root")
			}

			file, found := p.Resolve(entryFile, rootRef)
			if !found {
				return malformedError("OFD.xml names a document root that is missing from the package")
			}

			d := &documents[len(documents)-1]
			d.rootFiles = append(d.rootFiles, file)
		case bodyPath + "/Versions/Version":
			file, found := p.Resolve(entryFile, e.attr("BaseLoc"))
			if !found {
				return malformedError("OFD.xml names a document version that is missing from the package")
			}

			d := &documents[len(documents)-1]
			d.rootFiles = append(d.rootFiles, file)
		case bodyPath + "/Signatures":
			d := &documents[len(documents)-1]
			if e.text == "" {
				return nil
			}

			file, found := p.Resolve(entryFile, e.text)
			if !found {
				return malformedError("OFD.xml names a list of signatures that is missing from the package")
			}

			if d.signatureListFile != "" {
				return malformedError("OFD.xml names two lists of signatures for one document")
			}

			d.signatureListFile = file
		case bodyPath:
			if rootRef == "" {
				return malformedError("OFD.xml has a document without a root")
			}
		default:
			return appendMetadataItem(&items, e)
		}

		return nil
	})
	if err != nil {
		return nil, nil, err
	}

	if len(documents) == 0 {
		return nil, nil, malformedError("OFD.xml has no document")
	}

	return documents, items, nil
}

// hasOneRoot reports whether documents name one root, and it is the only file of the package at
// which a viewer can start.
func (p *Package) hasOneRoot(documents []document) bool {
	if len(documents) != 1 || len(documents[0].rootFiles) != 1 {
		return false
	}

	for i := range p.entries {
		if isDocumentRoot(p.entries[i].data) != (p.entries[i].path == documents[0].rootFiles[0]) {
			return false
		}
	}

	return true
}

// isDocumentRoot reports whether a viewer can start at a file with this content.
func isDocumentRoot(data []byte) bool {
	name := rootElementName(data)
	return name == "Document" || name == "DocVersion"
}

// rootElementName returns the local name of the first element of an XML file, or "". It validates
// nothing.
func rootElementName(data []byte) string {
	for {
		rest, isTag := bytes.CutPrefix(bytes.TrimLeft(data, "\ufeff \t\r\n"), []byte("<"))
		switch {
		case !isTag:
			return ""
		case bytes.HasPrefix(rest, []byte("!--")):
			_, data, _ = bytes.Cut(rest, []byte("-->"))
		case bytes.HasPrefix(rest, []byte("?")), bytes.HasPrefix(rest, []byte("!")):
			_, data, _ = bytes.Cut(rest, []byte(">"))
		default:
			name := rest[:max(0, bytes.IndexAny(rest[:min(len(rest), maxNameBytes)], "/> \t\r\n"))]
			return string(name[bytes.IndexByte(name, ':')+1:])
		}
	}
}

// unsupportedFeature returns the unsupported GM/T 0099-2020 feature that the package uses, or "".
func (p *Package) unsupportedFeature() string {
	for _, e := range p.entries {
		switch strings.ToLower(e.path) {
		case "/encryptions.xml":
			return "encrypted package (GM/T 0099)"
		case "/ofdentries.xml":
			return "integrity protocol of the package (GM/T 0099)"
		}
	}

	return ""
}

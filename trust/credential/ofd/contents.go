package ofd

import (
	"encoding/binary"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// contents is the part of a package's analysis that does not depend on trust: parsed signatures,
// embedded certificates and reference digests. It is computed once and is immutable.
type contents struct {
	metadata      *Metadata
	unsupported   string
	signatures    []*verification // without the checks that depend on trust
	lists         map[string]bool
	roots         map[string]bool // files at which a viewer starts
	entryChooses  bool            // the entry file decides what a viewer displays
	structural    map[string]bool // the entry file, the lists and the signatures' own files
	signatureDirs map[string]bool // directories that contain signature files
}

// read parses the package on first use. It returns the same errors as Verify.
func (p *Package) read() (*contents, error) {
	p.once.Do(func() { p.contents, p.readErr = p.readAll() })
	return p.contents, p.readErr
}

func (p *Package) readAll() (*contents, error) {
	documents, items, err := p.readEntry()
	if err != nil {
		return nil, err
	}

	r := &contents{
		metadata:      p.readMetadata(items, func(string) bool { return true }),
		unsupported:   p.unsupported(),
		lists:         make(map[string]bool),
		roots:         make(map[string]bool),
		structural:    map[string]bool{entryFile: true},
		signatureDirs: make(map[string]bool),
		entryChooses:  !p.hasOneRoot(documents),
	}
	for _, d := range documents {
		for _, file := range d.roots {
			r.roots[file] = true
		}

		if d.signatures == "" || r.lists[d.signatures] {
			continue
		}

		r.lists[d.signatures] = true
		r.structural[d.signatures] = true
		entries, err := p.readList(d.signatures)
		if err != nil {
			return nil, err
		}

		if len(r.signatures)+len(entries) > maxSignatures {
			return nil, trust.Refuse(trust.TooLarge, "the package has more than %d signatures", maxSignatures)
		}

		for _, l := range entries {
			r.signatures = append(r.signatures, &verification{p: p, listed: l})
		}
	}

	of := &parts{xmls: make(map[string]*signatureXML), values: make(map[string]*signedValue)}
	for _, j := range r.signatures {
		j.read(of)
		for _, file := range j.files {
			r.structural[file] = true
		}

		if j.readable {
			j.setReferences()
		}

		if err := p.budget.Err(); err != nil {
			return nil, err
		}
	}

	for file := range r.structural {
		if file != entryFile {
			r.signatureDirs[path.Dir(file)] = true
		}
	}

	for _, j := range r.signatures {
		j.whole = r.coversAll(p, j)
	}

	return r, nil
}

// unshown reports whether a file is never displayed. That applies to structural files and to data that
// signing tools leave next to a signature, such as signFilePaths.dat. The entry file may be unsigned,
// so an attacker can make any file the document root. Roots therefore always count as displayed, and
// covered files determine the rest. If there is a choice of roots, the entry file counts too.
func (r *contents) unshown(file string) bool {
	if r.roots[file] || (file == entryFile && r.entryChooses) {
		return false
	}

	ext := strings.ToLower(path.Ext(file))
	return r.structural[file] || ((ext == ".dat" || ext == ".esl") && r.signatureDirs[path.Dir(file)])
}

// Content returns the paths of the entry file and of the files that s covers, in package order and
// without the files of any signature. s must come from p.Verify.
func (p *Package) Content(s *Signature) (paths []string) {
	for _, e := range p.entries {
		if e.path == entryFile || (!p.contents.structural[e.path] && slices.Contains(s.Covered, e.path)) {
			paths = append(paths, e.path)
		}
	}

	return paths
}

// digest identifies the document by an SM3 over the paths and digests of all files, in order. It
// reuses the digests computed for the references, and it does not change when the files are
// recompressed.
func (r *contents) digest(p *Package) trust.Digest {
	h := sm3.New()
	h.Write([]byte("hutong/ofd/v1\x00"))
	for i := range p.entries {
		e := &p.entries[i]
		sum := e.digest
		if !e.hashed {
			sum = sm3.Sum(e.data)
		}

		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(e.path))))
		h.Write([]byte(e.path))
		h.Write(sum[:])
	}

	var d trust.Digest
	h.Sum(d[:0])
	return d
}

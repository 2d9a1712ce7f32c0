package ofd

import (
	"encoding/binary"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
)

// A reading is what a package's files say, whatever is trusted: its signatures with their forms, the certificates that they
// bring, and the digests of what they reference. It is made once and does not change.
type contents struct {
	metadata      *Metadata
	unsupported   string
	signatures    []*verification // before anything was judged that depends on trust
	lists         map[string]bool
	roots         map[string]bool // files with which a reader begins
	structural    map[string]bool // the entry file, the lists and the signatures' own files
	signatureDirs map[string]bool // that hold files of signatures
}

// read returns what the files of the package say. The error is that of Verify.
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
		metadata: p.readMetadata(items), unsupported: p.unsupported(),
		lists: make(map[string]bool), roots: make(map[string]bool), structural: map[string]bool{entryFile: true},
		signatureDirs: make(map[string]bool),
	}
	for _, d := range documents {
		for _, file := range d.roots {
			r.roots[file] = true
		}
		if d.signatures == "" || r.lists[d.signatures] {
			continue
		}
		r.lists[d.signatures], r.structural[d.signatures] = true, true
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
			j.Message, j.Value = j.value.Signed(j.xml.data)
			j.checkContent()
			j.setCertificates()
			j.setReferences()
		}
		if err := p.budget.Err(); err != nil {
			return nil, err
		}
		// Whoever judges it appends to a copy of its own.
		j.Checks, j.Defects = slices.Clip(j.Checks), slices.Clip(j.Defects)
	}
	for file := range r.structural {
		if file != entryFile {
			r.signatureDirs[path.Dir(file)] = true
		}
	}
	return r, nil
}

// unshown reports whether no page shows a file although it is in the package: the shell, and data that a signing tool left
// beside a signature, such as signFilePaths.dat. The entry file may itself be covered by nothing, and then anybody can have
// it name any file as the document: what it names is shown, whatever it is called. From there on covered files say what is.
func (r *contents) unshown(file string) bool {
	if r.roots[file] {
		return false
	}
	ext := strings.ToLower(path.Ext(file))
	return r.structural[file] || (ext == ".dat" || ext == ".esl") && r.signatureDirs[path.Dir(file)]
}

// digest names the document: SM3 over the paths and digests of all files, in their order. Almost all of them were hashed for the
// references, so this spares hashing the package; and it does not change when the same files are packed anew.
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

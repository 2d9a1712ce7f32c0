package ofd

import (
	"encoding/binary"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// An analysis holds what is known about a package regardless of trust: parsed signatures, embedded
// certificates and reference digests. It is computed once and is immutable.
type analysis struct {
	metadata             *Metadata
	unsupportedFeature   string
	signatures           []*signatureState // without the checks that depend on trust
	signatureListFiles   map[string]bool
	rootFiles            map[string]bool // files at which a viewer starts
	entryFileChoosesRoot bool            // the entry file decides what a viewer displays
	structuralFiles      map[string]bool // the entry file, the lists and the signatures' own files
	signatureDirs        map[string]bool // directories that contain signature files
}

// loadAnalysis parses the package on first use. It returns the same errors as Verify.
func (p *Package) loadAnalysis() (*analysis, error) {
	p.analysisOnce.Do(func() { p.analysis, p.analysisErr = p.analyse() })
	return p.analysis, p.analysisErr
}

func (p *Package) analyse() (*analysis, error) {
	documents, items, err := p.readEntryFile()
	if err != nil {
		return nil, err
	}

	result := &analysis{
		metadata:             p.readMetadata(items, func(string) bool { return true }),
		unsupportedFeature:   p.unsupportedFeature(),
		signatureListFiles:   make(map[string]bool),
		rootFiles:            make(map[string]bool),
		structuralFiles:      map[string]bool{entryFile: true},
		signatureDirs:        make(map[string]bool),
		entryFileChoosesRoot: !p.hasOneRoot(documents),
	}
	for _, doc := range documents {
		for _, file := range doc.rootFiles {
			result.rootFiles[file] = true
		}

		if doc.signatureListFile == "" || result.signatureListFiles[doc.signatureListFile] {
			continue
		}

		result.signatureListFiles[doc.signatureListFile] = true
		result.structuralFiles[doc.signatureListFile] = true
		entries, err := p.readSignatureList(doc.signatureListFile)
		if err != nil {
			return nil, err
		}

		if len(result.signatures)+len(entries) > maxSignatures {
			return nil, trust.Refuse(trust.TooLarge, "the package has more than %d signatures", maxSignatures)
		}

		for _, entry := range entries {
			result.signatures = append(result.signatures, &signatureState{pkg: p, listEntry: entry})
		}
	}

	parsedFiles := &signatureFileCache{
		xmlByPath:   make(map[string]*signatureXML),
		valueByPath: make(map[string]*signedValue),
	}
	for _, sig := range result.signatures {
		sig.parse(parsedFiles)
		for _, file := range sig.structuralFiles {
			result.structuralFiles[file] = true
		}

		if sig.isReadable {
			sig.recordReferenceResults()
		}

		if err := p.budget.Err(); err != nil {
			return nil, err
		}
	}

	for file := range result.structuralFiles {
		if file != entryFile {
			result.signatureDirs[path.Dir(file)] = true
		}
	}

	for _, sig := range result.signatures {
		sig.coversAll = result.coversAll(p, sig)
	}

	return result, nil
}

// isUndisplayed reports whether a file is never displayed. That applies to structural files and to
// data that signing tools leave next to a signature, such as signFilePaths.dat. The entry file may
// be unsigned, so an attacker can make any file the document root. Roots therefore always count as
// displayed, and covered files determine the rest. If there is a choice of roots, the entry file
// counts too.
func (c *analysis) isUndisplayed(file string) bool {
	if c.rootFiles[file] || (file == entryFile && c.entryFileChoosesRoot) {
		return false
	}

	ext := strings.ToLower(path.Ext(file))
	return c.structuralFiles[file] || ((ext == ".dat" || ext == ".esl") && c.signatureDirs[path.Dir(file)])
}

// ContentPaths returns the paths of the entry file and of the files that s covers, in package order
// and without the files of any signature. s must come from p.Verify.
func (p *Package) ContentPaths(s *Signature) (paths []string) {
	for _, e := range p.entries {
		if e.path == entryFile || (!p.analysis.structuralFiles[e.path] && slices.Contains(s.CoveredFiles, e.path)) {
			paths = append(paths, e.path)
		}
	}

	return paths
}

// digest identifies the document by an SM3 over the paths and digests of all files, in order. It
// reuses the digests computed for the references, and it does not change when the files are
// recompressed.
func (c *analysis) digest(p *Package) trust.Digest {
	h := sm3.New()
	h.Write([]byte("hutong/ofd/v1\x00"))
	for i := range p.entries {
		e := &p.entries[i]
		sum := e.digest
		if !e.isHashed {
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

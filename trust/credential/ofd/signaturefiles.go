package ofd

import (
	"bytes"
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// signatureFileCache stores parsed signature files by path, so each is parsed once even if many
// signatures name it.
type signatureFileCache struct {
	xmlByPath   map[string]*signatureXML
	valueByPath map[string]*signedValue
}

// A signatureXML is a parsed Signature.xml with the result of checking its references.
type signatureXML struct {
	data       []byte
	digest     trust.Digest
	info       *signedInfo
	err        error // set if info is nil
	references referenceResults
}

// referenceResults is the result of comparing the digests in a Signature.xml with the files. The
// zero value means they were not compared.
type referenceResults struct {
	digestAlgorithm            digests.Algorithm
	coveredFiles, alteredFiles map[string]bool
	missingCount               int // unresolved references
}

// A signedValue is a parsed SignedValue file with its embedded certificates.
type signedValue struct {
	*sealcheck.Value
	err error // set if Value is nil
}

func (p *Package) loadSignatureXML(parsedFiles *signatureFileCache, file string) *signatureXML {
	if x := parsedFiles.xmlByPath[file]; x != nil {
		return x
	}

	x := new(signatureXML)
	parsedFiles.xmlByPath[file] = x
	x.data, _ = p.File(file)
	if x.info, x.err = parseSignatureXML(x.data, p.budget); x.err != nil {
		return x
	}

	x.digest = p.fileDigest(file)
	x.references = p.compareReferences(x.info)
	return x
}

func (p *Package) loadSignedValue(parsedFiles *signatureFileCache, file string) *signedValue {
	if v := parsedFiles.valueByPath[file]; v != nil {
		return v
	}

	v := new(signedValue)
	parsedFiles.valueByPath[file] = v
	data, _ := p.File(file)
	v.Value, v.err = sealcheck.ParseValue(data, p.budget, sharedCache.findCertificate)
	return v
}

// unusableSignatureError returns the error for a file whose first signature is s, and whose
// signatures are all unusable.
func (s *signatureState) unusableSignatureError() error {
	cause := s.CheckUsable()
	if s.signedValue != nil && s.signedValue.err != nil {
		cause = s.signedValue.err
	}

	if errors.As(cause, new(credential.UnacceptedFormError)) {
		return cause
	}

	return malformedError("the file has no readable signature: %v", s.CheckUsable())
}

// fileDigest returns the SM3 of a file and stores it for later calls. It may only be called from
// within loadAnalysis.
func (p *Package) fileDigest(file string) trust.Digest {
	e := &p.entries[p.indexByPath[file]]
	if !e.isHashed {
		// Open has already charged the budget for these bytes.
		e.digest = sm3.Sum(e.data)
		e.isHashed = true
	}

	return e.digest
}

// hasDigest reports whether want is the digest of a file. It is false if the budget is exhausted.
func (p *Package) hasDigest(file string, algorithm digests.Algorithm, want []byte) bool {
	if algorithm == digests.SM3 {
		digest := p.fileDigest(file)
		return bytes.Equal(want, digest[:])
	}

	data, _ := p.File(file)
	if p.budget.Charge(len(data), budget.CostPerByte) != nil {
		return false
	}

	h := algorithm.New()
	h.Write(data)
	return bytes.Equal(want, h.Sum(nil))
}

// compareReferences checks the digests of the files that a Signature.xml references. A reference
// always starts at the package root. Otherwise a file could be moved to where this package finds it
// and a viewer does not.
func (p *Package) compareReferences(info *signedInfo) (results referenceResults) {
	algorithm := digests.LookupName(info.checkMethod)
	if algorithm.New() == nil {
		return results
	}

	results = referenceResults{
		digestAlgorithm: algorithm,
		coveredFiles:    make(map[string]bool),
		alteredFiles:    make(map[string]bool),
	}
	for _, ref := range info.references {
		if p.budget.Charge(1, budget.CostPerElement) != nil {
			return results
		}

		file, found := p.Resolve(entryFile, ref.file)
		if !found {
			results.missingCount++
			continue
		}

		if want, ok := decodeCheckValue(ref.checkValue); ok && p.hasDigest(file, algorithm, want) {
			results.coveredFiles[file] = true
		} else {
			results.alteredFiles[file] = true
		}
	}

	// If nothing matches, the signer may have named an obsolete algorithm but used a different one.
	if !algorithm.IsAccepted() && len(results.coveredFiles) == 0 {
		return referenceResults{}
	}

	return results
}

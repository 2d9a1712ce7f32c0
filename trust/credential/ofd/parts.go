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

// parts stores parsed signature files by path, so each is parsed once even if many signatures name it.
type parts struct {
	xmls   map[string]*signatureXML
	values map[string]*signedValue
}

// A signatureXML is a parsed Signature.xml with the result of checking its references.
type signatureXML struct {
	data       []byte
	digest     trust.Digest
	info       *signedInfo
	err        error // set if info is nil
	references references
}

// references is the result of comparing the digests in a Signature.xml with the files. The zero
// value means they were not compared.
type references struct {
	method           digests.Algorithm
	covered, altered map[string]bool
	missing          int // unresolved references
}

// A signedValue is a parsed SignedValue file with its embedded certificates.
type signedValue struct {
	*sealcheck.Value
	err error // set if Value is nil
}

func (p *Package) signatureXML(of *parts, file string) *signatureXML {
	if x := of.xmls[file]; x != nil {
		return x
	}

	x := new(signatureXML)
	of.xmls[file] = x
	x.data, _ = p.File(file)
	if x.info, x.err = readSignature(x.data, p.budget); x.err == nil {
		x.digest = p.digest(file)
		x.references = p.compare(x.info)
	}

	return x
}

func (p *Package) signedValue(of *parts, file string) *signedValue {
	if v := of.values[file]; v != nil {
		return v
	}

	v := new(signedValue)
	of.values[file] = v
	data, _ := p.File(file)
	v.Value, v.err = sealcheck.Parse(data, p.budget, sharedCache.certificate)
	return v
}

// refusal returns the error for a file whose first signature is j, and whose signatures are all
// unusable.
func (j *verification) refusal() error {
	why := j.Unusable()
	if j.value != nil && j.value.err != nil {
		why = j.value.err
	}

	if errors.As(why, new(credential.UnacceptedFormError)) {
		return why
	}

	return malformed("the file has no readable signature: %v", j.Unusable())
}

// digest returns the SM3 of a file and stores it for later calls. It may only be called from within
// read.
func (p *Package) digest(file string) trust.Digest {
	e := &p.entries[p.byPath[file]]
	if !e.hashed {
		// Open already charged the budget for these bytes
		e.digest = sm3.Sum(e.data)
		e.hashed = true
	}

	return e.digest
}

// hasDigest reports whether want is the digest of a file. It is false if the budget is exhausted.
func (p *Package) hasDigest(file string, method digests.Algorithm, want []byte) bool {
	if method == digests.SM3 {
		digest := p.digest(file)
		return bytes.Equal(want, digest[:])
	}

	data, _ := p.File(file)
	return p.budget.Charge(len(data), budget.Byte) == nil && bytes.Equal(want, method.Sum(data))
}

// compare checks the digests of the files that a Signature.xml references. A reference always
// starts at the package root. Otherwise a file could be moved to where this package finds it and a
// viewer does not.
func (p *Package) compare(info *signedInfo) (r references) {
	method := digests.Named(info.checkMethod)
	if !method.Accepted() {
		return r
	}

	r = references{method: method, covered: make(map[string]bool), altered: make(map[string]bool)}
	for _, named := range info.references {
		if p.budget.Charge(1, budget.Element) != nil {
			return r
		}

		file, found := p.Resolve(entryFile, named.file)
		if !found {
			r.missing++
			continue
		}

		if want, ok := decodeValue(named.value); ok && p.hasDigest(file, method, want) {
			r.covered[file] = true
		} else {
			r.altered[file] = true
		}
	}

	return r
}

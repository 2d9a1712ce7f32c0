package ofd

import (
	"bytes"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential/ofd/eseal"
	"github.com/hutong-project/hutong/trust/sm3"
)

// parts are the files of signatures as they were read, by their paths. Each is read once, however many signatures name it.
type parts struct {
	xmls   map[string]*signatureXML
	values map[string]*signedValue
}

// A signatureXML is one Signature.xml, with what became of the files that it references.
type signatureXML struct {
	data       []byte
	digest     trust.Digest
	info       *signedInfo
	err        error // why there is no info
	references references
}

// references says which files of a package are those that a Signature.xml names. The zero value: they cannot be compared.
type references struct {
	compared         bool
	covered, altered map[string]bool
	missing          int // lead to nothing
}

// A signedValue is one SignedValue file with the certificates that it brings.
type signedValue struct {
	*eseal.Value
	err        error        // why there is no value
	signer     *certificate // nil: it brings none that can be read
	unreadable bool         // a certificate for the signer
	maker      *certificate // of the seal; nil: there is none, or it cannot be read
}

// A certificate is one with all that people are told of its departures from the standards. It does not change.
type certificate struct {
	*certs.Certificate
	defects []string
}

func newCertificate(c *certs.Certificate) *certificate {
	defects := slices.Clone(c.Defects)
	if err := c.CheckConformity(); err != nil {
		defects = append(defects, err.Error())
	}
	return &certificate{c, defects}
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
		x.references = p.compare(file, x.info)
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
	if v.err = p.budget.Take(len(data), budget.Byte); v.err != nil {
		return v
	}
	if v.Value, v.err = eseal.ParseValue(data); v.err != nil {
		return v
	}
	var carried [][]byte
	switch {
	case v.Sealed != nil:
		carried = [][]byte{v.Sealed.Signer}
		v.maker = p.certificate(v.Sealed.Seal.Maker)
	case v.Message != nil:
		carried = v.Message.Certificates
	}
	for _, der := range carried {
		c := p.certificate(der)
		if c == nil {
			v.unreadable = true
		} else if v.Message == nil || v.Message.IsSigner(c.Certificate) {
			v.signer = c
			break
		}
	}
	return v
}

// certificate reads a certificate, which takes half the time of a signature. Nil: it cannot be read.
func (p *Package) certificate(der []byte) *certificate {
	if p.budget.Take(1, budget.Signature) != nil {
		return nil
	}
	if c := sharedCache.certificate(der); c != nil {
		return c
	}
	c, err := certs.Parse(der)
	if err != nil {
		return nil
	}
	return newCertificate(c)
}

// digest returns the SM3 of a file of the package, which is computed once. Only read and those below it may call it.
func (p *Package) digest(file string) trust.Digest {
	e := &p.entries[p.byPath[file]]
	if !e.hashed {
		e.digest, e.hashed = sm3.Sum(e.data), true // its bytes were paid for when it was unpacked
	}
	return e.digest
}

// sm3Names are the names under which SM3 occurs as a CheckMethod.
var sm3Names = []string{"SM3", "1.2.156.10197.1.401", "1.2.156.10197.1.401.1"}

// compare hashes what a Signature.xml references.
func (p *Package) compare(from string, info *signedInfo) (r references) {
	if !slices.Contains(sm3Names, strings.ToUpper(strings.TrimSpace(info.checkMethod))) {
		return r
	}
	r = references{compared: true, covered: make(map[string]bool), altered: make(map[string]bool)}
	for _, named := range info.references {
		if p.budget.Take(1, budget.Element) != nil {
			return r
		}
		file, found := p.resolve(from, named.file)
		if !found {
			r.missing++
			continue
		}
		digest := p.digest(file)
		if want, ok := decodeValue(named.value); ok && bytes.Equal(want, digest[:]) {
			r.covered[file] = true
		} else {
			r.altered[file] = true
		}
	}
	return r
}

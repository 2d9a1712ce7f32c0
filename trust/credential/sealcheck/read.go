package sealcheck

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Read parses a signed value, which zeros may follow, and compares it with content. stated is the
// signing time that the document states beside the value, or 0. All work on the signature, also
// later, is charged to b. The error is a budget error, an *eseal.MalformedError or an error of
// eseal.ParseValue. Altered content is a finding of StepContent.
func Read(padded []byte, content *eseal.Content, stated trust.Time, b *budget.Budget) (*Signature, error) {
	data, err := eseal.Unpad(padded)
	if err != nil {
		return nil, err
	}

	v, err := Parse(data, b, nil)
	if err != nil {
		return nil, err
	}

	s := v.Over(content, stated)
	if err := b.Err(); err != nil {
		return nil, err
	}

	return &s, nil
}

// A Value is a parsed signed value with the certificates that it carries. It is immutable.
type Value struct {
	*eseal.Value
	Signer *Certificate // nil if absent or malformed
	Maker  *Certificate // of the seal; nil if absent or malformed

	others     []*Certificate // the readable ones beside the signer's
	unreadable error          // why a candidate for the signer's certificate is malformed
	budget     *budget.Budget
}

// A Certificate is a parsed certificate with all defects to report. It is immutable.
type Certificate struct {
	*certs.Certificate
	defects []string
}

func newCertificate(c *certs.Certificate) *Certificate {
	defects := slices.Clone(c.Defects)
	if err := c.CheckConformity(); err != nil {
		defects = append(defects, err.Error())
	}

	return &Certificate{c, defects}
}

// Parse is the first half of Read, for formats in which one value may serve several signatures.
// data has no padding. cached, if not nil, returns the parsed form of a DER certificate or nil.
func Parse(data []byte, b *budget.Budget, cached func(der []byte) *Certificate) (*Value, error) {
	if err := b.Charge(len(data), budget.Byte); err != nil {
		return nil, err
	}

	parsed, err := eseal.ParseValue(data)
	if err != nil {
		return nil, err
	}

	v := &Value{Value: parsed, budget: b}
	var carried [][]byte
	switch {
	case v.SealSignature != nil:
		carried = [][]byte{v.SealSignature.Signer}
		v.Maker, _ = v.certificate(v.SealSignature.Seal.Maker, cached) // checkSeal reports a missing one
	case v.Message != nil:
		carried = v.Message.Certificates
	}

	for _, der := range carried {
		switch c, err := v.certificate(der, cached); {
		case err != nil:
			v.unreadable = err
		case v.Signer == nil && (v.Message == nil || v.Message.IsSigner(c.Certificate)):
			v.Signer = c
		default:
			v.others = append(v.others, c)
		}
	}

	return v, nil
}

// certificate parses a certificate, which takes half as long as verifying a signature.
func (v *Value) certificate(der []byte, cached func([]byte) *Certificate) (*Certificate, error) {
	if err := v.budget.Charge(1, budget.Signature); err != nil {
		return nil, err
	}

	if cached != nil {
		if c := cached(der); c != nil {
			return c, nil
		}
	}

	c, err := certs.Parse(der)
	if err != nil {
		return nil, err
	}

	return newCertificate(c), nil
}

// Over is the second half of Read. It performs steps a and e. The findings mean nothing if the
// budget is exhausted afterwards.
func (v *Value) Over(content *eseal.Content, stated trust.Time) Signature {
	s := Signature{Form: "bare", Parsed: v, signed: v.SignedData(content)}
	s.Message = s.signed.Message
	s.Value = s.signed.Signature()
	for _, d := range v.Defects() {
		s.Defect(string(d))
	}

	if stated != 0 {
		s.SigningTime = stated
		s.TimeSource = "document"
	}

	s.Pass(StepStructure)
	switch {
	case v.SealSignature != nil:
		s.readSeal(v.SealSignature)
	case v.Message != nil:
		s.Form = "message"
		s.setTime(v.Message.SigningTime)
	}

	if v.Signer != nil {
		s.setSigner(v.Signer)
	}

	switch err := v.CheckContent(content, s.Signer); err {
	case nil:
		s.Pass(StepContent)
	case eseal.ErrAlgorithm:
		s.Record(StepContent, Unknown, CodeAlgorithm, err.Error())
	default:
		s.Record(StepContent, Failed, CodeContentDiffers, err.Error())
	}

	return s
}

func (s *Signature) readSeal(g *eseal.Signature) {
	s.Form = fmt.Sprintf("v%d", g.Version)
	s.Seal = g.Seal
	s.setTime(g.SigningTime)
	for _, d := range slices.Concat(s.Seal.Defects, s.Seal.MakerDefects()) {
		s.Defect("seal: " + string(d))
	}

	for _, x := range slices.Concat(s.Seal.Extensions, g.Extensions) {
		if x.Critical { // none is implemented
			s.Record(StepStructure, Unknown, CodeUnsupported, "critical extension "+fmt.Sprintf("%.32q", x.ID))
		}
	}

	if maker := s.Parsed.Maker; maker != nil {
		s.certificateDefects("maker: ", maker)
		if s.Seal.CreatedAt < maker.NotBefore {
			s.Defect("seal: dated before its maker's certificate begins")
		}
	}
}

// timeSlack allows for the two times of a signature, which are not written simultaneously.
const timeSlack = trust.Time(5 * 60)

// setTime prefers the time in the signed value to the document's. It reports a defect unless they
// differ by about 0 or 8 hours.
func (s *Signature) setTime(own trust.Time) {
	if own == 0 {
		return
	}

	stated := s.SigningTime
	s.SigningTime = own
	s.TimeSource = "signature"
	if stated == 0 {
		return
	}

	for _, allowed := range []trust.Time{0, credential.TimeZoneSkew, -credential.TimeZoneSkew} {
		if off := stated - own - allowed; -timeSlack <= off && off <= timeSlack {
			return
		}
	}

	s.Defect("the document's signing time and the signed time differ")
}

func (s *Signature) setSigner(c *Certificate) {
	s.Signer = c.Certificate
	s.certificateDefects("signer: ", c)
	if m := s.Parsed.Message; m != nil && !m.MatchesSignerExactly(c.Certificate) {
		s.Defect(string(eseal.IssuerRewritten))
	}
}

func (s *Signature) certificateDefects(whose string, c *Certificate) {
	for _, d := range c.defects {
		s.Defect(whose + d)
	}
}

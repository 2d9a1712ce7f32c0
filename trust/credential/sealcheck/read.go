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

// Read parses a signed value, which may be padded with zeros, and compares it with content.
// documentTime is the signing time that the document states next to the value, or 0. All work on
// the signature, including later verification, is charged to b. The error is a budget error, an
// *eseal.MalformedError or an error of eseal.ParseValue. Altered content is a finding of
// StepContent.
//
// documentCerts are the DER certificates that the document has next to the value. Only a bare RSA
// signature uses them.
func Read(
	paddedValue []byte,
	content *eseal.Content,
	documentTime trust.Time,
	b *budget.Budget,
	documentCerts ...[]byte,
) (*Signature, error) {
	data, err := eseal.Unpad(paddedValue)
	if err != nil {
		return nil, err
	}

	v, err := ParseValue(data, b, nil)
	if err != nil {
		return nil, err
	}

	if v.BareRSA != nil {
		v.setDocumentCertificates(documentCerts)
	}

	s := v.SignatureOver(content, documentTime)
	if err := b.Err(); err != nil {
		return nil, err
	}

	return &s, nil
}

// A Value is a parsed signed value with the certificates that it carries. It is immutable.
type Value struct {
	*eseal.Value
	Signer *Certificate // nil if absent or malformed
	Maker  *Certificate // the seal's maker; nil if absent or malformed

	otherCerts    []*Certificate // the readable certificates other than the signer's
	signerCertErr error          // why a candidate for the signer's certificate is malformed
	budget        *budget.Budget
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

// ParseValue is the first half of Read, for formats in which one value may serve several
// signatures. data has no padding. lookupCached, if not nil, returns the parsed form of a DER
// certificate or nil.
func ParseValue(data []byte, b *budget.Budget, lookupCached func(der []byte) *Certificate) (*Value, error) {
	if err := b.Charge(len(data), budget.CostPerByte); err != nil {
		return nil, err
	}

	parsed, err := eseal.ParseValue(data)
	if err != nil {
		return nil, err
	}

	value := &Value{Value: parsed, budget: b}
	var embeddedCerts [][]byte
	switch {
	case value.SealSignature != nil:
		embeddedCerts = [][]byte{value.SealSignature.Signer}
		// The error is ignored here, because checkSeal reports a missing maker.
		value.Maker, _ = value.parseCertificate(value.SealSignature.Seal.Maker, lookupCached)
	case value.Message != nil:
		embeddedCerts = value.Message.Certificates
	}

	for _, der := range embeddedCerts {
		switch c, err := value.parseCertificate(der, lookupCached); {
		case err != nil:
			value.signerCertErr = err
		case value.Signer == nil && (value.Message == nil || value.Message.IsSigner(c.Certificate)):
			value.Signer = c
		default:
			value.otherCerts = append(value.otherCerts, c)
		}
	}

	return value, nil
}

// setDocumentCertificates takes the first end entity among the certificates as the signer, or else
// the first certificate. The standard puts the signer first.
func (v *Value) setDocumentCertificates(ders [][]byte) {
	for i, der := range ders {
		c, err := v.parseCertificate(der, nil)
		switch {
		case err != nil && i == 0:
			v.signerCertErr = err
			return
		case err != nil: // a CA's certificate is optional
		case v.Signer == nil:
			v.Signer = c
		case v.Signer.IsCA && !c.IsCA:
			v.otherCerts = append(v.otherCerts, v.Signer)
			v.Signer = c
		default:
			v.otherCerts = append(v.otherCerts, c)
		}
	}
}

// parseCertificate parses a certificate, which takes half as long as verifying a signature.
func (v *Value) parseCertificate(der []byte, lookupCached func([]byte) *Certificate) (*Certificate, error) {
	if err := v.budget.Charge(1, budget.CostPerSignature); err != nil {
		return nil, err
	}

	if lookupCached != nil {
		if c := lookupCached(der); c != nil {
			return c, nil
		}
	}

	c, err := certs.Parse(der)
	if err != nil {
		return nil, err
	}

	return newCertificate(c), nil
}

// SignatureOver is the second half of Read. It performs steps a and e of GM/T 0031-2014, 6.2.3. The
// findings mean nothing if the budget is exhausted afterwards.
func (v *Value) SignatureOver(content *eseal.Content, documentTime trust.Time) Signature {
	var signer *certs.Certificate
	if v.Signer != nil {
		signer = v.Signer.Certificate
	}

	sig := Signature{Form: "bare", ParsedValue: v, signedData: v.SignedData(content, signer)}
	sig.Message = sig.signedData.Message
	sig.Value = sig.signedData.Signature()
	for _, d := range v.Defects() {
		sig.RecordDefect(string(d))
	}

	if documentTime != 0 {
		sig.SigningTime = documentTime
		sig.TimeSource = "document"
	}

	sig.RecordPass(StepStructure)
	switch {
	case v.SealSignature != nil:
		sig.setSeal(v.SealSignature)
	case v.Message != nil:
		sig.Form = "message"
		sig.setSigningTime(v.Message.SigningTime)
	}

	if v.Signer != nil {
		sig.setSigner(v.Signer)
	}

	switch err := sig.checkContent(content); err {
	case nil:
		sig.RecordPass(StepContent)
	case eseal.ErrAlgorithm:
		sig.Record(StepContent, Unknown, CodeAlgorithmUnsupported, err.Error())
	default:
		sig.Record(StepContent, Failed, CodeContentDiffers, err.Error())
	}

	return sig
}

// checkContent is like eseal.Value.CheckContent, but also examines a signature that can never be
// valid. Such a signature still cannot pass StepSignature.
func (s *Signature) checkContent(content *eseal.Content) error {
	if !s.hasUnacceptedAlgorithm() {
		return s.ParsedValue.CheckContent(content, s.Signer)
	}

	s.Examination = s.ParsedValue.Examine(content, s.Signer)
	switch s.Examination {
	case credential.NotExamined:
		return eseal.ErrAlgorithm
	case credential.Mismatch:
		return eseal.ErrContentMismatch
	}

	return nil
}

// hasUnacceptedAlgorithm reports whether the signer is known, and no list can grant its algorithm.
func (s *Signature) hasUnacceptedAlgorithm() bool {
	if s.Signer == nil {
		return false
	}

	_, err := s.signedData.Algorithm(s.Signer)
	return err != nil
}

func (s *Signature) setSeal(sealSig *eseal.Signature) {
	s.Form = fmt.Sprintf("v%d", sealSig.Version)
	s.Seal = sealSig.Seal
	s.setSigningTime(sealSig.SigningTime)
	for _, d := range slices.Concat(s.Seal.Defects, s.Seal.MakerDefects()) {
		s.RecordDefect("seal: " + string(d))
	}

	for _, ext := range slices.Concat(s.Seal.Extensions, sealSig.Extensions) {
		if ext.Critical { // no extension is implemented
			s.Record(StepStructure, Unknown, CodeUnsupported, "critical extension "+fmt.Sprintf("%.32q", ext.ID))
		}
	}

	if maker := s.ParsedValue.Maker; maker != nil {
		s.addCertificateDefects("maker: ", maker)
		if s.Seal.CreatedAt < maker.NotBefore {
			s.RecordDefect("seal: dated before its maker's certificate begins")
		}
	}
}

// signingTimeTolerance allows for the difference between the two times of a signature, which are
// not written simultaneously.
const signingTimeTolerance = trust.Time(5 * 60)

// setSigningTime prefers the time in the signed value to the document's. It reports a defect unless
// they differ by about 0 or 8 hours.
func (s *Signature) setSigningTime(signedAt trust.Time) {
	if signedAt == 0 {
		return
	}

	documentTime := s.SigningTime
	s.SigningTime = signedAt
	s.TimeSource = "signature"
	if documentTime == 0 {
		return
	}

	for _, zoneOffset := range []trust.Time{0, credential.TimeZoneSkew, -credential.TimeZoneSkew} {
		if diff := documentTime - signedAt - zoneOffset; -signingTimeTolerance <= diff && diff <= signingTimeTolerance {
			return
		}
	}

	s.RecordDefect("the document's signing time and the signed time differ")
}

func (s *Signature) setSigner(c *Certificate) {
	s.Signer = c.Certificate
	s.addCertificateDefects("signer: ", c)
	if m := s.ParsedValue.Message; m != nil && !m.MatchesSignerExactly(c.Certificate) {
		s.RecordDefect(string(eseal.IssuerRewritten))
	}
}

func (s *Signature) addCertificateDefects(prefix string, c *Certificate) {
	for _, d := range c.defects {
		s.RecordDefect(prefix + d)
	}
}

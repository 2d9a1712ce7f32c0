package pdf

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// MaxFileSize is the size of the largest PDF, in bytes.
const MaxFileSize = 32 << 20

// A reader is the working state of Read.
type reader struct {
	file          []byte
	budget        *budget.Budget
	digestsBySpan map[signedSpan]trust.Digest
	hasher        *eseal.RangeHasher
}

func newReader(file []byte, b *budget.Budget) *reader {
	return &reader{
		file:          file,
		budget:        b,
		digestsBySpan: map[signedSpan]trust.Digest{},
		hasher:        eseal.NewRangeHasher(file, b),
	}
}

// Read parses a PDF as a credential. The issuer's signature is the first one; see
// credential.Credential.WithLastIssuerSignature for the later ones. If File.SealedSize is less than
// File.Size, bytes follow that signature's revision; they are not examined.
//
// All work on the file, including CheckSeals, is charged to b. The error is a budget error, a
// trust.Refusal, or one of credential.ErrUnsigned, ErrRewritten and ErrEncrypted. But if the file
// contains a byte range, Read returns any such error other than the budget's as the credential's
// File.SignatureErr, so that a revocation can still be found. The credential shares memory with
// file.
func Read(file []byte, b *budget.Budget) (*credential.Credential, error) {
	if len(file) > MaxFileSize {
		return nil, trust.Refuse(trust.TooLarge, "file size is %d bytes, must be at most %d", len(file), MaxFileSize)
	}

	r := newReader(file, b)
	cred, err := r.read()
	if err != nil && len(r.digestsBySpan) > 0 && b.Charge(len(file), budget.CostPerByte) == nil {
		cred = &credential.Credential{Format: Format, Digest: sm3.Sum(file), File: &credential.File{SignatureErr: err}}
		err = nil
	}

	if budgetErr := b.Err(); budgetErr != nil {
		return nil, budgetErr
	}

	if err != nil {
		return nil, err
	}

	cred.File.Ranges = r.hashedRanges()
	cred.File.Size = len(file)
	return cred, nil
}

func (r *reader) read() (*credential.Credential, error) {
	declarations, limitErr := findRangeDeclarations(r.file, r.budget)
	var spans []signedSpan
	for _, d := range declarations {
		if d.coversItself(r.file) {
			spans = append(spans, d.signedSpan)
		}
	}

	if err := r.hashSpans(spans); err != nil {
		return nil, err
	}

	if limitErr != nil {
		return nil, limitErr
	}

	walker := findSignatures(r.file, r.budget)

	// An update can drop a signature from the form, or break the cross-references.
	for _, s := range slices.Backward(spans) {
		if s.end < len(r.file) && s.hasHexDelimiters(r.file) && !walker.hasSignature(s) {
			revisionWalker := findSignatures(r.file[:s.end], r.budget)
			walker.signatures = append(
				walker.signatures,
				slices.DeleteFunc(revisionWalker.signatures, func(e signature) bool {
					return walker.hasSignature(e.signedSpan)
				})...)
		}
	}

	slices.SortFunc(walker.signatures, func(a, b signature) int { return a.compare(b.signedSpan) })
	spans = spans[:0]
	for _, s := range walker.signatures {
		spans = append(spans, s.signedSpan)
	}

	if err := r.hashSpans(spans); err != nil {
		return nil, err
	}

	if walker.fatalErr != nil {
		return nil, walker.fatalErr
	}

	if len(walker.signatures) == 0 {
		return nil, r.noSignatureError(walker, declarations)
	}

	if walker.isEncrypted() {
		dropPadding(walker.signatures)
	}

	cred, err := r.buildCredential(walker.signatures, len(declarations) > len(walker.signatures))
	if _, isCorrupt := err.(*trust.Refusal); isCorrupt && walker.isEncrypted() {
		return nil, credential.ErrEncrypted // the value, or the fields of a copy, may be ciphertext
	}

	if err != nil {
		return nil, err
	}

	if walker.badRangeCount == 0 {
		return cred, nil
	}

	cred.LaterSigners = nil
	if cred.File.SealedSize == len(r.file) {
		return nil, credential.ErrRewritten // somebody signed a file whose earlier signature was broken already
	}

	return cred, nil
}

// dropPadding removes whatever follows each signature's value. In an encrypted file, PDFBox 2.0.27
// encrypts the zeros that reserve the space, and then overwrites only their start with the value.
func dropPadding(signatures []signature) {
	for i, s := range signatures {
		if value, _, err := eseal.CutValue(s.value); err == nil { // sealcheck.Read reports the error
			signatures[i].value = value
		}
	}
}

// noSignatureError explains why a file has no signature whose range leaves out exactly its value.
func (r *reader) noSignatureError(walker *signatureWalker, declarations []rangeDeclaration) error {
	exceedsFile := func(d rangeDeclaration) bool {
		return d.end > len(r.file) && d.gapStart < len(r.file) && r.file[d.gapStart] == '<'
	}
	isMissingLineEnd := func(d rangeDeclaration) bool {
		return exceedsFile(d) && d.hasHexDelimiters(r.file) && d.end-len(r.file) <= len("\r\n")
	}

	isDisplaced := func(d rangeDeclaration) bool { return !d.hasHexDelimiters(r.file) || d.end != len(r.file) }

	// The range and the value of a signature are never encrypted, so a signed file declares a range
	// even if its object streams cannot be read.
	isReadable := walker.corruptionErr == nil || errors.Is(walker.corruptionErr, objects.ErrEncrypted)
	switch {
	case isReadable && len(declarations) == 0 && walker.badRangeCount == 0:
		return credential.ErrUnsigned
	case walker.isEncrypted():
		return credential.ErrEncrypted
	case !endsWithEOFMarker(r.file) && slices.ContainsFunc(declarations, exceedsFile),
		slices.ContainsFunc(declarations, isMissingLineEnd):
		return trust.Refuse(trust.Malformed,
			"the PDF is truncated: its signature covers more bytes than the file contains")
	case walker.badRangeCount > 0, walker.corruptionErr != nil && slices.ContainsFunc(declarations, isDisplaced):
		return credential.ErrRewritten
	case walker.corruptionErr != nil:
		return walker.corruptionErr
	}

	return credential.ErrUnsigned
}

// readSignature parses the value of sig, and fails unless it could be the issuer's signature.
func (r *reader) readSignature(sig signature, hasStrayRange bool) (*sealcheck.Signature, error) {
	content := r.hasher.Content(sig.gapStart, sig.gapEnd, sig.end)
	content.IsAmbiguous = hasStrayRange
	content.SetSM3(r.digestsBySpan[sig.signedSpan])
	parsedSig, err := sealcheck.Read(sig.value, content, sig.signingTime, r.budget, sig.certificates...)
	if err != nil {
		return nil, err
	}

	if err := parsedSig.CheckUsable(); err != nil {
		return nil, err
	}

	return parsedSig, nil
}

// buildCredential reads the values of the signatures, which are in the order of signing.
// hasStrayRange is true if the file declares more ranges than it has signatures.
func (r *reader) buildCredential(signatures []signature, hasStrayRange bool) (*credential.Credential, error) {
	doc := sealedDocument{file: r.file}
	var signers []*certs.Certificate
	for i, sig := range signatures {
		parsedSig, err := r.readSignature(sig, hasStrayRange)
		switch {
		case i == 0 && errors.As(err, new(credential.UnacceptedFormError)):
			return nil, err
		case err != nil && i == 0:
			return nil, trust.Refuse(trust.Malformed, "cannot read the signature of the PDF: %v", err)
		case err != nil:
			parsedSig = new(sealcheck.Signature)
			parsedSig.Record(sealcheck.StepStructure, sealcheck.Unknown, sealcheck.CodeMalformed, err.Error())
		}

		doc.signatures = append(doc.signatures, parsedSig)
		signers = append(signers, parsedSig.Signer)
		doc.ranges = append(doc.ranges, credential.Range{Digest: r.digestsBySpan[sig.signedSpan], End: sig.end})
	}

	issuerSig := signatures[0]
	cred := doc.withIssuerSignature(
		&credential.Credential{Format: Format, File: new(credential.File), LaterSigners: signers[1:]},
		0,
	)
	if sealSig := doc.signatures[0].ParsedValue.SealSignature; sealSig != nil && sealSig.Property == CopyMarker {
		// A copy needs no affirmation. If a later signature could extend it, so could anybody who
		// submits a file for sealing.
		cred.LaterSigners = nil
		if err := r.setCopyClaims(cred, issuerSig); err != nil {
			return nil, err
		}
	}

	value := bytes.TrimRight(issuerSig.value, "\x00")
	appendedBytes := r.file[issuerSig.end:]
	if err := r.budget.Charge(len(value)+len(appendedBytes), budget.CostPerByte); err != nil {
		return nil, err
	}

	// The range's digest stands for its bytes, which saves a pass over the file.
	cred.Digest = sm3.Sum(
		cred.File.IssuerRangeDigest[:],
		binary.BigEndian.AppendUint32(nil, uint32(len(value))),
		value,
		appendedBytes,
	)
	return cred, nil
}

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
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// MaxFile is the size of the largest PDF, in bytes.
const MaxFile = 32 << 20

// A reader is the working state of Read.
type reader struct {
	file   []byte
	budget *budget.Budget
	sums   map[span]trust.Digest
	hashed int // bytes
}

// Read parses a PDF as a credential. The issuer's signature is the first one; see
// credential.Credential.Extend for the later ones. If File.Sealed is less than File.Size, bytes
// follow that signature's revision; they are not examined.
//
// All work on the file, including CheckSeals, is charged to b. The error is a budget error, a
// trust.Refusal, or one of credential.ErrUnsigned, ErrRewritten and ErrEncrypted. But if the file
// contains a byte range, Read returns any such error other than the budget's as the credential's
// File.Flaw, so that a revocation can still be found. The credential shares memory with file.
func Read(file []byte, b *budget.Budget) (*credential.Credential, error) {
	if len(file) > MaxFile {
		return nil, trust.Refuse(trust.TooLarge, "file of %d bytes, want at most %d", len(file), MaxFile)
	}

	r := &reader{file: file, budget: b, sums: map[span]trust.Digest{}}
	c, err := r.read()
	if err != nil && len(r.sums) > 0 && b.Charge(len(file), budget.Byte) == nil {
		c = &credential.Credential{Format: Format, Digest: sm3.Sum(file), File: &credential.File{SignatureErr: err}}
		err = nil
	}

	if budgetErr := b.Err(); budgetErr != nil {
		return nil, budgetErr
	}

	if err != nil {
		return nil, err
	}

	c.File.Ranges = r.ranges()
	c.File.Size = len(file)
	return c, nil
}

func (r *reader) read() (*credential.Credential, error) {
	declared, tooMany := declarations(r.file, r.budget)
	var spans []span
	for _, d := range declared {
		if d.covered(r.file) {
			spans = append(spans, d.span)
		}
	}

	if err := r.hash(spans); err != nil {
		return nil, err
	}

	if tooMany != nil {
		return nil, tooMany
	}

	w := find(r.file, r.budget)

	// an update can drop a signature from the form, or break the cross-references
	for _, s := range slices.Backward(spans) {
		if s.end < len(r.file) && s.delimited(r.file) && !w.has(s) {
			earlier := find(r.file[:s.end], r.budget)
			w.framed = append(w.framed, slices.DeleteFunc(earlier.framed, func(e signature) bool {
				return w.has(e.span)
			})...)
		}
	}

	slices.SortFunc(w.framed, func(a, b signature) int { return a.compare(b.span) })
	spans = spans[:0]
	for _, s := range w.framed {
		spans = append(spans, s.span)
	}

	if err := r.hash(spans); err != nil {
		return nil, err
	}

	if w.fault != nil {
		return nil, w.fault
	}

	if len(w.framed) == 0 {
		return nil, r.whyNone(w, declared)
	}

	if w.encrypted() {
		dropPadding(w.framed)
	}

	c, err := r.credential(w.framed)
	if _, damaged := err.(*trust.Refusal); damaged && w.encrypted() {
		return nil, credential.ErrEncrypted // the value, or the fields of a copy, may be ciphertext
	}

	if err != nil || w.unframed == 0 {
		return c, err
	}

	c.LaterSigners = nil
	if c.File.SealedSize == len(r.file) {
		return nil, credential.ErrRewritten // somebody signed a file whose earlier signature was broken already
	}

	return c, nil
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

// whyNone returns why a file has no signature that frames its value.
func (r *reader) whyNone(w *walk, declared []declaration) error {
	beyond := func(d declaration) bool { return d.end > len(r.file) && d.from < len(r.file) && r.file[d.from] == '<' }
	lacksLineEnd := func(d declaration) bool {
		return beyond(d) && d.delimited(r.file) && d.end-len(r.file) <= len("\r\n")
	}

	displaced := func(d declaration) bool { return !d.delimited(r.file) || d.end != len(r.file) }
	switch {
	case w.encrypted():
		return credential.ErrEncrypted
	case !endsWithMarker(r.file) && slices.ContainsFunc(declared, beyond), slices.ContainsFunc(declared, lacksLineEnd):
		return trust.Refuse(trust.Malformed, "the PDF is cut short: its signature covers more bytes than it has")
	case w.unframed > 0, w.damage != nil && slices.ContainsFunc(declared, displaced):
		return credential.ErrRewritten
	case w.damage != nil:
		return w.damage
	}

	return credential.ErrUnsigned
}

// credential reads the values of the signatures, which are in the order of signing.
func (r *reader) credential(framed []signature) (*credential.Credential, error) {
	x := sealed{file: r.file}
	var signers []*certs.Certificate
	for i, s := range framed {
		content := eseal.NewContent(r.budget, s.parts(r.file)...)
		content.SetSM3(r.sums[s.span])
		read, err := sealcheck.Read(s.value, content, s.stated, r.budget)
		if err == nil {
			err = read.Unusable()
		}

		switch {
		case i == 0 && errors.As(err, new(credential.UnacceptedFormError)):
			return nil, err
		case err != nil && i == 0:
			return nil, trust.Refuse(trust.Malformed, "the signature of the PDF: %v", err)
		case err != nil:
			read = new(sealcheck.Signature)
			read.Record(sealcheck.StepStructure, sealcheck.Unknown, sealcheck.CodeMalformed, err.Error())
		}

		x.signatures = append(x.signatures, read)
		signers = append(signers, read.Signer)
		x.ranges = append(x.ranges, credential.Range{Digest: r.sums[s.span], End: s.end})
	}

	own := framed[0]
	c := x.under(&credential.Credential{Format: Format, File: new(credential.File), LaterSigners: signers[1:]}, 0)
	if value := x.signatures[0].Parsed.SealSignature; value != nil && value.Property == CopyName {
		// A copy needs no affirmation. If a later signature could extend it, so could anybody who
		// hands in a file for sealing.
		c.LaterSigners = nil
		if err := r.readCopy(c, own); err != nil {
			return nil, err
		}
	}

	value := bytes.TrimRight(own.value, "\x00")
	later := r.file[own.end:]
	if err := r.budget.Charge(len(value)+len(later), budget.Byte); err != nil {
		return nil, err
	}

	// The range's digest stands for its bytes, which saves a pass over the file.
	c.Digest = sm3.Sum(c.File.IssuerRangeDigest[:], binary.BigEndian.AppendUint32(nil, uint32(len(value))), value, later)
	return c, nil
}

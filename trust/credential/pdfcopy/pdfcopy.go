// Package pdfcopy reads the PDF form of an annotated copy (docs/formats/copy.md).
//
// Such a PDF has a sealed OFD copy as an attachment, and that copy's metadata contains the digest of all other bytes of the PDF. The
// package therefore needs no PDF parser. It does not read other PDF files or PDF signatures.
package pdfcopy

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

const (
	// Marker precedes the slot, which contains the OFD file in hexadecimal, then spaces, and ends before ">".
	Marker = "/HutongCopy 1>>\nstream\n"
	// DigestField is the name of the metadata field that contains the result of Digest.
	DigestField = "HutongPDFDigest"

	header     = "%PDF-"
	endOfFile  = "%%EOF" // a copy ends with it and a line feed
	whiteSpace = "\x00\t\n\f\r "
)

// Is reports whether file claims to be a PDF copy. A marker after a second header is that of an attached file.
func Is(file []byte) bool {
	rest, isPDF := bytes.CutPrefix(file, []byte(header))
	before, _, marked := bytes.Cut(rest, []byte(Marker))
	return isPDF && marked && !bytes.Contains(before, []byte(header))
}

// Slot returns the part of file that is reserved for the OFD file, or nil. It shares memory with file.
func Slot(file []byte) []byte {
	_, rest, _ := bytes.Cut(file, []byte(Marker))
	if slot, _, closed := bytes.Cut(rest, []byte(">")); closed {
		return slot
	}
	return nil
}

// Digest returns the hexadecimal SM3 of file with its slot set to spaces.
func Digest(file []byte) string {
	blank := bytes.Clone(file)
	slot := Slot(blank)
	for i := range slot {
		slot[i] = ' '
	}
	sum := sm3.Sum(blank)
	return hex.EncodeToString(sum[:])
}

// Read parses a PDF copy and charges b. It returns the errors of ofd.Read. If the attachment does not name this PDF's digest, the
// credential's seal check reports altered content, or a change after sealing if bytes were only appended. A file that is only cut short or
// padded is refused as Malformed.
func Read(file []byte, b *budget.Budget) (*credential.Credential, error) {
	if len(file) > ofd.MaxPackage {
		return nil, trust.Refuse(trust.TooLarge, "file of %d bytes, want at most %d", len(file), ofd.MaxPackage)
	}
	if err := b.Take(3*len(file), budget.Byte); err != nil { // hashed twice, and again if it is damaged
		return nil, err
	}
	attached, err := hex.AppendDecode(nil, bytes.TrimRight(Slot(file), " "))
	if err != nil || !Is(file) {
		return nil, trust.Refuse(trust.Malformed, "the sealed attachment of the PDF is missing or damaged")
	}
	c, err := ofd.Read(attached, b)
	if err != nil {
		return nil, err
	}
	c.Digest = sm3.Sum(file)
	sealed := firstRevision(file)
	if i := slices.Index(c.Face, credential.Claim{Name: DigestField, Value: Digest(sealed)}); i >= 0 && c.IsCopy() {
		if c.Face = slices.Delete(c.Face, i, i+1); len(sealed) < len(file) {
			c.Sealed = changed{c.Sealed, credential.ChangedAfterSealing, fmt.Sprintf("the sealed version is the first %d of %d bytes", len(sealed), len(file))}
		}
	} else if why := damage(file, c.Face); why != "" {
		return nil, trust.Refuse(trust.Malformed, "the PDF was damaged in transport: %s", why)
	} else {
		c.Sealed = changed{c.Sealed, credential.ContentAltered, "the PDF differs from the sealed one"}
	}
	return c, nil
}

// firstRevision returns file up to the first end after its slot, if more than white space follows that. Otherwise it returns file.
func firstRevision(file []byte) []byte {
	_, rest, _ := bytes.Cut(file, []byte(Marker))
	if _, later, _ := bytes.Cut(rest, []byte(endOfFile+"\n")); len(bytes.TrimRight(later, whiteSpace)) > 0 {
		return file[:len(file)-len(later)]
	}
	return file
}

// damage says how a file that differs from the sealed one was harmed on its way, or returns "" if it was changed otherwise.
func damage(file []byte, face []credential.Claim) string {
	if _, rest, _ := bytes.Cut(file, []byte(Marker)); !bytes.Contains(rest, []byte(endOfFile)) {
		return "its end is missing"
	}
	mended := append(bytes.Clone(bytes.TrimRight(file, whiteSpace)), '\n')
	if !bytes.Equal(mended, file) && slices.Contains(face, credential.Claim{Name: DigestField, Value: Digest(mended)}) {
		return "the white space at its end differs"
	}
	return ""
}

// changed is a document inside a PDF that its seal does not cover.
type changed struct {
	credential.Sealed
	code   credential.SealCode
	detail string
}

func (c changed) CheckSeals(t credential.SealTrust) []credential.SealFinding {
	return append(c.Sealed.CheckSeals(t), credential.SealFinding{Code: c.code, Detail: c.detail})
}

// Package ownfiles tells an authority which signed ranges of a PDF its statements must name. See docs/integrate/files.md.
//
// It guards against the authority's mistakes, such as a damaged file or another's. It checks no chain: only a verdict says who signed.
package ownfiles

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A File is what an authority has signed of a PDF.
type File struct {
	// Ranges has the SM3 of each range that the authority has signed, the earliest first. A status must name them all, because the file
	// can be cut back to any of them.
	Ranges []trust.Digest
	// Whole reports that the last of them reaches the file's last byte. Only then may it be affirmed.
	Whole bool
}

// Errors that Read returns for a readable PDF.
var (
	ErrAltered   = errors.New("the file's signature does not verify, so it is not the file that was issued")
	ErrUnchecked = errors.New("the file is signed with an algorithm that is not accepted, so it was not checked")
	ErrCopy      = errors.New("the file is an annotated copy, which has the status of its licence; state that by the identifier")
	ErrOthers    = errors.New("the file was not sealed under an anchor of this authority; only the issuer may state its status")
)

// A Reader reads the files of one authority. It is immutable.
type Reader struct {
	keys     map[trust.KeyID]bool
	subjects map[string]bool // that its CAs speak for
}

// NewReader returns the Reader of an authority, given all anchors of its province. Withdrawn anchors count, because their files exist.
func NewReader(anchors []list.Anchor, authority string) *Reader {
	r := &Reader{keys: map[trust.KeyID]bool{}, subjects: map[string]bool{}}
	for i := range anchors {
		if a := &anchors[i]; a.Authority == authority {
			if c, err := certs.Parse(a.Certificate); err == nil {
				r.keys[c.KeyID()] = true
			}
			for _, s := range a.Subjects {
				r.subjects[s] = true
			}
		}
	}
	return r
}

// Read returns a File with at least one range, or an error.
func (r *Reader) Read(data []byte) (f File, _ error) {
	whole, err := read(data)
	if err != nil {
		return f, fmt.Errorf("reading the PDF: %w", err)
	}
	if s := whole.Signer; !r.keys[s.KeyID()] && !r.subjects[s.OrganizationCode()] && !r.subjects[s.SubjectDigest().String()] {
		return f, ErrOthers
	}
	if whole.IsCopy() {
		return f, ErrCopy
	}
	for _, at := range whole.File.Ranges {
		c := whole
		if at.Digest != whole.File.Own {
			if c, err = read(data[:at.End]); err != nil || c.File.Own != at.Digest || c.Signer.KeyID() != whole.Signer.KeyID() {
				continue
			}
		}
		if _, intact := c.Sealed.Parties(nil); intact && !slices.Contains(f.Ranges, at.Digest) {
			f.Ranges, f.Whole = append(f.Ranges, at.Digest), at.End == len(data)
		}
	}
	if len(f.Ranges) == 0 && whole.Unchecked {
		return f, ErrUnchecked
	}
	if len(f.Ranges) == 0 {
		return f, ErrAltered
	}
	return f, nil
}

func read(data []byte) (*credential.Credential, error) {
	c, err := pdf.Read(data, budget.New(verdict.MaxWork, nil))
	if err != nil {
		return nil, err
	}
	return c, c.File.Flaw
}

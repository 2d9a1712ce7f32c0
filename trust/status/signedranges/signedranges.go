// Package signedranges finds the digests under which an authority must state the status of a sealed
// PDF, or of an OFD file without an identifier.
//
// Such a file has no licence number, so the status log names it by the SM3 digest of the bytes that
// the authority signed. A file can be signed several times, each time over a longer range, and
// anybody can truncate it to an earlier one. A revocation must therefore name every range that the
// authority signed. A Reader verifies the signatures and returns those ranges.
//
// This catches the authority's own mistakes, such as a damaged file or another authority's. It is
// not a verification of the credential: it checks neither dates nor revocations.
package signedranges

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A File is what an authority has signed of a PDF, or of an OFD without an identifier.
type File struct {
	// Ranges has the SM3 of each range that the authority has signed, the earliest first. A status
	// must name them all, because the file can be cut back to any of them.
	Ranges []trust.Digest
	// Whole reports that the last of them covers the whole file. Only then may it be affirmed.
	Whole bool
}

// Errors that Read returns for a readable file.
var (
	ErrAltered    = errors.New("the file's signature does not verify, so it is not the file that was issued")
	ErrIdentified = errors.New(
		"the file states an identifier, so it has the status of that licence; `hutong issuer reinstate --identifier` states that it is in force",
	)
	ErrOthers = errors.New(
		"the file was not sealed under an anchor of this authority; only the issuer may state its status",
	)
	ErrUnchecked = errors.New("the file is signed with an algorithm that is not accepted, so it was not checked")
)

// maxWork is the budget for one file. Each check of a signature verifies the others again, and real
// files have up to 12.
const maxWork = 16 * verdict.MaxWork

// A Reader reads the files of one authority. It is immutable.
type Reader struct {
	keys map[trust.KeyID]bool
	cas  map[string][]*certs.Certificate // by the subjects that they speak for
}

// NewReader returns the Reader of an authority, given all anchors of its province. Withdrawn
// anchors count, because their files exist.
func NewReader(anchors []list.Anchor, authority string) *Reader {
	r := &Reader{keys: map[trust.KeyID]bool{}, cas: map[string][]*certs.Certificate{}}
	for i := range anchors {
		a := &anchors[i]
		if a.Authority != authority || !a.HasRole(list.RoleIssuer) {
			continue
		}

		if c, err := certs.Parse(a.Certificate); err == nil {
			r.keys[c.KeyID()] = true
			for _, s := range a.Subjects {
				r.cas[s] = append(r.cas[s], c)
			}
		}
	}

	return r
}

// Read returns a File with at least one range, or an error.
func (r *Reader) Read(data string) (f File, _ error) {
	work := budget.New(maxWork, nil)
	first, err := formats.Read(data, work)
	if err == nil && first.File != nil {
		err = first.File.Flaw
	}

	switch {
	case err != nil:
		return f, fmt.Errorf("reading the file: %w", err)
	case first.Identifier != "":
		return f, ErrIdentified
	case !first.IsBareFile():
		return f, credential.ErrUnsigned
	case !r.lists(first, work):
		return f, ErrOthers
	}

	add := func(c *credential.Credential) bool {
		if !r.lists(c, work) {
			return false
		}

		_, intact := c.Sealed.Parties(nil)
		if intact && !slices.Contains(f.Ranges, c.File.Own) {
			f.Ranges = append(f.Ranges, c.File.Own)
			f.Whole = !c.File.Partial
		}

		return intact
	}
	if add(first) {
		first.Extend(add)
	}

	if err := work.Err(); err != nil {
		return File{}, fmt.Errorf("reading the file: %w", err)
	}

	if len(f.Ranges) == 0 && first.Unchecked {
		return f, ErrUnchecked
	}

	if len(f.Ranges) == 0 {
		return f, ErrAltered
	}

	return f, nil
}

// lists reports whether an anchor of the authority covers the signer of c. Anybody can put a
// subject into a certificate, so the anchor's CA must have issued it.
func (r *Reader) lists(c *credential.Credential, work *budget.Budget) bool {
	s := c.Signer
	if r.keys[s.KeyID()] {
		return true
	}

	var carried []*certs.Certificate
	for _, der := range c.Chain[1:] {
		if ca, err := certs.Parse(der); err == nil {
			carried = append(carried, ca)
		}
	}

	cas := slices.Concat(r.cas[s.OrganizationCode()], r.cas[s.SubjectDigest().String()])
	_, err := certs.NewPool(cas, carried).Path(s, certs.PathOptions{}, work)
	return err == nil
}

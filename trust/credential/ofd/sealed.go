package ofd

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// sealed implements credential.Sealed. It names signatures by their index.
type sealed struct {
	p       *Package
	own     []int  // the issuer's signatures; verdict steps 2 to 4 check the last
	covered []int  // those that the first of own covers
	later   []int  // all but those and the first of own, as in credential.Credential.Later
	holder  string // identifies the holder for the cache
}

func (x *sealed) issuer() int { return x.own[len(x.own)-1] }

// under returns a copy of c in which the signature with this index is the issuer's last.
func (x sealed) under(c *credential.Credential, issuer int) *credential.Credential {
	x.own = append(slices.Clip(x.own), issuer)
	r := x.p.contents
	judged := []*sealcheck.Signature{&r.signatures[issuer].Signature.Signature}
	for _, i := range x.covered {
		judged = append(judged, &r.signatures[i].Signature.Signature)
	}

	c = judged[0].AsIssuers(c, "ofd")
	c.SealedDocument = &x
	c.Seals = sealcheck.Seals(judged...)
	again := (credential.Defect{Code: "ofd", Detail: "signed-again"})
	if r.signedAgain(issuer) && !slices.Contains(c.Defects, again) {
		c.Defects = append(slices.Clip(c.Defects), again)
	}

	if c.Identifier == "" {
		c.File = r.file(r.signatures[issuer])
	}

	return c
}

// WithLater implements credential.Sealed.
func (x *sealed) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	r := x.p.contents
	previous := r.signatures[x.issuer()]
	s := r.signatures[x.later[i]]
	if s.Unusable() != nil || (!s.whole && previous.whole) {
		return nil
	}

	next := x.under(c, x.later[i])
	if r.extendsCoverage(s, previous) {
		// This signature may cover additional tags. The request pays for reading them again, because
		// many signatures would otherwise multiply the limit.
		next.Tags = x.p.tagsSignedBy(s)
		if next.Tags != nil && x.p.budget.Charge(1, maxTagWork) != nil {
			return nil
		}
	}

	return next
}

// extendsCoverage reports whether s covers all displayed files that previous covers, and at least
// one more. Files that neither signature covers have no effect on the result.
func (r *contents) extendsCoverage(s, previous *verification) bool {
	coversMore := func(a, b *verification) bool {
		return slices.ContainsFunc(a.Covered, func(file string) bool {
			return !b.xml.references.covered[file] && !r.unshown(file)
		})
	}

	return coversMore(s, previous) && !coversMore(previous, s)
}

// Stamped implements credential.Sealed.
func (x *sealed) StampedAt(by func() credential.SealTrust) trust.Time {
	return x.p.contents.signatures[x.issuer()].StampedBy(by)
}

// CheckSeals implements credential.Sealed.
func (x *sealed) CheckSeals(t credential.SealTrust) (found []credential.SealFinding) {
	by := sealcheck.TrustOf(t)
	issuer := x.issuer()
	r, err := x.p.verify(by, issuer, func(i int) bool { return i == issuer || slices.Contains(x.covered, i) })
	if errors.Is(err, budget.ErrExhausted) {
		return []credential.SealFinding{{Code: credential.ContentUndecided, Detail: err.Error()}}
	}

	if err != nil { // unexpected: Read has parsed the package
		return []credential.SealFinding{{Code: credential.ContentAltered, Detail: err.Error()}}
	}

	note := func(code credential.SealCode, detail string) {
		found = append(found, credential.SealFinding{Code: code, Detail: detail})
	}

	if r.Unsupported != "" {
		note(credential.ContentUndecided, r.Unsupported)
	}

	read := x.p.contents
	for _, i := range x.covered {
		s := &r.Signatures[i]
		extended := s.appendedTo() && read.signatures[issuer].whole // and the issuer signed the result
		if code := s.Other(); code != "" && !extended {
			note(code, "signature "+quote(s.ID))
		}
	}

	// anybody can edit the list, and drop a revoked co-signer
	for file := range read.signatures[issuer].xml.references.covered {
		if !read.structural[file] && strings.EqualFold(path.Base(file), "Signature.xml") {
			note(credential.OtherSignatureOpen, "the list lacks a signature that the issuer's covers")
			break
		}
	}

	if !read.coversClaims(read.signatures[issuer]) {
		note(credential.ContentNotCovered, "the metadata")
	}

	return append(found, r.Signatures[issuer].Findings()...)
}

// CacheSharedParts implements credential.Sealed. It offers the cache the files that the issuer
// signed, the seal and both certificates.
func (x *sealed) CacheSharedParts() {
	j := x.p.contents.signatures[x.issuer()]
	for i := range x.p.entries {
		if e := &x.p.entries[i]; e.hashed && (j.xml.references.covered[e.path] || e.path == j.sealFile) {
			sharedCache.observe(e, x.holder)
		}
	}

	sharedCache.observeCertificate(j.value.Signer, x.holder)
	sharedCache.observeCertificate(j.value.Maker, x.holder)
}

// Parties implements credential.Sealed.
func (x *sealed) Parties(known []*certs.Certificate) (parties []credential.Party, intact bool) {
	r, err := x.p.Verify(sealcheck.Untrusted())
	if read := x.p.contents; err != nil || !read.coversClaims(read.signatures[x.issuer()]) {
		return nil, false
	}

	return sealcheck.Parties(r.common(), x.issuer(), known)
}

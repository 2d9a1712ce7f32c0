package verdict

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// maxCopyLifetime is in seconds: the 90 days of a copy and the rest of the last one. It ends the
// use of a withdrawn key for backdated copies.
const maxCopyLifetime trust.Time = 91 * 24 * 3600

// originalFormat is the only format of which copies are made.
const originalFormat = "OFD"

// fitsRole reports whether a's role lets it sign the credential. A copy maker's copy must expire,
// and must lead to the status and the issuer of its original.
func (j *judgement) fitsRole(a *list.AcceptedAnchor) bool {
	c := j.cred
	if !a.HasRole(list.RoleCopyMaker) {
		return a.HasRole(list.RoleIssuer)
	}

	leadsToOriginal := c.Original != nil && c.Identifier != ""
	expiresInTime := !c.CopyExpiresAt.IsZero() && c.CopyExpiresAt <= j.issued+maxCopyLifetime
	return !j.ofOriginal && leadsToOriginal && expiresInTime
}

// neededFormat returns the format that the signer's anchor must have. A copy needs that of its
// original, whatever its own form: the grant of PDF is for files that state nothing, and that of
// HT1 says nothing about sealing.
func (j *judgement) neededFormat() string {
	if j.cred.Original != nil {
		return originalFormat
	}

	return j.cred.Format
}

// judgeOriginal judges the signature that a copy replaces: its signer, its seal and the seal's
// maker. Otherwise a new seal would validate a document that was sealed during a suspension or with
// a stolen key. It can only worsen v. The copy's maker cannot tell whether the original's time
// stamp is trusted, so that time must pass too, and proves nothing.
//
// If the sealer is a copy maker, the original must be of the same authority, and its anchor decides
// step 8.
func (j *judgement) judgeOriginal(v *Verdict, sealer *signer) {
	o := j.cred.Original
	if o == nil {
		return
	}

	cred := *j.cred
	keyID := o.Signer.KeyID()
	cred.Province = sealer.anchor.Province
	cred.IssuedAt = o.IssuedAt
	cred.Seals = o.Seals
	cred.Signer = o.Signer
	cred.Chain = [][]byte{o.Signer.Raw}
	cred.KID = keyID[:]

	original := *j
	original.cred = &cred
	original.proved = false
	original.ofOriginal = true

	search := original.search(&cred)
	search.attested = true
	signers, why, detail := search.run()

	// Each filter sets the finding that is reported if it leaves no signer.
	if len(signers) > 0 {
		signers = slices.DeleteFunc(signers, original.listedForOthers)
		why = IssuerNotEnrolled
		detail = onlyForOthers
	}

	copyMaker := sealer.anchor.HasRole(list.RoleCopyMaker)
	if copyMaker && len(signers) > 0 {
		signers = slices.DeleteFunc(signers, func(s signer) bool { return !s.sameAuthority(*sealer) })
		why = AuthorityMismatch
		detail = "its issuer is not the copy maker's authority"
	}

	if len(signers) == 0 {
		v.once(why, "the original's signature: "+detail)
		return
	}

	signers = original.preferGranting(signers)
	for _, at := range slices.Compact([]trust.Time{o.IssuedAt, cmp.Or(o.StampedAt, o.IssuedAt)}) {
		original.issued = at
		for _, found := range underEach(signers, original.assessOriginal) {
			v.addFindings(found.Reasons, "the original's signature: %s")
		}
	}

	if copyMaker {
		j.inForce(v, signers[0].province, licenceOf(j.cred, &signers[0].anchor.Anchor))
	}
}

func (j *judgement) assessOriginal(s *signer) *Verdict {
	found := newVerdict(j.in)
	j.judgeSigner(found, s)
	j.judgeNamedMakers(found, s)
	return found
}

package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
)

// This file is the one rule for the later signatures of a sealed file, OFD or PDF
// (docs/formats/signed-values.md).

// aboutCoverage lists the findings against one of the issuer's signatures that a later one removes
// by covering more.
var aboutCoverage = []Finding{ContentNotCovered, ContentAppended, OtherSignatureOpen}

// judgeSignatures returns c as covered by its issuer's last signature, and the verdict on that.
//
// The issuer is the authority that signed first. A later signature is the issuer's if its key is
// listed for that authority, and a verdict under it has no finding that the verdict under the
// previous one lacks. Any other signature covers nothing and is only noted, because anybody can add
// one. The findings against the issuer's first signature remain.
//
// A bare file has a range for each signature, and several authorities may list one key. Only a
// statement about a range says which of them has signed. So two signatures are compared for the
// range of the later one, and the first statement decides the issuer for all that follow.
func judgeSignatures(
	view *registry.View,
	s registry.StatusReader,
	c *credential.Credential,
	in Input,
) (*credential.Credential, *Verdict) {
	first := judge(view, s, c, in)
	if c == nil || len(c.LaterSigners) == 0 || first.Credential == nil {
		return c, first
	}

	// forRange returns v, the verdict under a signature, as it would be if that signature had the
	// range and the tags of later.
	forRange := func(later *credential.Credential, signed credential.Credential, v *Verdict) *Verdict {
		if signed.File == later.File && signed.Tags == later.Tags {
			return v
		}

		signed.File = later.File
		signed.Tags = later.Tags
		return judge(view, s, &signed, in)
	}

	lists := judgement{view: view, status: s, in: in, validAt: in.validAt()}
	firstStated := ifStated(c, first)
	last := c
	found := first
	ignored := len(c.LaterSigners)
	var faults []string
	c.Extend(func(next *credential.Credential) bool {
		if next.Signer.KeyID() != c.Signer.KeyID() && !lists.shareAuthority(c, next) {
			return false
		}

		v := judge(view, s, next, in)
		mayBeOtherIssuer := firstStated != nil && !sameSoleIssuer(firstStated, v)
		firstStated = cmp.Or(firstStated, ifStated(next, v))
		if added := v.findingsBeyond(forRange(next, *last, found)); len(added) > 0 {
			faults = append(faults, string(added[0].Finding))
			return false
		}

		if mayBeOtherIssuer {
			return false
		}

		last = next
		found = v
		ignored--
		return true
	})

	found.addFindings(forRange(last, *c, first).Reasons, "the first signature: %s", aboutCoverage...)
	if ignored > 0 {
		detail := fmt.Sprintf("%d of %d later signatures", ignored, len(c.LaterSigners))
		if len(faults) > 0 {
			detail = fmt.Sprintf("%d of %d later signatures; under a key of the issuer: %s",
				ignored, len(c.LaterSigners), strings.Join(slices.Compact(faults), ", "))
		}

		found.report(LaterSignature, detail)
	}

	lastSigner := c.LaterSigners[len(c.LaterSigners)-1]
	if found.Claimed != nil && lastSigner != nil && lastSigner.KeyID() != c.Signer.KeyID() {
		found.Claimed.LastSigner = printable(lastSigner.DisplayName())
	}

	return last, found.conclude()
}

// sameSoleIssuer reports whether both verdicts name the same issuer, and neither has a second one.
func sameSoleIssuer(a, b *Verdict) bool {
	return sameIssuer(a, b) && !a.Has(SeveralIssuers) && !b.Has(SeveralIssuers)
}

// ifStated returns v, the verdict on c, if c is a bare file and an authority that lists its key has
// stated something about it. Otherwise it returns nil.
func ifStated(c *credential.Credential, v *Verdict) *Verdict {
	keyIsListed := v.Issuer != nil || v.Has(IssuersDisagree)
	if c.IsBareFile() && keyIsListed && !statesNothing(v) {
		return v
	}

	return nil
}

// listing returns the anchors that cover the signer of c. Where it chooses among a platform's
// authorities, it includes those of also. It verifies no signature of the file.
func (j *judgement) listing(c *credential.Credential, also []signer) []signer {
	forSigner := *j
	forSigner.cred = c
	forSigner.readTimes()

	search := forSigner.search(c)
	search.attested = true
	search.choose = func(p *registry.Province, among registry.AnchorSearch) []string {
		chosen := forSigner.chooseAuthorities(p, among)
		if len(chosen) == 0 {
			return nil // all are tried
		}

		for _, s := range also {
			chosen = append(chosen, s.anchor.Authority)
		}

		return chosen
	}

	signers, _, _ := search.run()
	return signers
}

// shareAuthority reports whether one province lists the signers of both a and b for one authority.
// Either key may be a platform's, so each is also looked up under the authorities of the other.
func (j *judgement) shareAuthority(a, b *credential.Credential) bool {
	ofB := j.listing(b, j.listing(a, nil))
	ofA := j.listing(a, ofB)
	return slices.ContainsFunc(ofA, func(s signer) bool { return slices.ContainsFunc(ofB, s.sameAuthority) })
}

// findingsBeyond returns the findings of v that did not pass, and whose codes other lacks.
func (v *Verdict) findingsBeyond(other *Verdict) []Reason {
	return slices.DeleteFunc(slices.Clone(v.Reasons), func(r Reason) bool {
		return r.Outcome == Passed || other.Has(r.Finding)
	})
}

// addFindings reports the findings that did not pass and that v lacks, except the given ones.
// format has one %s, for the detail.
func (v *Verdict) addFindings(reasons []Reason, format string, except ...Finding) {
	for _, r := range reasons {
		if r.Outcome != Passed && !v.Has(r.Finding) && !slices.Contains(except, r.Finding) {
			v.reportIn(r.Step, r.Finding, fmt.Sprintf(format, r.Detail))
		}
	}
}

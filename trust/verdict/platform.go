package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A platform seals for thousands of authorities with one certificate, which is listed once for
// each. A sealed file names no anchor, so this file chooses the authorities whose anchors are
// tried. See "Platforms" in docs/formats/signed-values.md.

// maxUninvolved is the most anchors of one province that are all tried although none can make the
// credential valid. With this many in each of 32 provinces, a search stays within maxCandidates.
const maxUninvolved = 4

// chooseAuthorities returns the authorities of p whose anchors decide the verdict, among those that
// search finds. It returns nil if all must be tried.
//
// Those are the authority that the credential states, or else those that have affirmed it. In the
// second case, and for any bare file, every authority that has stated a status for it is chosen
// too, so the choice hides no revocation.
func (j *judgement) chooseAuthorities(p *registry.Province, search registry.AnchorSearch) []string {
	// Any authority can log any subject, but only one that lists the signer has a say.
	listingSigner := func(authorities ...string) []string {
		return slices.DeleteFunc(authorities, func(authority string) bool {
			return p.CountCandidates(search.WithAuthorities(authority), 0) == 0
		})
	}

	chosen := listingSigner(j.cred.Authority)
	if !j.cred.IsBareFile() {
		if len(chosen) > 0 {
			return chosen
		}

		if j.statesAuthority(p) {
			return j.representatives(p, search)
		}

		// A status under its identifier does not show who issued it: another authority may use the
		// same text. An issuance names the content.
		registrars, err := j.authorsOf(p, j.issuanceName())
		if err != nil {
			return nil
		}

		chosen = listingSigner(registrars...)
		if len(chosen) == 0 {
			return nil
		}
	}

	names := licenceOf(j.cred, new(list.Anchor)).names(p, j.in.SubjectKeys)
	authors, err := j.authorsOf(p, append(names.others, name{kind: names.kind, subjects: names.own})...)
	if err != nil {
		return nil // any authority may have revoked it
	}

	chosen = append(chosen, listingSigner(authors...)...)
	if len(chosen) == 0 {
		return j.representatives(p, search)
	}

	return chosen
}

// authorsOf returns the authorities of p that have an event, also a void one, under any of the names.
func (j *judgement) authorsOf(p *registry.Province, names ...name) ([]string, error) {
	log, err := j.log(p.Code)
	if err != nil {
		return nil, err
	}

	var authors []string
	for _, n := range names {
		entries, err := log.Events("", n.kind, n.subjects...)
		if err != nil {
			return nil, err
		}

		for i := range entries {
			authors = append(authors, entries[i].Authority)
		}
	}

	slices.Sort(authors)
	return slices.Compact(authors), nil
}

// representatives chooses among authorities under none of which the credential can be valid: it
// states another authority, or is a bare file that none has affirmed. Any anchor in good standing
// then shows what is known about the key. It returns two authorities if it can, so that the verdict
// does not present one as the issuer, and nil if all must be tried.
func (j *judgement) representatives(p *registry.Province, search registry.AnchorSearch) (chosen []string) {
	if p.CountCandidates(search, maxUninvolved) <= maxUninvolved {
		return nil
	}

	statesOther := j.statesAuthority(p)
	examined := 0
	for a := range p.Candidates(search) {
		then, _, _ := a.StatusAt(j.issued)
		couldIssue := then == list.Granted && a.Status == list.Granted && j.grants(a)
		if (statesOther || couldIssue) && !slices.Contains(chosen, a.Authority) {
			chosen = append(chosen, a.Authority)
		}

		examined++
		if len(chosen) == 2 || examined == maxCandidates {
			break
		}
	}

	return chosen
}

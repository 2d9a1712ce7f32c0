package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A platform seals for thousands of authorities with one certificate, which is listed once for each
// authority. A sealed file names no anchor, so this file chooses the authorities whose anchors are
// tried. See "Platforms" in docs/formats/signed-values.md.

// maxUninvolvedAnchors is the largest number of anchors in one province that are all tried even
// though none can make the credential valid. With this many in each of 32 provinces, a search stays
// within maxCandidates.
const maxUninvolvedAnchors = 4

// chooseAuthorities returns the authorities of p whose anchors decide the verdict, among those that
// search finds. It returns nil if all must be tried.
//
// It chooses the authority that the credential states, or else the authorities that have affirmed
// the credential. In the second case, and for any bare file, it also chooses every authority that
// has stated a status for the credential, so the choice cannot hide a revocation.
func (j *judgement) chooseAuthorities(p *registry.Province, search registry.AnchorSearch) []string {
	// Any authority can log any subject, but only one that lists the signer has a say.
	filterBySigner := func(authorities ...string) []string {
		return slices.DeleteFunc(authorities, func(authority string) bool {
			return p.CountCandidateAnchors(search.WithAuthorities(authority)) == 0
		})
	}

	chosenAuthorities := filterBySigner(j.cred.Authority)
	if !j.cred.IsFileWithoutIdentifier() {
		if len(chosenAuthorities) > 0 {
			return chosenAuthorities
		}

		if j.namesRecognisedAuthority(p) {
			return j.chooseSampleAuthorities(p, search)
		}

		// A status under the credential's identifier does not show who issued it: another authority
		// may use the same text. An issuance names the content.
		affirmingAuthorities, err := j.authoritiesWithEvents(p, j.issuanceLookup())
		if err != nil {
			return nil
		}

		chosenAuthorities = filterBySigner(affirmingAuthorities...)
		if len(chosenAuthorities) == 0 {
			return nil
		}
	}

	if !j.mayLookUpLicence() {
		return chosenAuthorities
	}

	lookups := licenceOf(j.cred, new(list.Anchor)).statusLookups(p, j.input.SubjectKeys)
	authoritiesWithStatus, err := j.authoritiesWithEvents(
		p,
		append(lookups.rangeLookups, statusLookup{kind: lookups.kind, subjects: lookups.primarySubjects})...)
	if err != nil {
		return nil // any authority may have revoked it
	}

	chosenAuthorities = append(chosenAuthorities, filterBySigner(authoritiesWithStatus...)...)
	if len(chosenAuthorities) == 0 {
		return j.chooseSampleAuthorities(p, search)
	}

	return chosenAuthorities
}

// authoritiesWithEvents returns the authorities of p that have an event, even a void one, for any
// of the lookups.
func (j *judgement) authoritiesWithEvents(p *registry.Province, lookups ...statusLookup) ([]string, error) {
	log, err := j.openLog(p.Code)
	if err != nil {
		return nil, err
	}

	var authorities []string
	for _, lookup := range lookups {
		entries, err := log.Events("", lookup.kind, lookup.subjects...)
		if err != nil {
			return nil, err
		}

		for i := range entries {
			authorities = append(authorities, entries[i].Authority)
		}
	}

	slices.Sort(authorities)
	return slices.Compact(authorities), nil
}

// chooseSampleAuthorities chooses among authorities when the credential cannot be valid under any
// of them, because it states a different authority or is a bare file that none has affirmed. Any
// anchor in good standing then shows what is known about the key. The function returns two
// authorities if it can, so that the verdict does not present one as the issuer. It returns nil if
// all must be tried.
func (j *judgement) chooseSampleAuthorities(p *registry.Province, search registry.AnchorSearch) (authorities []string) {
	if p.CountCandidateAnchors(search) <= maxUninvolvedAnchors {
		return nil
	}

	statesOtherAuthority := j.namesRecognisedAuthority(p)
	examinedCount := 0
	for a := range p.CandidateAnchors(search) {
		statusAtIssue, _, _ := a.StatusAt(j.issuedAt)
		couldIssue := statusAtIssue == list.Granted && a.Status == list.Granted && j.canIssue(a)
		if (statesOtherAuthority || couldIssue) && !slices.Contains(authorities, a.Authority) {
			authorities = append(authorities, a.Authority)
		}

		examinedCount++
		if len(authorities) == 2 || examinedCount == maxCandidates {
			break
		}
	}

	return authorities
}

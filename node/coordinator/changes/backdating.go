package changes

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const (
	// signingGracePeriod is how long a draft of a trust list may wait for its signers. Its changes
	// are dated when they are made.
	signingGracePeriod = 7 * day
	// renewalGracePeriod is how long an authority may take to submit a renewed certificate. Its
	// grant starts with the certificate.
	renewalGracePeriod = 30 * day
)

// findRetroactiveChanges finds the anchors whose status newList changes for a time long before the
// list was published.
func findRetroactiveChanges(oldList, newList *list.List, publishedAt trust.Time) (findings []finding) {
	unmatchedAnchors := anchorsByID(oldList)
	grantedAuthorities := map[string]bool{}
	enrolledAuthorities := map[string]bool{}
	for _, a := range oldList.Anchors {
		enrolledAuthorities[a.Authority] = enrolledAuthorities[a.Authority] || canIssue(&a)
		grantedAuthorities[a.Authority] = grantedAuthorities[a.Authority] || a.Status == list.Granted
	}

	isFirstIssuer := func(a list.Anchor) bool { return canIssue(&a) && !enrolledAuthorities[a.Authority] }
	enrolsAuthority := slices.ContainsFunc(newList.Anchors, isFirstIssuer)
	for i := range newList.Anchors {
		anchor := &newList.Anchors[i]
		cutoff := publishedAt - signingGracePeriod
		oldAnchor := unmatchedAnchors[anchor.ID]
		if oldAnchor != nil && oldAnchor.Authority == anchor.Authority &&
			bytes.Equal(oldAnchor.Certificate, anchor.Certificate) {
			delete(unmatchedAnchors, anchor.ID)
			findings = append(findings, findCompromiseChange(oldAnchor, anchor)...)
		} else {
			// An authority's first anchors cover its existing licences. So do the seal makers and
			// timestamp services that come with them, which are often listed under the operator's code.
			// A CA only links others to a root, and is older than they are.
			isSupportingAnchor := !canIssue(anchor) && (enrolsAuthority || anchor.HasRole(list.RoleCA))
			if isFirstIssuer(*anchor) || isSupportingAnchor {
				continue
			}

			oldAnchor = new(list.Anchor)
			if c, err := certs.Parse(anchor.Certificate); err == nil && grantedAuthorities[anchor.Authority] {
				cutoff = min(cutoff, max(c.NotBefore, publishedAt-renewalGracePeriod))
			}
		}

		if t, ok := firstExtraGrantTime(oldAnchor, anchor, cutoff); ok {
			findings = append(findings, finding{api.WarnBackdated,
				phrase.New("anchor %s (%s) is granted as of %s, %d days before the list was published",
					anchor.ID, anchor.Name, t, int64((publishedAt-t)/day))})
		}

		if t, ok := firstExtraGrantTime(anchor, oldAnchor, cutoff); ok {
			findings = append(findings, finding{api.WarnClosedKey,
				phrase.New("anchor %s (%s) loses its grant as of %s, %d days before the list was published",
					anchor.ID, anchor.Name, t, int64((publishedAt-t)/day))})
		}
	}

	for _, a := range oldList.Anchors {
		if unmatchedAnchors[a.ID] != nil {
			findings = append(findings, finding{
				api.WarnClosedKey,
				phrase.New("anchor %s (%s) was removed or replaced, so everything it has signed fails verification",
					a.ID, a.Name),
			})
		}
	}

	return findings
}

// findCompromiseChange finds a change to the time from which an anchor's key is considered
// compromised. That time is always in the past.
func findCompromiseChange(oldAnchor, newAnchor *list.Anchor) []finding {
	oldCompromisedAt := oldAnchor.CompromisedSince
	newCompromisedAt := newAnchor.CompromisedSince
	switch {
	case oldCompromisedAt == newCompromisedAt:
		return nil
	case oldCompromisedAt.IsZero() || (!newCompromisedAt.IsZero() && newCompromisedAt < oldCompromisedAt):
		return []finding{
			{
				api.WarnClosedKey,
				phrase.New("the key of anchor %s (%s) is declared compromised as of %s",
					newAnchor.ID, newAnchor.Name, newCompromisedAt),
			},
		}
	}

	return []finding{
		{
			api.WarnBackdated,
			phrase.New("the key of anchor %s (%s) is trusted again for %s, a time at which it had been declared compromised",
				newAnchor.ID, newAnchor.Name, oldAnchor.CompromisedSince),
		},
	}
}

// firstExtraGrantTime returns the first time before cutoff at which anchor is granted and baseline
// is not.
func firstExtraGrantTime(baseline, anchor *list.Anchor, cutoff trust.Time) (trust.Time, bool) {
	periodStarts := []trust.Time{baseline.Since, anchor.Since}
	for _, p := range slices.Concat(baseline.History, anchor.History) {
		periodStarts = append(periodStarts, p.Since)
	}

	slices.Sort(periodStarts)
	for _, t := range slices.Compact(periodStarts) {
		baselineStatus, _, _ := baseline.StatusAt(t)
		anchorStatus, _, _ := anchor.StatusAt(t)
		isNewlyGranted := anchorStatus == list.Granted && baselineStatus != list.Granted
		if t < cutoff && isNewlyGranted {
			return t, true
		}
	}

	return 0, false
}

func anchorsByID(l *list.List) map[string]*list.Anchor {
	anchors := make(map[string]*list.Anchor, len(l.Anchors))
	for i := range l.Anchors {
		anchors[l.Anchors[i].ID] = &l.Anchors[i]
	}

	return anchors
}

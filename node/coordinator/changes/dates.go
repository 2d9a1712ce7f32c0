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
	// signingTime is how long a draft may wait for its signers. Its changes are dated when they are
	// made.
	signingTime = 7 * day
	// renewalTime is how long an authority may take to hand in a renewed certificate. Its grant
	// starts with the certificate.
	renewalTime = 30 * day
)

// changesOfThePast finds the anchors whose standing the next list changes for a time long before it
// appeared.
func changesOfThePast(old, next *list.List, appeared trust.Time) (found []finding) {
	gone := byID(old)
	granted := map[string]bool{}
	enrolled := map[string]bool{}
	for _, a := range old.Anchors {
		enrolled[a.Authority] = enrolled[a.Authority] || issues(&a)
		granted[a.Authority] = granted[a.Authority] || a.Status == list.Granted
	}

	isFirstIssuer := func(a list.Anchor) bool { return issues(&a) && !enrolled[a.Authority] }
	enrolsAuthority := slices.ContainsFunc(next.Anchors, isFirstIssuer)
	for i := range next.Anchors {
		a := &next.Anchors[i]
		past := appeared - signingTime
		was := gone[a.ID]
		if was != nil && was.Authority == a.Authority && bytes.Equal(was.Certificate, a.Certificate) {
			delete(gone, a.ID)
			found = append(found, changeOfTheft(was, a)...)
		} else {
			// An authority's first anchors cover its existing licences. So do the seal makers and
			// timestamp services that come with them, which are often listed under the operator's code.
			// A CA only links others to a root, and is older than they are.
			onlySupports := !issues(a) && (enrolsAuthority || a.HasRole(list.RoleCA))
			if isFirstIssuer(*a) || onlySupports {
				continue
			}

			was = new(list.Anchor)
			if c, err := certs.Parse(a.Certificate); err == nil && granted[a.Authority] {
				past = min(past, max(c.NotBefore, appeared-renewalTime))
			}
		}

		if t, ok := firstGain(was, a, past); ok {
			found = append(found, finding{api.WarnBackdated,
				phrase.New("anchor %s (%s) is granted from %s on, %d days before the list appeared",
					a.ID, a.Name, t, int64((appeared-t)/day))})
		}

		if t, ok := firstGain(a, was, past); ok {
			found = append(found, finding{api.WarnClosedKey,
				phrase.New("anchor %s (%s) loses its grant from %s on, %d days before the list appeared",
					a.ID, a.Name, t, int64((appeared-t)/day))})
		}
	}

	for _, a := range old.Anchors {
		if gone[a.ID] != nil {
			found = append(found, finding{
				api.WarnClosedKey,
				phrase.New("anchor %s (%s) is removed or replaced, so all that it has signed fails", a.ID, a.Name),
			})
		}
	}

	return found
}

// changeOfTheft finds a change of the time from which an anchor's key counts as stolen. That time
// is always in the past.
func changeOfTheft(old, next *list.Anchor) []finding {
	was := old.CompromisedSince
	is := next.CompromisedSince
	switch {
	case was == is:
		return nil
	case was.IsZero() || (!is.IsZero() && is < was):
		return []finding{{
			api.WarnClosedKey,
			phrase.New("the key of anchor %s (%s) is declared stolen since %s", next.ID, next.Name, is),
		}}
	}

	return []finding{{
		api.WarnBackdated,
		phrase.New("the key of anchor %s (%s) counts again at %s, when it was declared stolen",
			next.ID, next.Name, old.CompromisedSince),
	}}
}

// firstGain returns the first time before limit at which b is granted and a is not.
func firstGain(a, b *list.Anchor, limit trust.Time) (trust.Time, bool) {
	starts := []trust.Time{a.Since, b.Since}
	for _, p := range slices.Concat(a.History, b.History) {
		starts = append(starts, p.Since)
	}

	slices.Sort(starts)
	for _, t := range slices.Compact(starts) {
		was, _, _ := a.StatusAt(t)
		if is, _, _ := b.StatusAt(t); t < limit && is == list.Granted && was != list.Granted {
			return t, true
		}
	}

	return 0, false
}

func byID(l *list.List) map[string]*list.Anchor {
	anchors := make(map[string]*list.Anchor, len(l.Anchors))
	for i := range l.Anchors {
		anchors[l.Anchors[i].ID] = &l.Anchors[i]
	}

	return anchors
}

package model

import "slices"

// SealOf returns the name by which facts refer to the seal of an anchor's files.
func SealOf(anchor string) string { return "the seal of " + anchor }

// judgeSeal follows "Statuses of seals" in docs/formats/signed-values.md for one authority's events.
func judgeSeal(c Credential, events []*Fact) Answer {
	eventsBeforeIssue := slices.DeleteFunc(
		slices.Clone(events),
		func(e *Fact) bool { return e.EffectiveAt > c.IssuedAt },
	)
	if eventAtIssue := fold(eventsBeforeIssue); eventAtIssue != nil && eventAtIssue.Status != "valid" {
		return Invalid // whatever followed
	}

	// Unlike the suspension of a certificate, the suspension of a seal spares credentials that are
	// proven to be older.
	if e := fold(events); e != nil && e.Status == "suspended" && c.IssuedAt < e.EffectiveAt {
		return judgeAge(c, e.EffectiveAt)
	}

	return judgeCertificate(c, events)
}

package model

import "slices"

// SealOf returns the name by which facts know the seal of an anchor's files.
func SealOf(anchor string) string { return "the seal of " + anchor }

// judgeSeal follows "Statuses of seals" in docs/formats/signed-values.md for one authority's events.
func judgeSeal(c Credential, events []*Fact) Answer {
	earlier := slices.DeleteFunc(slices.Clone(events), func(e *Fact) bool { return e.Since > c.Issued })
	if then := fold(earlier); then != nil && then.Status != "valid" {
		return Invalid // whatever followed
	}

	return judgeCertificate(c, events)
}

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

	// Unlike a certificate's suspension, that of a seal spares what is proven older.
	if e := fold(events); e != nil && e.Status == "suspended" && c.Issued < e.Since {
		return judgeAge(c, e.Since)
	}

	return judgeCertificate(c, events)
}

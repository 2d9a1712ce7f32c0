package model

import "slices"

// Interval is the number of seconds that every promise names.
const Interval = 40

// SignOfLife records that an authority has sent a sign of life. It may or may not arrive.
func (w *World) SignOfLife(authority string, now int64) {
	if w.signs == nil {
		w.signs = map[string]int64{}
	}
	w.signs[authority] = now
}

// brokenPromise returns the promise of c's authority if it stands, and no sign that was ever sent keeps it at time t. Otherwise it
// returns nil.
func (w *World) brokenPromise(c Credential, t int64) *Fact {
	for _, f := range slices.Backward(w.facts) {
		if f.Kind != Promise || f.About != c.Authority {
			continue
		}
		if sent, ever := w.signs[c.Authority]; f.Status == "made" && (!ever || sent+Interval < t) {
			return f
		}
		break
	}
	return nil
}

// hidesSilence reports whether s says valid, although its door must know of a promise that was broken at the time that it claims.
// A document that is older than c cannot have missed its revocation.
func (w *World) hidesSilence(n *Node, c Credential, s Statement) bool {
	f := w.brokenPromise(c, s.AsOf)
	return f != nil && s.Says == Valid && !s.EventsOnly && (s.Live && n.knows[f] || f.AcknowledgedBefore(s.AsOf) && c.Issued < s.AsOf)
}

// UnderSilence returns what becomes of the answers that Healed gives about c if its authority is silent now. Nothing is valid, and a
// final status still applies. A suspension may have been lifted.
func (w *World) UnderSilence(c Credential, healed Answer, now int64) Answer {
	if w.brokenPromise(c, now) == nil {
		return healed
	}
	if slices.ContainsFunc(w.facts, func(f *Fact) bool { return (f.About == c.Licence || f.About == c.Shows) && f.Status == "suspended" }) {
		healed |= Unknown
	}
	return worst(healed, Unknown)
}

package model

import "slices"

// Interval is every authority's heartbeat interval, in seconds.
const Interval = 40

// IssuerHeartbeat records that an authority has sent an issuer heartbeat. It may or may not arrive.
func (w *World) IssuerHeartbeat(authority string, now int64) {
	if w.heartbeats == nil {
		w.heartbeats = map[string]int64{}
	}

	w.heartbeats[authority] = now
}

// StopSource records the last heartbeat of a further source of an authority, which has arrived.
func (w *World) StopSource(authority string, now int64) {
	if w.stoppedSources == nil {
		w.stoppedSources = map[string]int64{}
	}

	w.stoppedSources[authority] = now
}

// RetireSource records that the authority has asked to retire that source.
func (w *World) RetireSource(authority string) { delete(w.stoppedSources, authority) }

// overdueInterval returns the heartbeat interval of c's authority if it stands, and no heartbeat
// that was ever sent keeps it at time t. Otherwise it returns nil.
func (w *World) overdueInterval(c Credential, t int64) *Fact {
	for _, f := range slices.Backward(w.facts) {
		if f.Kind != HeartbeatInterval || f.About != c.Authority {
			continue
		}

		sent, ever := w.heartbeats[c.Authority]
		if last, stopped := w.stoppedSources[c.Authority]; stopped {
			sent = min(sent, last)
		}

		if f.Status == "made" && (!ever || sent+Interval < t) {
			return f
		}

		break
	}

	return nil
}

// hidesOverdue reports whether an endpoint answered "valid" although it must have known that the
// issuer heartbeat was overdue at the time that s claims. A document that is older than c cannot
// have missed its revocation.
func (w *World) hidesOverdue(n *Node, c Credential, s Statement) bool {
	f := w.overdueInterval(c, s.AsOf)
	return f != nil &&
		s.Says == Valid &&
		!s.EventsOnly &&
		((s.Live && n.knows[f]) || (f.AcknowledgedBefore(s.AsOf) && c.Issued < s.AsOf))
}

// WhenOverdue returns what becomes of the answers that Healed gives about c if its authority's
// heartbeat is overdue now. Nothing is valid, and a final status still applies. A suspension may
// have been lifted.
func (w *World) WhenOverdue(c Credential, healed Answer, now int64) Answer {
	if w.overdueInterval(c, now) == nil {
		return healed
	}

	if slices.ContainsFunc(w.facts, func(f *Fact) bool {
		return (f.About == c.Licence || f.About == c.Shows) && f.Status == "suspended"
	}) {
		healed |= Unknown
	}

	return worst(healed, Unknown)
}

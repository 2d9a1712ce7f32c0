package model

import "slices"

// HeartbeatIntervalSeconds is every authority's heartbeat interval.
const HeartbeatIntervalSeconds = 40

// RecordHeartbeat records that an authority has sent an issuer heartbeat. It may or may not arrive.
func (w *World) RecordHeartbeat(authority string, now int64) {
	if w.lastHeartbeatAt == nil {
		w.lastHeartbeatAt = map[string]int64{}
	}

	w.lastHeartbeatAt[authority] = now
}

// StopSource records the last heartbeat of an additional source of an authority. That heartbeat is
// known to have arrived.
func (w *World) StopSource(authority string, now int64) {
	if w.stoppedSources == nil {
		w.stoppedSources = map[string]int64{}
	}

	w.stoppedSources[authority] = now
}

// RetireSource records that the authority has asked to retire its stopped source.
func (w *World) RetireSource(authority string) { delete(w.stoppedSources, authority) }

// overdueInterval returns the fact that sets the heartbeat interval of c's authority, if the
// interval is in force and no heartbeat that was ever sent satisfies it at time t. Otherwise it
// returns nil.
func (w *World) overdueInterval(c Credential, t int64) *Fact {
	for _, f := range slices.Backward(w.facts) {
		if f.Kind != HeartbeatInterval || f.Subject != c.Authority {
			continue
		}

		sentAt, wasSent := w.lastHeartbeatAt[c.Authority]
		if stoppedAt, stopped := w.stoppedSources[c.Authority]; stopped {
			sentAt = min(sentAt, stoppedAt)
		}

		if f.Status == "made" && (!wasSent || sentAt+HeartbeatIntervalSeconds < t) {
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
	if f == nil || s.Answer != Valid || s.EventsOnly {
		return false
	}

	isKnownToNode := s.IsLive && n.knownFacts[f]
	return isKnownToNode || (f.AcknowledgedBefore(s.AsOf) && c.IssuedAt < s.AsOf)
}

// WhenOverdue returns what becomes of the answers that HealedAnswers gives about c if its
// authority's heartbeat is overdue now. Nothing is valid, and a final status still applies. A
// suspension may have been lifted.
func (w *World) WhenOverdue(c Credential, healedAnswer Answer, now int64) Answer {
	if w.overdueInterval(c, now) == nil {
		return healedAnswer
	}

	if slices.ContainsFunc(w.facts, func(f *Fact) bool {
		return slices.ContainsFunc([]string{c.Licence, c.ShownLicence, c.EarlierRevision}, f.reaches) &&
			f.Status == "suspended"
	}) {
		healedAnswer |= Unknown
	}

	return worst(healedAnswer, Unknown)
}

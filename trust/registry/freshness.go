package registry

import (
	"cmp"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Freshness is how old evidence is. A higher value is worse.
type Freshness uint8

// The degrees of freshness.
const (
	Fresh       Freshness = iota // within the province's time limits
	Stale                        // older, but within the grace period; a verifier may accept it
	Expired                      // past the grace period
	Unavailable                  // no usable list, no head, or an incomplete log
)

// String returns the degree's name.
func (f Freshness) String() string {
	switch f {
	case Fresh:
		return "fresh"
	case Stale:
		return "stale"
	case Expired:
		return "expired"
	}

	return "unavailable"
}

// An EvidencePart is the part of the evidence that determines its age.
type EvidencePart uint8

// The parts of the evidence.
const (
	PartNone              EvidencePart = iota // nothing is old
	PartNationalList                          // the national list, by its nextUpdate
	PartNationalFork                          // two national lists with the same number
	PartNewerNationalList                     // this province's head, or many heads, name a newer national list
	PartListKeys                              // the keys that signed the trust list, which are no longer listed
	PartTrustList                             // the trust list, by its nextUpdate
	PartHead                                  // the head, by its age
	PartEquivocation                          // the province contradicted itself
	PartFormat                                // the rules in force, which this node does not know
	PartClusterSplit                          // the cluster's state, on which its nodes disagree
	PartCatchingUp                            // the cluster's state, which this node has not reached since its start
	PartRecovering                            // data that the cluster may have lost
	PartDiverged                              // the log, which is not the one that the national list names
	PartEpoch                                 // the head, which belongs to an earlier epoch
)

// String returns the part's name.
func (p EvidencePart) String() string {
	switch p {
	case PartNationalList:
		return "national list"
	case PartNationalFork:
		return "contested national list"
	case PartNewerNationalList:
		return "newer national list seen"
	case PartListKeys:
		return "trust list, signed by keys that are no longer listed"
	case PartTrustList:
		return "trust list"
	case PartHead:
		return "head"
	case PartEpoch:
		return "head of an earlier epoch"
	case PartEquivocation:
		return "equivocation"
	case PartFormat:
		return "format version that this node does not read"
	case PartClusterSplit:
		return "the nodes of the cluster disagree"
	case PartCatchingUp:
		return "the node has not caught up with its cluster"
	case PartRecovering:
		return "the cluster is recovering"
	case PartDiverged:
		return "the log differs from the one that the national list names"
	}

	return "none"
}

// An Age says how old evidence is and which part is the oldest.
type Age struct {
	Freshness  Freshness
	Part       EvidencePart // the least fresh part; ties go to the first in the order of the constants
	StaleSince trust.Time   // when that part stopped being fresh; zero if not applicable
}

func (a *Age) takeWorse(b Age) {
	if b.Freshness > a.Freshness {
		*a = b
	}
}

// NationalAge returns how old v's national list is at now.
func (v *View) NationalAge(now trust.Time) Age {
	if v.National == nil {
		return Age{Freshness: Unavailable, Part: PartNationalList}
	}

	if v.UnsupportedFormatVersion() > 0 {
		return Age{Freshness: Unavailable, Part: PartFormat}
	}

	l := &v.National.List
	age := computeAge(PartNationalList, l.NextUpdate, l.Policy.Clocks.Grace, now)
	if v.IsContested {
		age.takeWorse(Age{Freshness: Stale, Part: PartNationalFork})
	}

	if v.newerNationalExists {
		age.takeWorse(Age{Freshness: Stale, Part: PartNewerNationalList})
	}

	return age
}

// Age returns the worst age of the national list and the province's trust list and head at now.
//   - A head is stale after maxHeadAge and a list after its nextUpdate. Both expire after an
//     additional grace period.
//   - A head that names an unknown newer national list makes only its own province stale (but see
//     NewerNationalSequence).
//   - The final data of a withdrawn province does not age, because no head after its lastHead is
//     accepted.
//   - An equivocating province is at best stale and ages by its last undisputed head.
//   - A trust list whose keys were revoked is unavailable, and so is a head whose log is missing.
//   - Data that may be incomplete on this node is unavailable: see CheckLogComplete.
//   - A head of an earlier epoch is unavailable. The new epoch may have truncated leaves that the
//     province has yet to publish again.
func (v *View) Age(province trust.Province, now trust.Time) Age {
	age := v.NationalAge(now)
	state := v.Provinces[province]
	if state == nil || state.Entry == nil || v.National == nil {
		age.takeWorse(Age{Freshness: Unavailable, Part: PartTrustList})
		return age
	}

	if cause := v.missingDataCause(state); cause != PartNone {
		return Age{Freshness: Unavailable, Part: cause}
	}

	age.takeWorse(state.dataAge(v.National.List.Policy, now))
	if state.Head != nil && state.votesForNewerNationalList(state.Head, v.National) {
		age.takeWorse(Age{Freshness: Stale, Part: PartNewerNationalList})
	}

	return age
}

// dataAge returns the age of the province's trust list or head, whichever is worse.
func (p *Province) dataAge(policy national.Policy, now trust.Time) Age {
	if p.List == nil {
		return Age{Freshness: Unavailable, Part: PartTrustList}
	}

	if p.Head == nil {
		return Age{Freshness: Unavailable, Part: PartHead}
	}

	if !p.HasUsableList() {
		return Age{Freshness: Unavailable, Part: PartListKeys}
	}

	if p.Head.Epoch != p.Entry.Epoch {
		return Age{Freshness: Unavailable, Part: PartEpoch}
	}

	if p.isMissingLeaves() {
		return Age{Freshness: Unavailable, Part: PartHead}
	}

	if p.isAtLastHead() || (p.Equivocation == nil && p.isPastLastHead()) {
		return Age{}
	}

	clocks := p.Entry.EffectiveClocks(policy)
	age := computeAge(PartTrustList, p.List.NextUpdate, clocks.Grace, now)
	age.takeWorse(computeAge(PartHead, p.Head.Head.Issued.Add(seconds(clocks.MaxHeadAge)), clocks.Grace, now))
	if p.Equivocation != nil {
		age.takeWorse(Age{Freshness: Stale, Part: PartEquivocation})
	}

	return age
}

// isMissingLeaves reports whether the stored log is shorter than the one that the head pins, so
// that a missing event proves nothing.
func (p *Province) isMissingLeaves() bool { return p.Log.Size < p.Head.Log.Size }

// HasUsableList reports whether p's trust list is usable: a head pins it, its signers are still
// listed, and it is not corrupt.
func (p *Province) HasUsableList() bool {
	return p != nil && p.Entry != nil && p.List != nil && p.Head != nil && !p.ListKeysRevoked &&
		p.List.CorruptionErr() == nil
}

// isAtLastHead reports whether p is withdrawn and its head is the last one that counts.
func (p *Province) isAtLastHead() bool {
	lastHead := p.Entry.LastHead
	if p.Entry.InCompromisedEpoch() {
		lastHead = &p.Entry.Compromised.Head
	}

	return p.Entry.Status == national.Withdrawn && lastHead != nil && lastHead.Digest == p.Head.Digest
}

// isPastLastHead reports whether p is withdrawn and its head is later than its lastHead. This
// happens in its own cluster and in clusters that accepted a later head before the withdrawal. They
// never receive lastHead, but a later head pins everything that lastHead pinned.
func (p *Province) isPastLastHead() bool {
	lastHead := p.Entry.LastHead
	return p.Entry.Status == national.Withdrawn &&
		lastHead != nil &&
		p.Head.Epoch == lastHead.Epoch &&
		p.Head.Sequence > lastHead.Sequence
}

// computeAge returns the age of data that is fresh up to and including freshUntil.
func computeAge(part EvidencePart, freshUntil trust.Time, graceSeconds int, now trust.Time) Age {
	switch {
	case now <= freshUntil:
		return Age{}
	case now <= freshUntil.Add(seconds(graceSeconds)):
		return Age{Freshness: Stale, Part: part, StaleSince: freshUntil}
	}

	return Age{Freshness: Expired, Part: part, StaleSince: freshUntil}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// UnsupportedFormatVersion returns the format version in force if this node does not implement it,
// and 0 otherwise. The node must then give no verdicts, because outdated rules could accept a
// forgery or reject a genuine credential.
func (v *View) UnsupportedFormatVersion() int {
	if v == nil || v.National == nil ||
		v.National.Policy.FormatVersion <= cmp.Or(v.MaxFormatVersion, national.NewestFormatVersion) {
		return 0
	}

	return v.National.Policy.FormatVersion
}

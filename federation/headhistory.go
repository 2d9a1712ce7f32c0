package federation

import "time"

// A headNumber orders the heads of one province. The zero value precedes every head.
type headNumber struct{ epoch, sequence uint64 }

func (n headNumber) isBefore(other headNumber) bool {
	if n.epoch != other.epoch {
		return n.epoch < other.epoch
	}

	return n.sequence < other.sequence
}

// A headState says whether a peer keeps up with the heads of one province.
type headState uint8

const (
	headUndecided headState = iota // this node has nothing to compare the peer's head with
	headRecent
	headMissing // the peer has no head, or an older one than this node held maxHeadAge earlier
)

// samplesPerMaxHeadAge bounds the length of a headHistory, however often a province signs heads.
const samplesPerMaxHeadAge = 32

// A headHistory remembers which heads of one province this node has held during the last maxHeadAge.
// A summary gives only the number of a head, and not its time. All samples belong to one epoch, and
// to one period in which the province was always fresh at this node.
type headHistory struct {
	maxHeadAge time.Duration
	samples    []headSample // oldest first; only the first can be maxHeadAge old
}

type headSample struct {
	head   headNumber
	heldAt time.Time
}

// add records that this node holds the given fresh head at time now.
func (h *headHistory) add(head headNumber, now time.Time) {
	if !h.isContinuedBy(head, now) {
		h.samples = []headSample{{head, now}}
		return
	}

	if now.Sub(h.samples[len(h.samples)-1].heldAt) >= h.maxHeadAge/samplesPerMaxHeadAge {
		h.samples = append(h.samples, headSample{head, now})
	}

	for len(h.samples) > 1 && now.Sub(h.samples[1].heldAt) >= h.maxHeadAge {
		h.samples = h.samples[1:]
	}
}

func (h *headHistory) isContinuedBy(head headNumber, now time.Time) bool {
	if len(h.samples) == 0 {
		return false
	}

	last := h.samples[len(h.samples)-1]
	if now.Sub(last.heldAt) > h.maxHeadAge {
		return false // the process was paused, so the samples are too old to vouch for a peer
	}

	return head.epoch == last.head.epoch
}

// judge returns the state of a peer that holds peerHead at time now. Call add with the same time
// first.
func (h headHistory) judge(peerHead headNumber, now time.Time) headState {
	if len(h.samples) == 0 {
		return headUndecided // the province is stale at this node too
	}

	oldest := h.samples[0]
	if !peerHead.isBefore(oldest.head) {
		return headRecent
	}

	if now.Sub(oldest.heldAt) < h.maxHeadAge {
		return headUndecided // this node has just started, or has just begun to receive the province
	}

	return headMissing
}

package backlog

import (
	"slices"
	"time"
)

const (
	// targetDelay is the confirmation delay that the window aims for. A revocation may have to wait
	// for the previous head and then for its own, so twice this delay plus the spacing of heads
	// must fit into 10 s.
	targetDelay = 3 * time.Second
	// totalBacklogBytes is the total backlog from all other provinces that a province is assumed to
	// cope with. A sender's share of it is that sender's initial window.
	totalBacklogBytes = 256 << 10
	// unconfirmedTTL is how long an unconfirmed write counts towards the backlog. Other provinces
	// can therefore slow the local province down, but never stop it.
	unconfirmedTTL = 30 * time.Second
	// maxCommittingBytes bounds the admitted bytes that wait for Raft, so that writes queue here,
	// where revocations can overtake them.
	maxCommittingBytes = 4 << 20
)

// Progress is the part of the local log that the other provinces have confirmed.
type Progress struct {
	Epoch            uint64
	ConfirmedLogSize uint64 // number of confirmed leaves
	ProvinceCount    int    // participating provinces; if 0, confirmations do not limit writes
}

// A logPosition identifies a logged write by its first event.
type logPosition struct {
	leafIndex  uint64
	firstEvent uint32
}

// An unconfirmedWrite is a logged write that is awaiting confirmation.
type unconfirmedWrite struct {
	Write
	logPosition
	admittedAt time.Time
}

// A confirmation summarizes the writes that one poll found to be confirmed.
type confirmation struct {
	confirmedAt time.Time
	bytes       int
	delay       time.Duration // delay of the oldest write
}

// A window accounts for writes from their admission to their confirmation.
type window struct {
	progress             Progress
	unconfirmedWrites    []unconfirmedWrite
	unconfirmedPositions map[logPosition]bool
	confirmations        []confirmation // within the last targetDelay
	confirmedBytes       int            // total size of confirmations
	// isLate reports that the last confirmation took longer than targetDelay, and that the window
	// has not been idle since.
	isLate bool

	unconfirmedBytes int            // admitted and unconfirmed
	committingBytes  int            // the part of unconfirmedBytes that is not yet logged
	urgentBytes      int            // the part of unconfirmedBytes that is in small revocations
	smallWriteCounts map[string]int // number of unconfirmed small writes by authority
}

func (w *window) provinceShareBytes() int {
	return totalBacklogBytes / max(1, w.progress.ProvinceCount)
}

// limitBytes returns the backlog size at which large writes must wait. Late confirmations show that
// the assumed share is too large.
func (w *window) limitBytes() int {
	if w.isLate {
		return max(1, w.confirmedBytes)
	}

	return max(w.provinceShareBytes(), w.confirmedBytes)
}

// canAdmit reports whether write may be admitted. The last write may exceed a limit, so that no
// batch is too large to pass.
func (w *window) canAdmit(write Write) bool {
	if (write.isSmall && (w.smallWriteCounts[write.authority] == 0 || w.unconfirmedBytes < w.provinceShareBytes())) ||
		(write.rank() == rankSmallRevocation && w.urgentBytes < w.provinceShareBytes()) {
		return true
	}

	return w.committingBytes < maxCommittingBytes &&
		(w.progress.ProvinceCount == 0 || (w.unconfirmedBytes < w.limitBytes() && w.oldestAge() < targetDelay))
}

// adjustTotals adds write to the totals if sign is 1, and subtracts it if sign is -1.
func (w *window) adjustTotals(write Write, sign int) {
	w.unconfirmedBytes += sign * write.bytes
	if write.rank() == rankSmallRevocation {
		w.urgentBytes += sign * write.bytes
	}

	if write.isSmall {
		if w.smallWriteCounts[write.authority] += sign; w.smallWriteCounts[write.authority] == 0 {
			delete(w.smallWriteCounts, write.authority)
		}
	}
}

// track starts tracking write if it needs a confirmation, and reports whether it does. A repeated
// write does not: it costs the receivers nothing, and would widen the window beyond what they can
// accept.
func (w *window) track(write unconfirmedWrite) bool {
	if w.progress.ProvinceCount == 0 || write.leafIndex < w.progress.ConfirmedLogSize ||
		w.unconfirmedPositions[write.logPosition] {
		return false
	}

	w.unconfirmedWrites = append(w.unconfirmedWrites, write)
	w.unconfirmedPositions[write.logPosition] = true
	return true
}

// advance removes the writes that are confirmed or expired. A new epoch renumbers the leaves and so
// removes all writes.
func (w *window) advance(progress Progress, now time.Time) {
	mustReset := progress.ProvinceCount == 0 || progress.Epoch != w.progress.Epoch
	w.progress = progress
	newConfirmation := confirmation{confirmedAt: now}
	w.unconfirmedWrites = slices.DeleteFunc(w.unconfirmedWrites, func(write unconfirmedWrite) bool {
		if age := now.Sub(write.admittedAt); !mustReset && age < unconfirmedTTL {
			if write.leafIndex >= progress.ConfirmedLogSize {
				return false
			}

			// A late confirmation proves a lower rate.
			newConfirmation.bytes += int(float64(write.bytes) * targetDelay.Seconds() / max(age, targetDelay).Seconds())
			newConfirmation.delay = max(newConfirmation.delay, age)
		}

		w.adjustTotals(write.Write, -1)
		delete(w.unconfirmedPositions, write.logPosition)
		return true
	})

	if newConfirmation.bytes > 0 {
		w.confirmations = append(w.confirmations, newConfirmation)
		w.confirmedBytes += newConfirmation.bytes
		w.isLate = newConfirmation.delay > targetDelay
	}

	for len(w.confirmations) > 0 && now.Sub(w.confirmations[0].confirmedAt) >= targetDelay {
		w.confirmations, w.confirmedBytes = w.confirmations[1:], w.confirmedBytes-w.confirmations[0].bytes
	}

	if w.unconfirmedBytes == 0 && len(w.confirmations) == 0 {
		w.isLate = false
	}
}

// oldestAge returns the time since the first unconfirmed write was admitted.
func (w *window) oldestAge() time.Duration {
	if len(w.unconfirmedWrites) == 0 {
		return 0
	}

	return time.Since(w.unconfirmedWrites[0].admittedAt)
}

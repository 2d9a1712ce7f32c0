package head

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/probe"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// MaxHeadsPerSecond is the number of heads that a province may sign per second.
const MaxHeadsPerSecond = 10

// CheckFollows checks that d may be accepted as the province's newest head at time now. prev is the
// head that was accepted last, or nil. The caller must have verified the signature. d may equal prev.
//
// A signature does not show that a head is current: any peer can replay an old one, and an attacker
// who has the head key can sign any head. The checks are those of a TUF client:
//
//   - d must be in the epoch that the national list names, and not dated in the future, or it would
//     stay fresh for too long.
//   - If the province is withdrawn or its keys were stolen, the national list names the last head
//     that counts (see checkLastHead).
//   - Within an epoch, nothing may go back or contradict prev, or a replay could undo a revocation.
//     That holds even if prev has expired.
//   - The first head of an epoch has no predecessor, so its log is compared with the state at which
//     the national list starts the epoch.
//   - The sequence may rise only in step with time (see checkSequenceRate). For the first head of
//     an epoch, that time counts from when the province joined the federation.
//
// CheckFollows does not check that a larger log extends the log of prev. That requires the new
// leaves, from which the caller recomputes the root.
//
// Refusals: ForeignProvince, WrongEpoch, FromFuture, Rollback (a number or time below prev's, or a
// log below the epoch's start), Equivocation (see Contradicts), FastForward, RootMismatch (wrong
// root at the epoch's start), WrongSuccession and DigestMismatch (the heads of a withdrawn province
// end with lastHead; a compromised epoch has only its pinned head).
func (d *Document) CheckFollows(
	prev *Document,
	nationalEntry *national.Province,
	now trust.Time,
	policy national.Policy,
) error {
	probe.Record(probe.StepSuccession, d.envelope.Payload)
	switch {
	case d.Province != nationalEntry.Code:
		return trust.Refuse(trust.ForeignProvince, "the head belongs to %s, expected %s",
			d.Province, nationalEntry.Code)
	case d.Epoch != nationalEntry.Epoch:
		return trust.Refuse(trust.WrongEpoch, "the head of %s is in epoch %d, expected epoch %d",
			d.Province, d.Epoch, nationalEntry.Epoch)
	case d.Issued > now+trust.Time(policy.Skew):
		return trust.Refuse(trust.FromFuture, "head %d of %s is dated in the future: %s is more than %d s after %s",
			d.Sequence, d.Province, d.Issued, policy.Skew, now)
	}

	if err := d.checkLastHead(nationalEntry); err != nil {
		return err
	}

	if prev != nil && prev.Province != d.Province {
		return trust.Refuse(trust.ForeignProvince, "the head belongs to %s, expected %s", d.Province, prev.Province)
	}

	if prev != nil && prev.Epoch > d.Epoch {
		return trust.Refuse(trust.Rollback, "the head of %s is in epoch %d, earlier than the accepted epoch %d",
			d.Province, d.Epoch, prev.Epoch)
	}

	if prev != nil && prev.Epoch == d.Epoch {
		return d.checkFollowsInEpoch(prev)
	}

	if err := d.checkLogContinuesFrom(nationalEntry.LogState); err != nil {
		return err
	}

	return d.checkSequenceRate(0, nationalEntry.JoinedAt())
}

// checkFollowsInEpoch compares d with a head of the same epoch. It looks for a contradiction first:
// an older head that agrees with prev is only late, but one that contradicts prev proves
// equivocation, and must not be dismissed as a rollback.
func (d *Document) checkFollowsInEpoch(prev *Document) error {
	if d.Digest == prev.Digest {
		return nil
	}

	if reason, ok := Contradicts(prev, d); ok {
		return trust.Refuse(trust.Equivocation, "%s: %s", d.Province, reason)
	}

	switch {
	case d.Sequence < prev.Sequence:
		return trust.Refuse(trust.Rollback, "head %d of %s is older than the accepted head %d",
			d.Sequence, d.Province, prev.Sequence)
	case d.Issued < prev.Issued:
		return trust.Refuse(trust.Rollback, "head %d of %s was issued at %s, before the accepted head %d (%s)",
			d.Sequence, d.Province, d.Issued, prev.Sequence, prev.Issued)
	case d.NationalList.Sequence < prev.NationalList.Sequence:
		return trust.Refuse(trust.Rollback,
			"head %d of %s names national list %d, but the accepted head already names list %d",
			d.Sequence, d.Province, d.NationalList.Sequence, prev.NationalList.Sequence)
	}

	return d.checkSequenceRate(prev.Sequence, prev.Issued)
}

// checkSequenceRate prevents TUF's fast-forward attack. An attacker who has the head key could sign
// the largest sequence number, after which every honest head would be a rollback. The sequence may
// therefore exceed prevSequence by at most MaxHeadsPerSecond for each second after startTime.
// Signed times have no fractions and two honest heads may share a second, so a partial second
// counts as a whole one.
func (d *Document) checkSequenceRate(prevSequence uint64, startTime trust.Time) error {
	elapsedSeconds := uint64(max(0, d.Issued-startTime)) + 1
	if increase := d.Sequence - prevSequence; increase > MaxHeadsPerSecond*elapsedSeconds {
		return trust.Refuse(trust.FastForward,
			"the sequence increases too fast: head %d of %s is %d above %d, but the limit is %d in %d s",
			d.Sequence, d.Province, increase, prevSequence, MaxHeadsPerSecond*elapsedSeconds, elapsedSeconds)
	}

	return nil
}

// checkLogContinuesFrom checks that an epoch's log continues the state in the national list.
func (d *Document) checkLogContinuesFrom(epochStart *national.LogState) error {
	switch {
	case epochStart == nil:
		return nil
	case d.Log.Size < epochStart.Size:
		return trust.Refuse(trust.Rollback,
			"log of %s: size is %d, must be at least %d, its size at the start of epoch %d",
			d.Province, d.Log.Size, epochStart.Size, d.Epoch)
	case d.Log.Size == epochStart.Size && d.Log.Root != epochStart.Root:
		return trust.Refuse(trust.RootMismatch, "log of %s: root is %s at the start of epoch %d, expected %s",
			d.Province, d.Log.Root.Short(), d.Epoch, epochStart.Root.Short())
	}

	return nil
}

// CompromiseEntry returns the entry of the national list that makes d the last head that counts.
func (d *Document) CompromiseEntry() national.Compromise {
	return national.Compromise{
		Head:      national.HeadRef{Epoch: d.Epoch, Sequence: d.Sequence, Digest: d.Digest},
		TrustList: d.TrustList.Digest,
		Log:       d.Log,
	}
}

// checkLastHead applies the limit that the national list sets on a province's heads. A withdrawn
// province still has its keys, and could go on signing, so its heads end with the one that the list
// names. After a theft of its keys, only the pinned head is accepted. Even a head with a lower
// number could come from the attacker.
func (d *Document) checkLastHead(nationalEntry *national.Province) error {
	lastHead := nationalEntry.LastHead
	switch compromise := nationalEntry.Compromised; {
	case nationalEntry.InCompromisedEpoch() && d.CompromiseEntry() != *compromise:
		return trust.Refuse(trust.WrongSuccession,
			"cannot accept head %d of %s: the province is compromised, so only head %d (%s) counts",
			d.Sequence, d.Province, compromise.Head.Sequence, compromise.Head.Digest.Short())
	case nationalEntry.InCompromisedEpoch():
		return nil
	case lastHead == nil || d.Sequence < lastHead.Sequence:
		return nil
	case d.Sequence > lastHead.Sequence:
		return trust.Refuse(trust.WrongSuccession,
			"cannot accept head %d of %s: the province is withdrawn, and its last head is %d",
			d.Sequence, d.Province, lastHead.Sequence)
	case d.Digest != lastHead.Digest:
		return trust.Refuse(trust.DigestMismatch, "last head %d of %s has digest %s, expected %s",
			d.Sequence, d.Province, d.Digest, lastHead.Digest)
	}

	return nil
}

// Contradicts reports whether two heads of one province and epoch cannot both come from an honest
// cluster, and why. Such a cluster signs each sequence number once, and its trust list version and
// log size only grow. So two heads contradict each other if they have the same sequence and
// different payloads, if the later one has a lower list version or log size, or if they pin
// different contents under the same version or size.
//
// Two logs of different sizes may also have forked, but the heads alone do not show that; see
// package evidence. The order of a and b does not matter. The caller verifies the signatures.
func Contradicts(a, b *Document) (reason string, ok bool) {
	if a.Province != b.Province || a.Epoch != b.Epoch || a.Digest == b.Digest {
		return "", false
	}

	if a.Sequence > b.Sequence {
		a, b = b, a
	}

	switch {
	case a.Sequence == b.Sequence:
		return fmt.Sprintf("two heads %d: %s and %s", a.Sequence, a.Digest, b.Digest), true
	case b.TrustList.Number < a.TrustList.Number:
		return fmt.Sprintf("head %d pins trust list %d, head %d the lower %d",
			a.Sequence, a.TrustList.Number, b.Sequence, b.TrustList.Number), true
	case b.TrustList.Number == a.TrustList.Number && b.TrustList.Digest != a.TrustList.Digest:
		return fmt.Sprintf("heads %d and %d pin two trust lists %d: %s and %s",
			a.Sequence, b.Sequence, a.TrustList.Number, a.TrustList.Digest, b.TrustList.Digest), true
	case b.Log.Size < a.Log.Size:
		return fmt.Sprintf("head %d pins log size %d, head %d the smaller %d",
			a.Sequence, a.Log.Size, b.Sequence, b.Log.Size), true
	case b.Log.Size == a.Log.Size && b.Log.Root != a.Log.Root:
		return fmt.Sprintf("heads %d and %d pin two roots of log size %d: %s and %s",
			a.Sequence, b.Sequence, a.Log.Size, a.Log.Root, b.Log.Root), true
	}

	return "", false
}

package list

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// CheckSigned verifies that a threshold of the province's list keys signed d in the current epoch.
// Refusals: ForeignProvince, WrongEpoch, ThresholdMissed.
func (d *Document) CheckSigned(nationalEntry *national.Province) error {
	if d.Province != nationalEntry.Code {
		return trust.Refuse(trust.ForeignProvince, "the trust list belongs to %s, expected %s",
			d.Province, nationalEntry.Code)
	}

	if d.Epoch != nationalEntry.Epoch {
		return trust.Refuse(trust.WrongEpoch, "the trust list of %s is in epoch %d, expected epoch %d",
			d.Province, d.Epoch, nationalEntry.Epoch)
	}

	return d.CheckSignersListed(nationalEntry)
}

// CheckSignersListed returns a ThresholdMissed refusal if too few signers of an accepted list are
// still listed. It ignores the epoch, because the previous epoch's list applies until a new one
// arrives.
func (d *Document) CheckSignersListed(nationalEntry *national.Province) error {
	// Each signature hashes the whole payload, and a node checks them at several steps.
	quorum := strconv.Itoa(nationalEntry.ListThreshold)
	for _, k := range nationalEntry.ListKeys {
		quorum += " " + k.Key.ID().String()
	}

	if met := d.envelope.metQuorum.Load(); met != nil && *met == quorum {
		return nil
	}

	if err := CheckSignatures(d.envelope.Envelope, nationalEntry); err != nil {
		return err
	}

	d.envelope.metQuorum.Store(&quorum)
	return nil
}

// CheckSignatures is Document.CheckSignersListed for a list that has not been parsed.
func CheckSignatures(envelope *dsse.Envelope, nationalEntry *national.Province) error {
	return national.CheckThreshold(
		envelope,
		PayloadType,
		nationalEntry.ListKeys,
		nationalEntry.ListThreshold,
		"the list keys of "+string(nationalEntry.Code),
	)
}

// CheckFollows verifies that d may replace prev, the stored list or nil. It also returns nil if d
// equals prev. It verifies no signature.
//
// An older list is still validly signed, and replaying it would restore an anchor that has since
// been withdrawn. So within an epoch neither the version nor the time may decrease, even if prev
// has expired. Unlike national lists, versions may be skipped: the keys that sign a trust list come
// from the national list, so a node that was offline needs only the newest. The link to the
// predecessor can therefore be checked only between consecutive versions. A higher epoch follows
// any lower one and resets all numbers.
//
// Refusals: ForeignProvince, Rollback (a lower epoch, version or time), Equivocation (a different
// list with prev's version), WrongSuccession (the next version names a different predecessor).
func (d *Document) CheckFollows(prev *Document) error {
	if prev == nil {
		return nil
	}

	return d.Summary().CheckFollows(prev.Summary())
}

// CheckFormat returns a Malformed refusal if the list has a member that does not exist in the
// format version in force. Read cannot check this, because a trust list does not state that version.
func (l *List) CheckFormat(versionInForce int) error {
	if versionInForce >= national.SingleSignersVersion {
		return nil
	}

	for i := range l.Anchors {
		if a := &l.Anchors[i]; a.Single {
			return trust.BadField(a.fieldPath()+".single", "requires format version %d", national.SingleSignersVersion)
		}
	}

	return nil
}

// CheckNotFromFuture returns a FromFuture refusal if d was issued more than skew seconds after now.
// A list past its nextUpdate is stale but accepted.
func (d *Document) CheckNotFromFuture(now trust.Time, skew int) error {
	return d.Summary().CheckNotFromFuture(now, skew)
}

// CheckKeepsHistory protects a province from dropping history by mistake when it publishes d after
// prev. The refusal is WrongSuccession.
//
// Old credentials and old log leaves are judged under the newest list. Removing an anchor would leave
// its credentials without an issuer, and removing a key would make the revocations under it stop
// counting. So every anchor must remain, with its certificate, authority and history. Status keys and
// subject keys must remain. Batches that the operator signed for an authority must still count.
//
// Other provinces do not enforce this rule when they receive a list.
func (d *Document) CheckKeepsHistory(prev *Document) error {
	if err := checkKeepsKeys("operatorStatusKeys", prev.OperatorStatusKeys, d.OperatorStatusKeys); err != nil {
		return err
	}

	if err := d.CheckKeepsSubjectKeys(&prev.List); err != nil {
		return err
	}

	anchorsByID := make(map[string]*Anchor, len(d.Anchors))
	operatorSignsFor := make(map[string]bool)
	for i := range d.Anchors {
		a := &d.Anchors[i]
		anchorsByID[a.ID] = a
		operatorSignsFor[a.Authority] = operatorSignsFor[a.Authority] || a.StatusSigner == SignerOperator
	}

	for i := range prev.Anchors {
		oldAnchor := &prev.Anchors[i]
		newAnchor, ok := anchorsByID[oldAnchor.ID]
		if !ok {
			return trust.Refuse(trust.WrongSuccession, "%s was removed; withdraw the anchor instead",
				oldAnchor.fieldPath())
		}

		if err := newAnchor.validateUpdate(oldAnchor); err != nil {
			return err
		}

		if oldAnchor.StatusSigner == SignerOperator && !operatorSignsFor[oldAnchor.Authority] {
			return trust.Refuse(trust.WrongSuccession,
				"%s: its authority must keep an anchor with statusSigner operator, or the operator's batches for it would stop counting",
				oldAnchor.fieldPath())
		}
	}

	return nil
}

// validateUpdate checks that the anchor may replace old. It allows corrections to the start and
// reason of the current status. Past statuses must not change.
func (a *Anchor) validateUpdate(old *Anchor) error {
	oldPeriods := old.statusPeriods()
	newPeriods := a.statusPeriods()
	lastIndex := len(oldPeriods) - 1
	switch {
	case !bytes.Equal(a.Certificate, old.Certificate):
		return trust.Refuse(trust.WrongSuccession,
			"%s: an anchor's certificate cannot change; add the renewed certificate as a new anchor", a.fieldPath())
	case a.Authority != old.Authority:
		return trust.Refuse(trust.WrongSuccession, "%s: an anchor's authority cannot change", a.fieldPath())
	case len(newPeriods) < len(oldPeriods) ||
		!slices.Equal(newPeriods[:lastIndex], oldPeriods[:lastIndex]) ||
		newPeriods[lastIndex].Status != oldPeriods[lastIndex].Status:
		return trust.Refuse(trust.WrongSuccession, "%s: history must keep all earlier statuses, including %s since %s",
			a.fieldPath(), old.Status, old.Since)
	case !old.CompromisedSince.IsZero() && a.CompromisedSince.IsZero():
		return trust.Refuse(trust.WrongSuccession, "%s: compromisedSince cannot be removed", a.fieldPath())
	}

	return checkKeepsKeys(a.fieldPath()+".statusKeys", old.StatusKeys, a.StatusKeys)
}

func checkKeepsKeys(path string, oldKeys, newKeys []StatusKey) error {
	for _, k := range oldKeys {
		if !slices.ContainsFunc(newKeys, func(n StatusKey) bool { return n.Key.Equal(k.Key) }) {
			return trust.Refuse(trust.WrongSuccession, "%s: key %s was removed; set its until field instead",
				path, k.Key.ID().Short())
		}
	}

	return nil
}

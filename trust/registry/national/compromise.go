package national

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// A Compromise pins the last data that counts in an epoch whose keys were stolen. The attacker
// chooses every date that it signs, so no date can separate its data from the province's. A digest
// can: the coordinator names one honest head, which pins one trust list and one state of the log,
// and readers accept no other head of that epoch.
type Compromise struct {
	Head      HeadRef      `json:"head"`
	TrustList trust.Digest `json:"trustList"` // as in that head
	Log       LogState     `json:"log"`       // as in that head
}

// InCompromisedEpoch reports whether only the data that p.Compromised pins counts. The restriction
// ends with the next epoch.
func (p *Province) InCompromisedEpoch() bool {
	return p.Compromised != nil && p.Compromised.Head.Epoch == p.Epoch
}

func (p *Province) checkCompromise() error {
	compromise := p.Compromised
	path := p.fieldPath() + ".compromised"
	switch {
	case compromise == nil:
		return nil
	case compromise.Head.Epoch < 1 || compromise.Head.Sequence < 1:
		return trust.BadField(path, "must name a head")
	case compromise.Head.Epoch > p.Epoch:
		return trust.InconsistentField(path, "epoch is %d, must not exceed the entry's epoch %d",
			compromise.Head.Epoch, p.Epoch)
	case p.InCompromisedEpoch() && p.Status == Admitted:
		return trust.InconsistentField(p.fieldPath(),
			"cannot be admitted in its compromised epoch %d; begin a new epoch first", p.Epoch)
	}

	return compromise.Log.Check(path + ".log")
}

// checkCompromiseFollows verifies that a later list does not undo a compromise. Clusters drop the
// data after the pinned head, so the pin may move to an earlier head, if the theft turns out to be
// older, but never to a later one. The next epoch must begin with the pinned log, which keeps the
// attacker's leaves out, and must replace all list keys and head keys, because any of them may be
// the attacker's. It must not retire them either, or the attacker's receipts would be confirmed.
func (p *Province) checkCompromiseFollows(oldEntry *Province) error {
	oldCompromise := oldEntry.Compromised
	newCompromise := p.Compromised
	isStillListed := func(stolenKey Key) bool {
		return slices.ContainsFunc(slices.Concat(p.ListKeys, p.HeadKeys), func(k Key) bool {
			return k.Key.Equal(stolenKey.Key)
		}) ||
			slices.ContainsFunc(p.RetiredHeadKeys, func(k RetiredKey) bool { return k.Key.Equal(stolenKey.Key) })
	}

	switch {
	case !equalOptional(oldCompromise, newCompromise) && (!p.InCompromisedEpoch() || p.Epoch != oldEntry.Epoch):
		return trust.Refuse(trust.WrongSuccession,
			"%s: the compromised field may only be changed to a head of epoch %d, and not together with a change of epoch",
			p.fieldPath(), oldEntry.Epoch)
	case !oldEntry.InCompromisedEpoch():
		return nil
	case *newCompromise != *oldCompromise && newCompromise.Head.Sequence >= oldCompromise.Head.Sequence:
		return trust.Refuse(trust.WrongSuccession,
			"%s: the last head that counts is %d; only an earlier one may replace it",
			p.fieldPath(), oldCompromise.Head.Sequence)
	case p.Epoch == oldEntry.Epoch:
		return nil
	case !equalOptional(p.LogState, &oldCompromise.Log):
		return trust.Refuse(trust.WrongSuccession,
			"%s: the epoch after a compromise must begin with the pinned log: %s",
			p.fieldPath(), logStateLine(&oldCompromise.Log))
	case slices.ContainsFunc(slices.Concat(oldEntry.ListKeys, oldEntry.HeadKeys), isStillListed):
		return trust.Refuse(trust.WrongSuccession,
			"%s: the epoch after a compromise must replace all list keys and head keys", p.fieldPath())
	}

	return nil
}

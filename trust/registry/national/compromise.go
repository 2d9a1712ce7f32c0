package national

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// A Compromise pins the last data that counts of an epoch whose keys were stolen. The thief chooses
// every date that it signs, so no date can separate its data from the province's. A digest can: the
// coordinator names one honest head, which pins one trust list and one state of the log, and
// readers accept no other head of that epoch.
type Compromise struct {
	Head      HeadRef      `json:"head"`
	TrustList trust.Digest `json:"trustList"` // as in that head
	Log       LogState     `json:"log"`       // as in that head
}

// InCompromisedEpoch reports whether only the data that p.Compromised pins counts. The next epoch
// ends that.
func (p *Province) InCompromisedEpoch() bool {
	return p.Compromised != nil && p.Compromised.Head.Epoch == p.Epoch
}

func (p *Province) checkCompromise() error {
	c := p.Compromised
	at := p.at() + ".compromised"
	switch {
	case c == nil:
		return nil
	case c.Head.Epoch < 1 || c.Head.Sequence < 1:
		return trust.BadField(at, "names no head")
	case c.Head.Epoch > p.Epoch:
		return trust.InconsistentField(at, "epoch %d, want at most the entry's %d", c.Head.Epoch, p.Epoch)
	case p.InCompromisedEpoch() && p.Status == Admitted:
		return trust.InconsistentField(p.at(), "is admitted in its compromised epoch %d; begin a new epoch first", p.Epoch)
	}

	return c.Log.Check(at + ".log")
}

// checkCompromiseFollows verifies that a later list does not undo a compromise. Clusters drop the
// data after the pinned head, so the pin may move to an earlier head, if the theft turns out to be
// older, but never to a later one. The next epoch must begin with the pinned log, which keeps the
// thief's leaves out, and must replace all list keys and head keys, because any of them may be the
// thief's. It must not retire them either, or the thief's receipts would be confirmed.
func (p *Province) checkCompromiseFollows(old *Province) error {
	was := old.Compromised
	is := p.Compromised
	kept := func(stolen Key) bool {
		return slices.ContainsFunc(slices.Concat(p.ListKeys, p.HeadKeys), func(k Key) bool {
			return k.Key.Equal(stolen.Key)
		}) ||
			slices.ContainsFunc(p.RetiredHeadKeys, func(k RetiredKey) bool { return k.Key.Equal(stolen.Key) })
	}

	switch {
	case !equal(was, is) && (!p.InCompromisedEpoch() || p.Epoch != old.Epoch):
		return trust.Refuse(
			trust.WrongSuccession,
			"%s: compromised may change only to a head of epoch %d, and not together with the epoch",
			p.at(), old.Epoch,
		)
	case !old.InCompromisedEpoch():
		return nil
	case *is != *was && is.Head.Sequence >= was.Head.Sequence:
		return trust.Refuse(
			trust.WrongSuccession,
			"%s: the last head that counts is %d; only an earlier one may replace it",
			p.at(), was.Head.Sequence,
		)
	case p.Epoch == old.Epoch:
		return nil
	case !equal(p.LogState, &was.Log):
		return trust.Refuse(
			trust.WrongSuccession,
			"%s: the epoch after a compromise must begin with the pinned log: %s",
			p.at(), logLine(&was.Log),
		)
	case slices.ContainsFunc(slices.Concat(old.ListKeys, old.HeadKeys), kept):
		return trust.Refuse(
			trust.WrongSuccession,
			"%s: the epoch after a compromise must replace all list keys and head keys",
			p.at(),
		)
	}

	return nil
}

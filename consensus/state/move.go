package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// LeaveFederation prepares the state v of a stopped pilot for a different federation, whose national
// list has the given entry for the pilot's province. It adds the changes to b.
//
// The national lists, trust lists and heads are deleted, because the new federation's lists cannot
// vouch for them. Everything else stays in place, so the work does not depend on the size of the
// log. The result is the state that the entry's epoch would produce from this log. The node then
// accepts its pinned list like a new node, and gives no verdicts until it has a trust list.
//
// Refusals: NotReady (no trust list, or a recovery), Contradiction (other members), WrongEpoch,
// DigestMismatch (the entry's log is not a prefix of the local log).
func LeaveFederation(b *store.Batch, v *store.View, entry *national.Province) error {
	m, err := Load(entry.Code, v)
	if err != nil {
		return err
	}

	if err := m.checkCanLeave(v, entry); err != nil {
		return err
	}

	b.Delete(nationalSequenceKey)
	b.DeleteRange(store.NationalListKey(0), store.NationalListEndKey())
	b.Delete(forksKey)
	for _, fork := range m.nationalChain.forks {
		b.Delete(store.ConflictingListKey(fork.Rival))
	}

	code := entry.Code
	deleteLists(b, code)
	b.Delete(store.HeadKey(code))
	b.Delete(store.MinHeadKey(code))
	b.DeleteRange(store.PastHeadKey(code, 0, 0, 0), store.PastHeadKey(code, entry.Epoch, 0, 0))
	b.DeleteRange(store.PastEvidenceRange(code))

	movedProvince := &province{code: code, epoch: entry.Epoch, log: m.provinces[code].log}
	if err := dropPendingData(b, movedProvince); err != nil {
		return err
	}

	movedProvince.save(b)
	return nil
}

func (m *Machine) checkCanLeave(r store.Reader, entry *national.Province) error {
	p := m.provinces[entry.Code]
	switch {
	case p == nil || (p.list == nil && p.log.tree.Size() == 0):
		return trust.Refuse(trust.NotReady,
			"the node started from a different national list, and has no trust list; if the coordinator discarded that national list, rename the data directory and install the bundle again")
	case len(m.provinces) > 1:
		return trust.Refuse(trust.Contradiction,
			"the node's federation has other members, so the province cannot leave it; install a bundle of that federation")
	case p.list == nil || m.recovery.isActive() || p.log.diverged:
		return trust.Refuse(trust.NotReady,
			"the node's status log may be incomplete; follow the advice of `hutong doctor` before you move")
	case entry.Epoch <= p.epoch || entry.LogState == nil:
		return trust.Refuse(trust.WrongEpoch,
			"the bundle's national list has epoch %d for this province, but must have an epoch above %d; install the bundle that `hutong province move` wrote last",
			entry.Epoch, p.epoch)
	}

	isPrefix, err := p.log.hasPrefix(r, *entry.LogState)
	if err != nil {
		return err
	}

	if !isPrefix {
		return trust.Refuse(trust.DigestMismatch,
			"the national list does not continue this node's status log; run `hutong province move` again, and ask the coordinator to admit the new move.json")
	}

	return nil
}

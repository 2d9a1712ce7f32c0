package federation

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// maxConfirmations bounds the confirmations of one target. A leaf before the oldest confirmation
// gets that confirmation's time.
const maxConfirmations = 1024

// A confirmation is the time at which a target first confirmed a size of the own log.
type confirmation struct {
	epoch, size uint64
	at          time.Time
}

// confirm records that the target has accepted doc. The caller holds pusher.mu.
func (t *target) confirm(doc *head.Document) {
	t.owing = time.Time{}
	t.refusedIn = 0
	confirmations := t.confirmations
	if n := len(confirmations); n > 0 {
		if last := confirmations[n-1]; last.epoch != doc.Epoch {
			confirmations = nil
		} else if last.size >= doc.Log.Size {
			return
		}
	}

	confirmations = append(confirmations, confirmation{doc.Epoch, doc.Log.Size, time.Now()})
	t.confirmations = confirmations[max(0, len(confirmations)-maxConfirmations):]
}

// Confirmations returns the provinces that have confirmed a head that pins at least size leaves of
// the own log, each with a time by which it had done so. Only the leader hears from all provinces.
// A new leader learns their state with its first push.
func (n *Node) Confirmations(epoch, size uint64) map[trust.Province]time.Time {
	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	pins := func(m confirmation) bool { return m.epoch == epoch && m.size >= size }
	confirmed := map[trust.Province]time.Time{}
	for to, t := range n.pusher.targets {
		if i := slices.IndexFunc(t.confirmations, pins); i >= 0 {
			confirmed[to] = t.confirmations[i].at
		}
	}

	return confirmed
}

// confirmTimeout is how long a province may leave all heads unconfirmed before Progress ignores it.
const confirmTimeout = time.Minute

// stillWorking records that the target spent a whole push on fetching and accepting. It keeps
// taking part: if Progress ignored the provinces that are far behind, writers would have no limit
// and could keep them behind.
func (p *pusher) stillWorking(t *target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !t.owing.IsZero() {
		t.owing = time.Now()
	}
}

// confirmedSize returns the number of leaves of the own log that the target has confirmed. The
// caller holds pusher.mu.
func (t *target) confirmedSize(epoch uint64) uint64 {
	if n := len(t.confirmations); n > 0 {
		if last := t.confirmations[n-1]; last.epoch == epoch {
			return last.size
		}
	}

	return 0
}

// Progress returns how many leaves of the own log the other provinces have confirmed, and how many
// provinces take part. A province takes part while it is connected and confirms or fetches heads.
// The slowest third of them, and at least one of two, is ignored: a minority can neither hold the
// result back nor raise it. On a follower no province takes part.
func (n *Node) Progress(epoch uint64) (size uint64, provinces int) {
	if !n.cfg.Registry.Leading() {
		return 0, 0
	}

	admitted := n.net.Admitted()
	var sizes []uint64
	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	for _, code := range admitted.Targets {
		t := n.pusher.target(code)
		if (t.owing.IsZero() || time.Since(t.owing) < confirmTimeout) &&
			slices.ContainsFunc(admitted.ByProvince[code], n.net.Connected) {
			sizes = append(sizes, t.confirmedSize(epoch))
		}
	}

	if len(sizes) == 0 {
		return 0, 0
	}

	slices.Sort(sizes)
	return sizes[(len(sizes)+1)/3], len(sizes)
}

// unconfirmed returns, on the leader, the number of own leaves that each other province has not
// confirmed.
func (n *Node) unconfirmed() map[trust.Province]uint64 {
	_, own := lookup(n.cfg.Registry, n.cfg.Own)
	if own == nil || own.Head == nil || !n.cfg.Registry.Leading() {
		return nil
	}

	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	leaves := map[trust.Province]uint64{}
	log := own.Head.Log
	for _, code := range n.net.Admitted().Targets {
		leaves[code] = log.Size - min(log.Size, n.pusher.target(code).confirmedSize(own.Head.Epoch))
	}

	return leaves
}

package federation

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
)

// maxMarks bounds the marks of one log at one target. A leaf before the oldest mark gets that mark's time.
const maxMarks = 1024

// A mark is the time at which a target first confirmed a size of a log.
type mark struct {
	session, generation, size uint64
	at                        time.Time
}

// mark records that the target has adopted doc. The caller holds pusher.mu.
func (t *target) mark(doc *head.Document) {
	marks := t.marks[doc.Province]
	if n := len(marks); n > 0 {
		if last := marks[n-1]; last.session != doc.Session || last.generation != doc.Log.Generation {
			marks = nil
		} else if last.size >= doc.Log.Size {
			return
		}
	}
	marks = append(marks, mark{doc.Session, doc.Log.Generation, doc.Log.Size, time.Now()})
	t.marks[doc.Province] = marks[max(0, len(marks)-maxMarks):]
}

// Confirmations returns the provinces that have confirmed a head that pins at least size leaves of an own or hosted log, each with a time
// by which it had done so. Only the leader hears from all provinces. A new leader learns their state with its first push.
func (n *Node) Confirmations(code trust.Province, session, generation, size uint64) map[trust.Province]time.Time {
	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()
	pins := func(m mark) bool { return m.session == session && m.generation == generation && m.size >= size }
	confirmed := map[trust.Province]time.Time{}
	for to, t := range n.pusher.targets {
		if i := slices.IndexFunc(t.marks[code], pins); i >= 0 {
			confirmed[to] = t.marks[code][i].at
		}
	}
	return confirmed
}

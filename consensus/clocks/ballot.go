package clocks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// ReadingLife is how long a member's clock is known after it was read: it may be put right or wrong in the meantime.
	ReadingLife = 10 * time.Second
	// steady is how far this node's clock may depart from the time that passed before what was read beside it is read again.
	maxJump = 5 * time.Second
)

// heard is what the clocks of other members showed. The zero value is ready.
type samples struct {
	mu       sync.Mutex
	readings map[string]clockReading // by member id
}

// A clockReading is what the clock of another member showed at a moment of this node's monotonic clock. It no longer counts when this node's
// own clock has been put forward or back since: the other one may have been wrong by as much when it was read, and be right by now.
type clockReading struct {
	theirs time.Time
	own    time.Time // what this node's clock showed
	at     time.Time
}

// note keeps what a member's clock showed between two moments of this node's, after which its own clock shows own. It is wrong by half of
// the time between them at most.
func (k *samples) record(id string, theirs, own, asked, answered time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.readings == nil {
		k.readings = map[string]clockReading{}
	}
	k.readings[id] = clockReading{theirs: theirs, own: own, at: asked.Add(answered.Sub(asked) / 2)}
}

// offsets returns how far the clocks of these members are ahead of now, the reading of this node's clock. Those that have to be read again are
// left out; self is always there, with 0.
func (k *samples) offsets(self string, members []string, now time.Time) map[string]time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	ahead := map[string]time.Duration{}
	for _, id := range members {
		if id == self {
			ahead[id] = 0
			continue
		}
		r, heard := k.readings[id]
		passed := time.Since(r.at)
		if moved := now.Round(0).Sub(r.own.Round(0)) - passed; heard && passed < ReadingLife && moved.Abs() < maxJump {
			ahead[id] = r.theirs.Add(passed).Round(0).Sub(now.Round(0))
		}
	}
	return ahead
}

// A question asks whose clock the cluster may use.
type ballot struct {
	self   string
	ahead  map[string]time.Duration // how far the clock of each voter that was heard is ahead of self's; self has 0
	voters int                      // all, also those that were not heard
	limit  time.Duration            // two clocks that differ by no more agree

	// How far self's clock is behind the median of the other provinces', where that is known.
	behind time.Duration
	known  bool
}

// answer returns the voter whose clock may be used; empty: none. That is one with which a majority of all voters agrees. Where there is no
// such majority, or only one voter, the other provinces decide. Self is preferred, so that leadership moves only when it must.
func (q *ballot) winner() string {
	ids := slices.SortedFunc(maps.Keys(q.ahead), func(a, b string) int { return cmp.Or(q.agreeing(b)-q.agreeing(a), cmp.Compare(a, b)) })
	if _, votes := q.ahead[q.self]; votes {
		ids = slices.Insert(ids, 0, q.self)
	}
	if q.voters > 1 {
		for _, id := range ids {
			if 2*q.agreeing(id) > q.voters {
				return id
			}
		}
	}
	if !q.known {
		if q.voters == 1 {
			return q.self // nobody contradicts it
		}
		return ""
	}
	for _, id := range ids {
		if (q.ahead[id] - q.behind).Abs() <= q.limit {
			return id
		}
	}
	return ""
}

// agreeing counts the voters, id included, whose clocks agree with that of id.
func (q *ballot) agreeing(id string) int {
	n := 0
	for _, ahead := range q.ahead {
		if (ahead - q.ahead[id]).Abs() <= q.limit {
			n++
		}
	}
	return n
}

// text lists how far each clock is ahead of this node's.
func (q *ballot) text() string {
	var all []string
	for id, ahead := range q.ahead {
		all = append(all, fmt.Sprintf("%s %+.0f s", id, ahead.Seconds()))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

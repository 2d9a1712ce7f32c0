package leader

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
	// ReadingLifetime is how long a reading of a member's clock is valid, since the clock may be
	// set at any time.
	ReadingLifetime = 10 * time.Second
	// maxJump is how far this node's wall clock may deviate from its monotonic clock before the
	// readings are discarded.
	maxJump = 5 * time.Second
)

// samples stores readings of the other members' clocks. The zero value is ready to use.
type samples struct {
	mu       sync.Mutex
	readings map[string]clockReading // by member id
}

// A clockReading is a member's time at an instant of this node's monotonic clock. A jump of this
// node's clock invalidates it: the other clock may have had the same error and been corrected too.
type clockReading struct {
	theirs time.Time
	own    time.Time // this node's wall clock
	at     time.Time
}

// record stores a member's time that was read between sent and received. The error is at most half
// of that interval.
func (k *samples) record(id string, theirs, own, sent, received time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.readings == nil {
		k.readings = map[string]clockReading{}
	}

	k.readings[id] = clockReading{theirs: theirs, own: own, at: sent.Add(received.Sub(sent) / 2)}
}

// offsets returns how far the members' clocks are ahead of now, this node's time. It omits invalid
// readings. The offset of self is 0.
func (k *samples) offsets(self string, members []string, now time.Time) map[string]time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()

	ahead := map[string]time.Duration{}
	for _, id := range members {
		if id == self {
			ahead[id] = 0
			continue
		}

		r, ok := k.readings[id]
		passed := time.Since(r.at)
		if moved := now.Round(0).Sub(r.own.Round(0)) - passed; ok && passed < ReadingLifetime && moved.Abs() < maxJump {
			ahead[id] = r.theirs.Add(passed).Round(0).Sub(now.Round(0))
		}
	}

	return ahead
}

// A clockComparison has the data that decide whose clock the cluster may use.
type clockComparison struct {
	self   string
	ahead  map[string]time.Duration // offsets of the voters that responded; self has 0
	voters int                      // including those that did not respond
	limit  time.Duration            // the largest difference between agreeing clocks

	// How far this node's clock is behind the median of the other provinces, if known.
	behind time.Duration
	known  bool
}

// winner returns a voter whose clock agrees with a majority of all voters, or "". Without such a
// majority, or with a single voter, the other provinces decide. It prefers self, to avoid needless
// leadership transfers.
func (q *clockComparison) winner() string {
	ids := slices.SortedFunc(maps.Keys(q.ahead), func(a, b string) int {
		return cmp.Or(q.agreeing(b)-q.agreeing(a), cmp.Compare(a, b))
	})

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
func (q *clockComparison) agreeing(id string) int {
	n := 0
	for _, ahead := range q.ahead {
		if (ahead - q.ahead[id]).Abs() <= q.limit {
			n++
		}
	}

	return n
}

// text lists how far each clock is ahead of this node's.
func (q *clockComparison) text() string {
	var all []string
	for id, ahead := range q.ahead {
		all = append(all, fmt.Sprintf("%s %+.0f s", id, ahead.Seconds()))
	}

	slices.Sort(all)
	return strings.Join(all, ", ")
}

package relay

import (
	"encoding/hex"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	maxAge = 300 // seconds
	// maxSeen bounds the remembered IDs of one requesting province: about 40 MiB, or 2,900 queries
	// a second.
	maxSeen = 1 << 20
)

// seenIDs rejects replayed queries. A query is accepted only for maxAge after its signed time, so
// its ID has to be remembered only that long. IDs are grouped by minute and forgotten a minute at a
// time. They are in this node's memory only: another node, or this one after a restart, would
// accept the query again, but only from a peer of the province that signed it. The zero value is
// ready for concurrent use.
type seenIDs struct {
	mu  sync.Mutex
	ids map[trust.Province]map[trust.Time]map[[16]byte]struct{} // by requester and by the minute of the query
}

// add accepts a valid query once. skew is in seconds. Refusals: Expired, FromFuture, KeyReused,
// TooCostly.
func (s *seenIDs) add(q *query.Query, now trust.Time, skew int) error {
	if q.Time < now-maxAge {
		return trust.Refuse(trust.Expired, "query of %s, now is %s", q.Time, now)
	}

	if q.Time > now+trust.Time(skew) {
		return trust.Refuse(trust.FromFuture, "query of %s, now is %s", q.Time, now)
	}

	var id [16]byte
	if _, err := hex.Decode(id[:], []byte(q.ID)); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ids == nil {
		s.ids = map[trust.Province]map[trust.Time]map[[16]byte]struct{}{}
	}

	if s.ids[q.From] == nil {
		s.ids[q.From] = map[trust.Time]map[[16]byte]struct{}{}
	}

	minutes := s.ids[q.From]
	total := 0
	for minute, ids := range minutes {
		if _, seen := ids[id]; seen {
			return trust.Refuse(trust.KeyReused, "the query's id was used before")
		}

		if minute < (now-maxAge)/60 {
			delete(minutes, minute)
		} else {
			total += len(ids)
		}
	}

	if total >= maxSeen {
		return trust.Refuse(trust.TooCostly, "%d recent queries from %s", total, q.From)
	}

	if minutes[q.Time/60] == nil {
		minutes[q.Time/60] = map[[16]byte]struct{}{}
	}

	minutes[q.Time/60][id] = struct{}{}
	return nil
}

package relay

import (
	"encoding/hex"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	maxQueryAgeSeconds = 300
	// maxSeenIDs limits the IDs remembered per requesting province. It corresponds to about 40 MiB,
	// or 2,900 queries a second.
	maxSeenIDs = 1 << 20
)

// replayCache rejects replayed queries. A query is accepted only for maxQueryAgeSeconds after its
// signed time, so its ID has to be remembered only that long. IDs are grouped by minute and
// forgotten a minute at a time. They are in this node's memory only: another node, or this one
// after a restart, would accept the query again, but only from a peer of the province that signed
// it. The zero value is ready for concurrent use.
type replayCache struct {
	mu      sync.Mutex
	seenIDs map[trust.Province]map[trust.Time]map[[16]byte]struct{} // by requester and by the minute of the query
}

// checkAndRecord records a valid query, and accepts each query only once. The possible refusals are
// Expired, FromFuture, KeyReused and TooCostly.
func (c *replayCache) checkAndRecord(q *query.Query, now trust.Time, skewSeconds int) error {
	if q.Time < now-maxQueryAgeSeconds {
		return trust.Refuse(trust.Expired, "the query has expired: its time is %s, the current time is %s", q.Time, now)
	}

	if q.Time > now+trust.Time(skewSeconds) {
		return trust.Refuse(trust.FromFuture,
			"the query is dated in the future: its time is %s, the current time is %s", q.Time, now)
	}

	var id [16]byte
	if _, err := hex.Decode(id[:], []byte(q.ID)); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.seenIDs == nil {
		c.seenIDs = map[trust.Province]map[trust.Time]map[[16]byte]struct{}{}
	}

	if c.seenIDs[q.From] == nil {
		c.seenIDs[q.From] = map[trust.Time]map[[16]byte]struct{}{}
	}

	idsByMinute := c.seenIDs[q.From]
	idCount := 0
	for minute, ids := range idsByMinute {
		if _, seen := ids[id]; seen {
			return trust.Refuse(trust.KeyReused, "the query's ID has already been used")
		}

		if minute < (now-maxQueryAgeSeconds)/60 {
			delete(idsByMinute, minute)
		} else {
			idCount += len(ids)
		}
	}

	if idCount >= maxSeenIDs {
		return trust.Refuse(trust.TooCostly, "rate limit reached: %d recent queries from %s", idCount, q.From)
	}

	if idsByMinute[q.Time/60] == nil {
		idsByMinute[q.Time/60] = map[[16]byte]struct{}{}
	}

	idsByMinute[q.Time/60][id] = struct{}{}
	return nil
}

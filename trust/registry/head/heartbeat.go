package head

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// HeartbeatTimes is what a cluster keeps of one authority's heartbeats.
type HeartbeatTimes struct {
	First  trust.Time // when the cluster accepted the first
	Latest trust.Time // up to when the log has all changes of the authority; zero: no heartbeat counts
}

// OverdueAt reports whether, at time at, there is no heartbeat or the latest is more than interval
// seconds old.
func (s HeartbeatTimes) OverdueAt(interval uint32, at trust.Time) bool {
	return s.Latest.IsZero() || at-s.Latest > trust.Time(interval)
}

// EncodeHeartbeats returns Head.Heartbeats for a head of the given time. all has one element for
// each heartbeat interval of the head's trust list. A time after issued becomes issued.
func EncodeHeartbeats(issued trust.Time, all []HeartbeatTimes) (b []byte) {
	for _, s := range all {
		if s.Latest.IsZero() {
			b = append(b, 0)
			continue
		}

		b = binary.AppendUvarint(b, uint64(max(0, issued-s.Latest))+1)
		b = binary.AppendUvarint(b, uint64(max(0, issued-s.First)))
	}

	return b
}

// readHeartbeats reverses EncodeHeartbeats. It accepts no other encoding, and only times after 1970.
func (h *Head) readHeartbeats() (all []HeartbeatTimes, err error) {
	rest := h.Heartbeats
	ok := true
	next := func() trust.Time {
		n, size := binary.Uvarint(rest)
		if ok = ok && size > 0 && n <= uint64(h.Issued); !ok {
			return 0
		}

		rest = rest[size:]
		return trust.Time(n)
	}

	for ok && len(rest) > 0 && len(all) < list.MaxHeartbeatIntervals {
		var s HeartbeatTimes
		if age := next(); age > 0 {
			s = HeartbeatTimes{Latest: h.Issued - age + 1, First: h.Issued - next()}
			ok = ok && s.First > 0
		}

		all = append(all, s)
	}

	if !ok || !bytes.Equal(EncodeHeartbeats(h.Issued, all), h.Heartbeats) {
		return nil, trust.BadField(
			"heartbeats",
			"want the times of at most %d authorities, after 1970 and in the shortest encoding",
			list.MaxHeartbeatIntervals,
		)
	}

	return all, nil
}

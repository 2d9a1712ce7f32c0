package head

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// HeartbeatTimes is what a cluster keeps of one authority's heartbeats.
type HeartbeatTimes struct {
	FirstAt  trust.Time // when the cluster accepted the first heartbeat
	LatestAt trust.Time // the log has all of the authority's changes up to this time; zero if no heartbeat counts
}

// IsOverdueAt reports whether, at the time asOf, there is no heartbeat or the latest heartbeat is
// more than intervalSeconds old.
func (t HeartbeatTimes) IsOverdueAt(intervalSeconds uint32, asOf trust.Time) bool {
	return t.LatestAt.IsZero() || asOf-t.LatestAt > trust.Time(intervalSeconds)
}

// EncodeHeartbeats returns the value of Head.Heartbeats for a head issued at issuedAt. heartbeats
// has one element for each heartbeat interval in the head's trust list. Later times are clamped to
// issuedAt.
func EncodeHeartbeats(issuedAt trust.Time, heartbeats []HeartbeatTimes) (b []byte) {
	for _, times := range heartbeats {
		if times.LatestAt.IsZero() {
			b = append(b, 0)
			continue
		}

		b = binary.AppendUvarint(b, uint64(max(0, issuedAt-times.LatestAt))+1)
		b = binary.AppendUvarint(b, uint64(max(0, issuedAt-times.FirstAt)))
	}

	return b
}

// decodeHeartbeats reverses EncodeHeartbeats. It accepts no other encoding, and only times after
// 1970.
func (h *Head) decodeHeartbeats() (heartbeats []HeartbeatTimes, err error) {
	rest := h.Heartbeats
	ok := true
	readSeconds := func() trust.Time {
		n, size := binary.Uvarint(rest)
		if ok = ok && size > 0 && n <= uint64(h.Issued); !ok {
			return 0
		}

		rest = rest[size:]
		return trust.Time(n)
	}

	for ok && len(rest) > 0 && len(heartbeats) < list.MaxHeartbeatIntervals {
		var times HeartbeatTimes
		if age := readSeconds(); age > 0 {
			times = HeartbeatTimes{LatestAt: h.Issued - age + 1, FirstAt: h.Issued - readSeconds()}
			ok = ok && times.FirstAt > 0
		}

		heartbeats = append(heartbeats, times)
	}

	if !ok || !bytes.Equal(EncodeHeartbeats(h.Issued, heartbeats), h.Heartbeats) {
		return nil, trust.BadField(
			"heartbeats",
			"must hold the times of at most %d authorities, all after 1970 and in the shortest encoding",
			list.MaxHeartbeatIntervals,
		)
	}

	return heartbeats, nil
}

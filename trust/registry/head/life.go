package head

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Signs is what a cluster keeps of one authority's signs of life.
type Signs struct {
	First  trust.Time // when the cluster accepted the first
	Latest trust.Time // up to when the log has all changes of the authority; zero: no sign counts
}

// Late reports whether the signs break a promise of interval seconds at time at.
func (s Signs) Late(interval uint32, at trust.Time) bool {
	return s.Latest.IsZero() || at-s.Latest > trust.Time(interval)
}

// EncodeSigns returns Head.SignsOfLife for a head of the given time. all has one element for each promise of the head's trust list. A
// time after issued becomes issued.
func EncodeSigns(issued trust.Time, all []Signs) (b []byte) {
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

// readSigns reverses EncodeSigns. It accepts no other encoding, and only times after 1970.
func (h *Head) readSigns() (all []Signs, err error) {
	rest, ok := h.SignsOfLife, true
	next := func() trust.Time {
		n, size := binary.Uvarint(rest)
		if ok = ok && size > 0 && n <= uint64(h.Issued); !ok {
			return 0
		}
		rest = rest[size:]
		return trust.Time(n)
	}
	for ok && len(rest) > 0 && len(all) < list.MaxPromises {
		var s Signs
		if age := next(); age > 0 {
			s = Signs{Latest: h.Issued - age + 1, First: h.Issued - next()}
			ok = ok && s.First > 0
		}
		all = append(all, s)
	}
	if !ok || !bytes.Equal(EncodeSigns(h.Issued, all), h.SignsOfLife) {
		return nil, trust.BadField("signsOfLife", "want the times of at most %d authorities, after 1970 and in the shortest encoding", list.MaxPromises)
	}
	return all, nil
}

package records

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A gap is a period in which records may be missing. It is encoded as a record with the subject
// row.GapSubject, one for each day that it touches. So it needs no mechanism of its own: it is stored,
// delivered to the home province and expired like the records that it stands for. These are its causes.
const (
	gapCrash        = "crash"         // a node stopped before it had written its queue
	gapNotWritten   = "not-written"   // the queue or the disk was full, or the disk failed
	gapNotDelivered = "not-delivered" // the verifying province gave up delivering the records
	gapMisdated     = "misdated"      // the records were dated in the future
	gapEvicted      = "evicted"       // the records were evicted for lack of space
	gapLost         = "lost"          // the records were lost along with a store or the database
	gapUnavailable  = "unavailable"   // no responding store has the records; this cause is never stored
)

const (
	// maxExactGaps limits how many gaps per province and day a run stores with their exact periods.
	maxExactGaps = 32
	// maxGapsPerResult limits the gaps in a result. Above this limit, gaps with the same province
	// and cause are merged.
	maxGapsPerResult = 100
	// maxVerdictDelay is how old a record can already be when it enters the queue.
	maxVerdictDelay = 10 * time.Second
)

// A period includes both ends. The zero value is empty.
type period struct{ start, end trust.Time }

func wholeDay(d row.Day) period { return period{d.FirstSecond(), d.LastSecond()} }

func (p period) extend(q period) period {
	return period{min(cmp.Or(p.start, q.start), q.start), max(p.end, q.end)}
}

// A lossKey identifies a loss of this node's verdict records by the credentials' home province and
// the cause.
type lossKey struct {
	home  trust.Province
	cause string
}

func isGap(u wire.UsageRecord) bool { return u.Subject == row.GapSubject }

// newGapRecords returns a gap record for each day of p. On a mirror, verifier is empty.
func (m *Manager) newGapRecords(verifier, home trust.Province, p period, cause string) (records []wire.UsageRecord) {
	first := max(p.start, m.retentionStart(row.KindGap), 1)
	end := min(p.end, m.now().Add(maxClockSkew))
	for start := first; start <= end; start = row.DayOf(start).LastSecond() + 1 {
		u := encodeGap(cmp.Or(verifier, home), home, period{start, min(end, row.DayOf(start).LastSecond())}, cause)
		_, _ = rand.Read(u.ID[:])
		records = append(records, u)
	}

	return records
}

func encodeGap(verifier, home trust.Province, p period, cause string) wire.UsageRecord {
	return wire.UsageRecord{
		Time:             p.start,
		VerifierProvince: verifier,
		HomeProvince:     home,
		Authority:        "-",
		Subject:          row.GapSubject,
		Result:           wire.UsageIndeterminate,
		Reasons:          []string{cause, strconv.FormatInt(int64(p.end-p.start), 10)},
	}
}

// decodeGap decodes a gap record. If they cannot be parsed, the cause defaults to gapLost and the
// period lasts until the end of the day.
func decodeGap(u *wire.UsageRecord) (p period, cause string) {
	p = period{u.Time, row.DayOf(u.Time).LastSecond()}
	cause = gapLost
	if _, reasons := splitMirrorName(u); len(reasons) == 2 {
		if slices.Contains([]string{gapCrash, gapNotWritten, gapNotDelivered, gapMisdated, gapEvicted}, reasons[0]) {
			cause = reasons[0]
		}

		if seconds, err := strconv.ParseUint(reasons[1], 10, 32); err == nil {
			p.end = min(p.end, p.start+trust.Time(seconds))
		}
	}

	return p, cause
}

func (m *Manager) gapRecordsFor(losses map[lossKey]period) (records []wire.UsageRecord) {
	for l, p := range losses {
		records = append(records, m.newGapRecords(m.cfg.LocalProvince, l.home, p, l.cause)...)
	}

	return records
}

// homeProvinces returns the provinces whose credentials this node may have verified.
func (m *Manager) homeProvinces() (provinces []trust.Province) {
	if national := m.cfg.Registry.View().National; national != nil {
		for i := range national.Provinces {
			provinces = append(provinces, national.Provinces[i].Code)
		}
	}

	if m.cfg.LocalProvince != "" && !slices.Contains(provinces, m.cfg.LocalProvince) {
		provinces = append(provinces, m.cfg.LocalProvince)
	}

	return provinces
}

type gapCountKey struct {
	verifier trust.Province
	day      row.Day
}

// normalizeGap returns a gap in the form in which its home province stores it. Gaps are never
// evicted, so a hostile or broken sender could fill the disk with them. After maxExactGaps from one
// province for one day, each additional gap is therefore widened to the whole day. The ID is
// derived from the content, so those with the same cause become one row, and a sender cannot
// overwrite an earlier gap by reusing its ID.
func (m *Manager) normalizeGap(record wire.UsageRecord) wire.UsageRecord {
	countKey := gapCountKey{record.VerifierProvince, row.DayOf(record.Time)}
	p, cause := decodeGap(&record)
	m.mu.Lock()
	m.gapCounts[countKey]++
	if m.gapCounts[countKey] > maxExactGaps {
		p = wholeDay(countKey.day)
	}

	m.mu.Unlock()

	// A mirror can report only on its own verdicts.
	if name, _ := splitMirrorName(&record); name != "" && cause != gapCrash && cause != gapNotDelivered {
		cause = gapNotWritten
	}

	record = encodeGap(record.VerifierProvince, record.HomeProvince, p, cause)
	id := sm3.Sum(row.AppendValue(nil, &record))
	record.ID = [16]byte(id[:])
	return record
}

// mergeGaps returns the gaps within bounds, newest first. It merges adjacent or overlapping gaps
// that have the same province and cause.
func mergeGaps(gaps []api.UsageGap, bounds period) []api.UsageGap {
	for i, g := range gaps {
		gaps[i].From = max(g.From, bounds.start)
		gaps[i].Until = min(g.Until, bounds.end)
	}

	gaps = slices.DeleteFunc(gaps, func(g api.UsageGap) bool { return g.From > g.Until })
	slices.SortFunc(gaps, func(a, b api.UsageGap) int {
		return cmp.Or(cmp.Compare(a.Province, b.Province), cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.From, b.From))
	})

	tooMany := func() bool { return len(gaps) > maxGapsPerResult }
	for maxDistance := trust.Time(1); maxDistance == 1 || (tooMany() && maxDistance < 1<<32); maxDistance *= 16 {
		var merged []api.UsageGap
		for _, g := range gaps {
			last := len(merged) - 1
			if last >= 0 &&
				merged[last].Province == g.Province &&
				merged[last].Cause == g.Cause &&
				g.From-merged[last].Until <= maxDistance {
				merged[last].Until = max(merged[last].Until, g.Until)
			} else {
				merged = append(merged, g)
			}
		}

		gaps = merged
	}

	slices.SortStableFunc(gaps, func(a, b api.UsageGap) int { return cmp.Compare(b.Until, a.Until) })
	return gaps
}

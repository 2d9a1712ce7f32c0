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
	gapNotDelivered = "not-delivered" // the verifying province gave them up
	gapMisdated     = "misdated"      // they were dated in the future
	gapEvicted      = "evicted"       // for lack of space
	gapLost         = "lost"          // with a store or the database
	gapUnavailable  = "unavailable"   // no responding store can show them; never stored
)

const (
	// exactGaps bounds the gaps of one province and day that a run stores with their own periods.
	exactGaps = 32
	// maxGaps bounds the gaps in an answer. Beyond it, those of one province and cause are joined.
	maxGaps = 100
	// judging is how much older than its arrival in the queue a record can be.
	verdictTime = 10 * time.Second
)

// A period includes both ends. The zero value is empty.
type period struct{ from, until trust.Time }

func wholeDay(d row.Day) period { return period{d.First(), d.Last()} }

func (p period) with(q period) period {
	return period{min(cmp.Or(p.from, q.from), q.from), max(p.until, q.until)}
}

// A loss concerns this node's verdicts on the credentials of one province.
type loss struct {
	home  trust.Province
	cause string
}

func isGap(u wire.UsageRecord) bool { return u.Subject == row.GapSubject }

// gap returns a record for each day of p. verifier is empty at a mirror.
func (m *Manager) gap(verifier, home trust.Province, p period, cause string) (uses []wire.UsageRecord) {
	for from, until := max(p.from, m.start(row.Gaps), 1), min(
		p.until,
		m.now().Add(maxSkew),
	); from <= until; from = row.DayOf(from).Last() + 1 {
		u := gapRecord(cmp.Or(verifier, home), home, period{from, min(until, row.DayOf(from).Last())}, cause)
		_, _ = rand.Read(u.ID[:])
		uses = append(uses, u)
	}

	return uses
}

func gapRecord(verifier, home trust.Province, p period, cause string) wire.UsageRecord {
	return wire.UsageRecord{
		Time:             p.from,
		VerifierProvince: verifier,
		HomeProvince:     home,
		Authority:        "-",
		Subject:          row.GapSubject,
		Result:           wire.UsageIndeterminate,
		Reasons:          []string{cause, strconv.FormatInt(int64(p.until-p.from), 10)},
	}
}

// gapIn reads the record of a gap. What it does not understand is lost until the end of the day.
func gapIn(u *wire.UsageRecord) (p period, cause string) {
	p = period{u.Time, row.DayOf(u.Time).Last()}
	cause = gapLost
	if _, r := mirrorIn(u); len(r) == 2 {
		if slices.Contains([]string{gapCrash, gapNotWritten, gapNotDelivered, gapMisdated, gapEvicted}, r[0]) {
			cause = r[0]
		}

		if seconds, err := strconv.ParseUint(r[1], 10, 32); err == nil {
			p.until = min(p.until, p.from+trust.Time(seconds))
		}
	}

	return p, cause
}

func (m *Manager) gapsOf(losses map[loss]period) (uses []wire.UsageRecord) {
	for l, p := range losses {
		uses = append(uses, m.gap(m.cfg.Own, l.home, p, l.cause)...)
	}

	return uses
}

// homes returns the provinces whose credentials this node may have verified.
func (m *Manager) homes() (all []trust.Province) {
	if national := m.cfg.Registry.View().National; national != nil {
		for i := range national.Provinces {
			all = append(all, national.Provinces[i].Code)
		}
	}

	if m.cfg.Own != "" && !slices.Contains(all, m.cfg.Own) {
		all = append(all, m.cfg.Own)
	}

	return all
}

type gapSource struct {
	verifier trust.Province
	day      row.Day
}

// bounded returns a gap in the form in which its home province stores it. Gaps are never evicted,
// so a hostile or broken sender could fill the disk with them. After exactGaps from one province
// for one day, each further gap is therefore widened to the whole day. The ID is derived from the
// content, so those with the same cause become one row, and a sender cannot overwrite an earlier
// gap by reusing its ID.
func (m *Manager) bounded(u wire.UsageRecord) wire.UsageRecord {
	source := gapSource{u.VerifierProvince, row.DayOf(u.Time)}
	p, cause := gapIn(&u)
	m.mu.Lock()
	m.gapCounts[source]++
	if m.gapCounts[source] > exactGaps {
		p = wholeDay(source.day)
	}

	m.mu.Unlock()

	// a mirror speaks only of its own verdicts
	if name, _ := mirrorIn(&u); name != "" && cause != gapCrash && cause != gapNotDelivered {
		cause = gapNotWritten
	}

	u = gapRecord(u.VerifierProvince, u.HomeProvince, p, cause)
	id := sm3.Sum(row.AppendValue(nil, &u))
	u.ID = [16]byte(id[:])
	return u
}

// joinGaps returns the gaps within a period, the newest first. It joins those of one province and
// cause that touch.
func joinGaps(gaps []api.UseGap, within period) []api.UseGap {
	for i, g := range gaps {
		gaps[i].From = max(g.From, within.from)
		gaps[i].Until = min(g.Until, within.until)
	}

	gaps = slices.DeleteFunc(gaps, func(g api.UseGap) bool { return g.From > g.Until })
	slices.SortFunc(gaps, func(a, b api.UseGap) int {
		return cmp.Or(cmp.Compare(a.Province, b.Province), cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.From, b.From))
	})

	for apart := trust.Time(1); apart == 1 || (len(gaps) > maxGaps && apart < 1<<32); apart *= 16 {
		var joined []api.UseGap
		for _, g := range gaps {
			n := len(joined) - 1
			if n >= 0 &&
				joined[n].Province == g.Province &&
				joined[n].Cause == g.Cause &&
				g.From-joined[n].Until <= apart {
				joined[n].Until = max(joined[n].Until, g.Until)
			} else {
				joined = append(joined, g)
			}
		}

		gaps = joined
	}

	slices.SortStableFunc(gaps, func(a, b api.UseGap) int { return cmp.Compare(b.Until, a.Until) })
	return gaps
}

package compaction

import (
	"sort"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// PayloadType is the envelope's payload type of a compaction statement.
const PayloadType = "application/vnd.hutong.compaction+json"

// FormatVersion is the one payload version that this package reads and writes.
const FormatVersion = 1

// Limits of one statement. Dropping more takes several compactions.
const (
	MaxBytes   = 4 << 20 // including the envelope
	MaxRanges  = 1 << 15 // of dropped positions
	MaxDropped = 1 << 17 // batches
	MaxEvents  = 1 << 20 // in dropped batches

	// MinRetention is the shortest retention in seconds. A province that was offline for less has all dropped leaves and can check them.
	MinRetention = 24 * 3600

	// MinInterval is the minimum number of seconds between two statements. Each one costs every cluster a pass over the log.
	MinInterval = 3600
)

// A Statement starts generation New.Generation of a province's log, which is the old generation without the dropped leaves. Old is a
// prefix of the old log that a head pins. All leaves beyond it are kept.
type Statement struct {
	Version     int               `json:"formatVersion"` // FormatVersion
	Province    trust.Province    `json:"province"`
	Session     uint64            `json:"session"` // in which the statement was made
	Issued      trust.Time        `json:"issued"`
	Retention   uint64            `json:"retention"`   // seconds
	HistoryFrom trust.Time        `json:"historyFrom"` // Issued − Retention: the earliest time that the new log covers
	Old         national.LogState `json:"old"`
	New         national.LogState `json:"new"`
	Dropped     []Range           `json:"dropped"` // ascending and not adjacent
}

// A Range is the positions in [From, Until). Each one belongs to a dropped leaf.
type Range struct {
	From  uint64 `json:"from"`
	Until uint64 `json:"until"`
}

// Drops reports whether the leaf at a position is dropped.
func (s *Statement) Drops(position uint64) bool {
	i := sort.Search(len(s.Dropped), func(i int) bool { return position < s.Dropped[i].Until })
	return i < len(s.Dropped) && s.Dropped[i].From <= position
}

// DropsBelow returns the number of dropped leaves below a position.
func (s *Statement) DropsBelow(position uint64) (n uint64) {
	for _, r := range s.Dropped {
		if r.From >= position {
			break
		}
		n += min(r.Until, position) - r.From
	}
	return n
}

// Leaves returns how many leaves are dropped.
func (s *Statement) Leaves() uint64 { return s.Old.Size - s.New.Size }

// Share returns the fraction of the old log's leaves that is dropped, from 0 to 1.
func (s *Statement) Share() float64 { return float64(s.Leaves()) / float64(s.Old.Size) }

func (s *Statement) check() error {
	switch {
	case s.Version != FormatVersion:
		return trust.BadField("formatVersion", "%d, want %d", s.Version, FormatVersion)
	case !s.Province.Valid():
		return trust.BadField("province", "%.20q has no known form", s.Province)
	case s.Session < 1:
		return trust.BadField("session", "0, want at least 1")
	case s.Retention < MinRetention:
		return trust.BadField("retention", "%d s, want at least %d", s.Retention, MinRetention)
	case s.HistoryFrom <= 0 || s.Issued <= s.HistoryFrom:
		return trust.BadField("historyFrom", "%s, want a time after 1970 and before issued (%s)", s.HistoryFrom, s.Issued)
	case uint64(s.Issued-s.HistoryFrom) != s.Retention:
		return trust.Inconsistent("historyFrom", "%s, want %d s before issued (%s)", s.HistoryFrom, s.Retention, s.Issued)
	case s.New.Generation != s.Old.Generation+1:
		return trust.Inconsistent("new.generation", "%d, want %d", s.New.Generation, s.Old.Generation+1)
	}
	if err := s.Old.Check("old"); err != nil {
		return err
	}
	if err := s.New.Check("new"); err != nil {
		return err
	}
	return s.checkDropped()
}

func (s *Statement) checkDropped() error {
	if len(s.Dropped) < 1 || len(s.Dropped) > MaxRanges {
		return trust.BadField("dropped", "%d ranges, want 1 to %d", len(s.Dropped), MaxRanges)
	}
	var count, end uint64
	for i, r := range s.Dropped {
		switch {
		case r.From >= r.Until:
			return trust.BadField("dropped", "range %d from %d until %d is empty", i, r.From, r.Until)
		case i > 0 && r.From <= end:
			return trust.BadField("dropped", "range %d starts at %d, want above %d", i, r.From, end)
		}
		count, end = count+r.Until-r.From, r.Until
		if count > MaxDropped {
			return trust.BadField("dropped", "more than %d positions", MaxDropped)
		}
	}
	if s.New.Size > s.Old.Size || s.Old.Size-s.New.Size != count {
		return trust.Inconsistent("dropped", "%d positions, a log of %d leaves became one of %d", count, s.Old.Size, s.New.Size)
	}
	return nil
}

// CheckTime returns a FromFuture refusal if s was issued more than skew seconds after now.
func (s *Statement) CheckTime(now trust.Time, skew int) error {
	if s.Issued > now+trust.Time(skew) {
		return trust.Refuse(trust.FromFuture, "compaction of the log of %s issued %s, more than %d s after %s", s.Province, s.Issued, skew, now)
	}
	return nil
}

// CheckFollows verifies that s may follow prev, the statement of the stored generation (nil if there is none). Refusals:
// ForeignProvince, WrongSuccession (another generation), Rollback (an earlier historyFrom or session), FastForward (less than
// MinInterval after prev).
func (s *Statement) CheckFollows(prev *Statement) error {
	switch {
	case prev == nil:
		return nil
	case s.Province != prev.Province:
		return trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", s.Province, prev.Province)
	case s.Old.Generation != prev.New.Generation:
		return trust.Refuse(trust.WrongSuccession, "compaction of generation %d of the log of %s, but the stored generation is %d",
			s.Old.Generation, s.Province, prev.New.Generation)
	case s.Session < prev.Session || s.HistoryFrom < prev.HistoryFrom:
		return trust.Refuse(trust.Rollback, "compaction of the log of %s in session %d from %s, the one before was in session %d from %s",
			s.Province, s.Session, s.HistoryFrom, prev.Session, prev.HistoryFrom)
	case s.Issued < prev.Issued+MinInterval:
		return trust.Refuse(trust.FastForward, "compaction of the log of %s issued %s, want at least %d s after the one before (%s)",
			s.Province, s.Issued, MinInterval, prev.Issued)
	}
	return nil
}

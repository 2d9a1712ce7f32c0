package state

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A mirror that never had a truncated leaf learns of its events from its upstream. Nothing proves
// such a reported event, so it has a row of its own in the table of truncated events, which the
// next report replaces. Like any void entry, it can only leave a status in doubt, which a lying
// upstream also achieves by sending nothing.

// MaxReportedEvents bounds the reported events of one province. It is about as many as a cluster
// keeps of a log that it fetches again.
const MaxReportedEvents = maxRecentEvents

// Limits of a report, in bytes.
const (
	maxReportedRow  = 640      // leaves room for the longest authority
	maxReportedRows = 48 << 20 // in total
)

// reportedKey is the key of the digest of a province's reported rows. It is absent if there are none.
func reportedKey(code trust.Province) []byte { return store.MetaKey("reported/" + string(code)) }

// A TruncationReport is the checked set of truncated events that an upstream names for one province.
type TruncationReport struct {
	code   trust.Province
	events []statuslog.Entry
	digest []byte // nil: no events
}

// NewTruncationReport checks events and keeps the slice. Refusals: TooLarge, and Malformed for an
// event that could not be void.
func NewTruncationReport(code trust.Province, events []statuslog.Entry) (*TruncationReport, error) {
	if len(events) > MaxReportedEvents {
		return nil, trust.Refuse(trust.TooLarge, "%d truncated events, want at most %d", len(events), MaxReportedEvents)
	}

	r := &TruncationReport{code: code, events: events}
	sum := sha256.New()
	size := 0
	for i := range events {
		_, value := truncatedRow(code, &events[i], false)
		if len(value) > maxReportedRow || !couldBeTruncated(code, value) {
			return nil, trust.Refuse(
				trust.Malformed,
				"truncated event %d is not an adverse event, an end or a link that a log could have had",
				i,
			)
		}

		size += len(value)
		if size > maxReportedRows {
			return nil, trust.Refuse(trust.TooLarge, "the truncated events have more than %d bytes", maxReportedRows)
		}

		sum.Write(value)
	}

	if len(events) > 0 {
		r.digest = sum.Sum(nil)
	}

	return r, nil
}

// couldBeTruncated reports whether a row can be read again and has an event that can be void and is
// valid in a batch.
func couldBeTruncated(code trust.Province, row []byte) bool {
	var c truncatedEvent
	if decode(row, &c) != nil || c.Authority == "" {
		return false
	}

	e := c.entry().Event
	b := statuslog.Batch{Province: code, Authority: "any", Number: 1, Time: c.Recorded, Events: []statuslog.Event{e}}
	return e.CanBeVoid() && b.Check() == nil
}

// Stored reports whether the database has exactly this report.
func (r *TruncationReport) Stored(v store.Reader) (bool, error) {
	held, err := v.Load(reportedKey(r.code))
	return bytes.Equal(held, r.digest), err
}

// Report replaces the reported events of a province, as the entry at index. It is no command,
// because a cluster accepts no reports. The reply and the error are those of Apply.
func (m *Machine) Report(b *store.Batch, index, term uint64, r *TruncationReport) (Reply, error) {
	reply, err := Refusal(m.report(b, r))
	if err == nil {
		err = m.finish(b, index, term, 0, r.digest, &reply)
	}

	reply.Index = index
	return reply, err
}

func (m *Machine) report(b *store.Batch, r *TruncationReport) error {
	p, err := m.foreign(r.code)
	if err != nil {
		return err
	}

	lower, upper := store.AllTruncatedKeys(r.code)
	err = b.Scan(lower, upper, func(key, _ []byte) error {
		if store.IsReportedTruncated(key) {
			b.Delete(key)
		}

		return nil
	})
	if err != nil {
		return err
	}

	for i := range r.events {
		key, value := truncatedRow(r.code, &r.events[i], false)
		b.Set(store.ReportedTruncatedKey(key, uint32(i)), value)
	}

	b.Delete(reportedKey(r.code))
	if r.digest != nil {
		b.Set(reportedKey(r.code), r.digest)
	}

	p.log.dirty = true
	p.log.truncated, err = countTruncated(b, r.code)
	return err
}

// TruncatedEvents returns the void entries that this registry keeps from leaves that were truncated
// from p's log, and those reported to it, in a fixed order. The log may have repeated or settled
// many of them. A log that was fetched again repeats nearly all, and a connector restates ends and
// links, so a long result leaves out those that the first logSize leaves repeat or restate; that
// costs a look-up each. Refusal: TooLarge, for more than MaxReportedEvents. A part of them is never
// returned, because a mirror would have no doubt about the rest.
func (tx *ReadTx) TruncatedEvents(p trust.Province, logSize uint64) (events []statuslog.Entry, err error) {
	v, err := tx.Database()
	if err != nil {
		return nil, err
	}

	held := tx.View.Provinces[p]
	long := held != nil && held.TruncatedEventCount > MaxReportedEvents/2 // the other half is for the union of several reports

	var end uint64
	if long {
		if end, err = positionAfter(v, held, logSize); err != nil {
			return nil, fmt.Errorf("reading the truncated events of %s: %w", p, err)
		}
	}

	lower, upper := store.AllTruncatedKeys(p)
	var last truncatedEvent
	err = scan(v, lower, upper, func(_ []byte, c *truncatedEvent) error {
		c.Operator = false
		if c.Settled || *c == last { // a reported row follows the own one of the same event
			return nil
		}

		last = *c
		e := c.entry()
		if long {
			logged, err := loggedEvents(v, held, e.Authority, e.Kind, e.Subject)
			if err != nil {
				return err
			}

			inLogAgain := slices.ContainsFunc(logged, func(l statuslog.Entry) bool {
				return l.Ref.Position < end && (l.Repeats(&e) || l.Restates(&e))
			})
			if inLogAgain {
				return nil
			}
		}

		events = append(events, e)
		if len(events) > MaxReportedEvents {
			return trust.Refuse(trust.TooLarge, "%d truncated events, want at most %d",
				held.TruncatedEventCount, MaxReportedEvents)
		}

		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the truncated events of %s: %w", p, err)
	}

	return events, nil
}

// positionAfter returns the position that separates the first size leaves of p's log from the
// others. It exceeds size once a new epoch or a restore has left a gap.
func positionAfter(r store.Reader, p *registry.Province, size uint64) (uint64, error) {
	if size >= p.Log.Size {
		return p.Log.NextPosition, nil
	}

	var next leafMetadata
	err := loadInto(r, store.LeafMetadataKey(p.Code, size), &next)
	return next.Position, err
}

// A TruncatedVersion is a comparable value that changes whenever the result of TruncatedEvents may
// have changed, except by a longer log.
type TruncatedVersion struct {
	rows, national uint64
	reported       string
}

// Reported returns a digest of the events that an upstream has reported. It is empty if there are
// none, as on every node.
func (v TruncatedVersion) Reported() []byte { return []byte(v.reported) }

// TruncatedVersion returns the version of the truncated events of p, without reading them. It is
// zero if there never were any.
func (tx *ReadTx) TruncatedVersion(p trust.Province) (TruncatedVersion, error) {
	held := tx.View.Provinces[p]
	if held == nil || held.TruncatedEventCount == 0 {
		return TruncatedVersion{}, nil
	}

	reported, err := tx.Store().Load(reportedKey(p))
	return TruncatedVersion{held.TruncatedEventCount, tx.View.National.Sequence, string(reported)}, err
}

package state

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A new epoch may remove leaves from another province's log. Their adverse events, ends and links
// stay in a table of their own, and readers get them as void entries. A cluster never deletes rows,
// so the feed can page through them by number.

// truncatedEvent is a row of that table.
type truncatedEvent struct {
	_         struct{} `cbor:",toarray"`
	Position  uint64
	Index     uint32
	Recorded  trust.Time
	Authority string
	Number    uint64
	Operator  bool
	Kind      uint8
	Subject   trust.Subject
	Status    uint8
	Effective trust.Time
	Expires   trust.Time    // of a valid event
	Licence   trust.Subject // zero: none
	Settled   bool          // by an event that the log no longer has
}

func (c *truncatedEvent) entry() statuslog.Entry {
	var licence *trust.Subject
	if !c.Licence.IsZero() {
		licence = new(c.Licence)
	}

	return statuslog.Entry{
		Ref:       statuslog.EventRef{Position: c.Position, Index: c.Index},
		Authority: c.Authority,
		Recorded:  c.Recorded,
		Number:    c.Number,
		Operator:  c.Operator,
		Void:      true,
		Event: statuslog.Event{
			Kind:      statuslog.Kind(c.Kind),
			Subject:   c.Subject,
			Status:    statuslog.Status(c.Status),
			Effective: c.Effective,
			Expires:   c.Expires,
			Licence:   licence,
		},
	}
}

func truncatedRow(code trust.Province, e *statuslog.Entry, settled bool) (key, value []byte) {
	lower, _ := store.TruncatedKeys(code, uint8(e.Kind), e.Subject, e.Authority)
	var end trust.Time
	if e.Status == statuslog.StatusValid {
		end = e.Expires
	}

	return store.TruncatedKey(lower, e.Ref.Position, e.Ref.Index, e.Recorded), encode(truncatedEvent{
		Position:  e.Ref.Position,
		Index:     e.Ref.Index,
		Recorded:  e.Recorded,
		Authority: e.Authority,
		Number:    e.Number,
		Operator:  e.Operator,
		Kind:      uint8(e.Kind),
		Subject:   e.Subject,
		Status:    uint8(e.Status),
		Effective: e.Effective,
		Expires:   end,
		Settled:   settled,
		Licence:   *cmp.Or(e.Licence, &trust.Subject{}),
	})
}

// truncatedAbout returns an authority's rows about a subject that are not marked as settled. An
// empty authority selects all.
func truncatedAbout(
	r store.Reader,
	code trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) (entries []statuslog.Entry, err error) {
	lower, upper := store.TruncatedKeys(code, uint8(kind), subject, authority)
	err = scan(r, lower, upper, func(_ []byte, c *truncatedEvent) error {
		if !c.Settled {
			entries = append(entries, c.entry())
		}

		return nil
	})

	return entries, err
}

func countTruncated(r store.Reader, code trust.Province) (n uint64, err error) {
	lower, upper := store.AllTruncatedKeys(code)
	err = r.Scan(lower, upper, func(_, _ []byte) error {
		n++
		return nil
	})

	return n, err
}

// keepTruncated keeps the adverse events, ends and links of the leaves from an index on, which are
// about to be removed. It omits leaves that no listed key signed, and events that the authority had
// already reversed (rule L10 of docs/spec.md). One event stands for the rest of a history that is
// too long.
func keepTruncated(b *store.Batch, l *statusLog, from uint64) (err error) {
	type history struct {
		authority string
		kind      statuslog.Kind
		subject   trust.Subject
		counts    bool // a thief's void events take no room from the authority's
	}
	lengths := map[history]int{}
	for index := from; index < l.tree.Size(); index++ {
		var k leafMetadata
		if err := loadInto(b, l.db().metadataKey(index), &k); err != nil {
			return err
		}

		if !k.Verified || k.Province != l.code {
			continue
		}

		leaf, signed, err := l.db().batch(b, index)
		if err != nil {
			return err
		}

		// after a compromise, no later lift counts
		counts := l.leafCount.facts != nil && !l.leafCount.ignoredLeaves.Contains(leaf.Position)
		for _, e := range signed.Entries(leaf.Position, leaf.Recorded) {
			h := history{e.Authority, e.Kind, e.Subject, counts}
			length := lengths[h]
			standsForRest := length == statuslog.MaxHistory && e.IsAdverse()
			if length >= statuslog.MaxHistory && !standsForRest {
				continue
			}

			lengths[h]++
			maySettle := e.Status == statuslog.StatusValid || e.Corrects != nil
			if counts && maySettle {
				if err := markSettled(b, l.code, &e); err != nil {
					return err
				}
			}

			if e.CanBeVoid() {
				b.Set(truncatedRow(l.code, &e, false))
			}
		}
	}

	l.truncated, err = countTruncated(b, l.code)
	return err
}

// maxRecentEvents bounds the work of keepRecent, which delays all other writes, to about a second.
const maxRecentEvents = 1 << 18

// keepRecent is keepTruncated for a log that is about to be fetched again. The log may be merely
// behind or may have forked at an unknown leaf, so keepRecent covers its newest leaves.
func keepRecent(b *store.Batch, l *statusLog) error {
	from := l.tree.Size()
	for events := 0; from > 0 && events < maxRecentEvents; from-- {
		_, signed, err := l.db().batch(b, from-1)
		if err != nil {
			return err
		}

		events += 4 + len(signed.Events) // a leaf costs as much as four events
	}

	return keepTruncated(b, l, from)
}

// markSettled marks the rows that the counting event e corrects or settles. It leaves reported rows
// to the upstream, which could otherwise have a row that this registry has seen itself overwritten.
func markSettled(b *store.Batch, code trust.Province, e *statuslog.Entry) error {
	lower, upper := store.TruncatedKeys(code, uint8(e.Kind), e.Subject, e.Authority)
	return scan(b, lower, upper, func(key []byte, c *truncatedEvent) error {
		if c.Settled || store.IsReportedTruncated(key) {
			return nil
		}

		void := c.entry()
		switch {
		case e.Corrects != nil && *e.Corrects == void.Ref:
			b.Set(truncatedRow(code, &void, true))
		case e.Status == statuslog.StatusValid && !void.Status.IsFinal() && e.Settles(&void):
			// e settles the status and the end. A link stays void.
			void.Expires = 0
			settled := void.Licence == nil
			b.Set(truncatedRow(code, &void, settled))
		}

		return nil
	})
}

// withTruncated adds an authority's truncated events about a subject to its entries from the log,
// unless the log has them again. An empty authority selects all. The result is in log order.
func withTruncated(
	r store.Reader,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
	logged []statuslog.Entry,
) ([]statuslog.Entry, error) {
	if p.TruncatedEventCount == 0 {
		return logged, nil
	}

	rows, err := truncatedAbout(r, p.Code, authority, kind, subject)
	if err != nil || len(rows) == 0 {
		return logged, err
	}

	all := slices.Clip(logged)
	for _, void := range rows {
		if !slices.ContainsFunc(logged, func(e statuslog.Entry) bool { return e.Repeats(&void) }) {
			all = append(all, void)
		}
	}

	statuslog.SortEntries(all)
	return all, nil
}

// truncatedSubjects returns the subjects of a kind that have truncated events, in order.
func truncatedSubjects(
	r store.Reader,
	p *registry.Province,
	kind statuslog.Kind,
) (subjects []trust.Subject, err error) {
	err = EachTruncated(r, p, 0, func(e *statuslog.Entry) error {
		if e.Kind == kind {
			subjects = append(subjects, e.Subject)
		}

		return nil
	})

	return slices.Compact(subjects), err
}

// EachTruncated calls f with the p.Truncated events that new epochs removed from p's log, except
// the first skip, until f returns an error. Their order is fixed within an epoch. Many may be
// settled; InDoubt tells.
func EachTruncated(r store.Reader, p *registry.Province, skip uint64, f func(e *statuslog.Entry) error) error {
	if skip >= p.TruncatedEventCount {
		return nil
	}

	lower, upper := store.AllTruncatedKeys(p.Code)
	return r.Scan(lower, upper, func(_, value []byte) error {
		if skip > 0 {
			skip--
			return nil
		}

		var c truncatedEvent
		if err := decode(value, &c); err != nil {
			return err
		}

		return f(new(c.entry()))
	})
}

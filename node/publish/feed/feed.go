// Package feed serves a province's status log as pages of changes, for platforms that keep the
// status of credentials in their own database.
//
// Each page ends with a cursor, which the reader sends with its next request, so the node stores
// nothing about readers. If the cursor no longer fits the log, the page is marked as a reset and
// starts again from the beginning. A reader that applies every page, and clears its table at a
// reset, ends with the same statuses as the log.
//
// The feed is no substitute for a verdict: it says nothing about a credential's signature, or about
// whether its issuer is trusted.
package feed

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxPage is the largest number of changes in a page of the HTTP API.
const MaxPage = 1000

// maxWork ends a page early. It counts the events that were parsed or folded.
const maxWork = 1 << 18

// Page returns up to limit changes that follow the cursor. An empty cursor selects the start. limit
// is positive. Refusal: Malformed.
func (l *Log) Page(after string, limit int) (*api.Page, error) {
	at, err := parseCursor(after)
	if err != nil {
		return nil, err
	}

	index, reset, err := l.resume(at)
	if err != nil {
		return nil, err
	}

	if reset != "" {
		index = 0
		at = cursor{}
	}

	w := walk{log: l, histories: map[row][]statuslog.Entry{}, changes: []api.Change{}, limit: limit}
	truncated := l.province.TruncatedEventCount
	if at.check == 0 {
		if truncated, err = w.readTruncated(at.position); err != nil {
			return nil, fmt.Errorf("reading the truncated events of %s: %w", l.province.Code, err)
		}
	}

	var last *statuslog.Leaf
	for skip := at.events; index < l.province.Log.Size && !w.full(); skip = 0 {
		if last, err = l.leaves.leaf(index); err != nil {
			return nil, err
		}

		if at.events, err = w.read(last, skip); err != nil {
			return nil, fmt.Errorf("reading position %d of %s: %w", last.Position, l.province.Code, err)
		}

		if at.events != wholeLeaf {
			break
		}

		if index, err = l.following(index, last.Position); err != nil {
			return nil, err
		}
	}

	next := l.cursorAt(last, at.events)
	if last == nil {
		next.position = truncated
	}

	return &api.Page{
		Province: l.province.Code,
		Standing: l.standing,
		Overdue:  l.overdue,
		Reset:    reset,
		Changes:  w.changes,
		Next:     next.String(),
		More:     index < l.province.Log.Size || truncated < l.province.TruncatedEventCount,
	}, nil
}

// following returns the index of the leaf that a page reads after the given one, or the size of
// the log.
func (l *Log) following(index, position uint64) (uint64, error) {
	if !l.onlyDoubts {
		return index + 1, nil
	}

	// Only a leaf that does not count has void events.
	uncounted := l.province.IgnoredLeaves
	at := sort.Search(len(uncounted), func(i int) bool { return uncounted[i].Position > position })
	if at == len(uncounted) {
		return l.province.Log.Size, nil
	}

	if uncounted[at].Position == position+1 {
		return index + 1, nil
	}

	next, _, err := l.leaves.find(uncounted[at].Position)
	return max(next, index+1), err
}

type row struct {
	authority string
	kind      statuslog.Kind
	subject   trust.Subject
}

// A walk collects the changes of one page.
type walk struct {
	log         *Log
	histories   map[row][]statuslog.Entry
	changes     []api.Change
	limit, work int
}

func (w *walk) full() bool { return len(w.changes) >= w.limit || w.work >= maxWork }

var errFull = errors.New("the page is full")

// readTruncated adds the doubts from events that new epochs removed, except the first skip. They
// precede all leaves and have position 0. It returns the number of events that the reader has passed.
func (w *walk) readTruncated(skip uint64) (passed uint64, err error) {
	passed = skip
	err = w.log.leaves.eachTruncated(skip, func(e *statuslog.Entry) error {
		if w.full() {
			return errFull
		}

		passed = passed + 1
		w.work = w.work + 1
		after, err := w.stateAfter(e, statuslog.EventRef{Position: math.MaxUint64})
		if doubt := after.DoubtEntry(); doubt != nil && doubt.Repeats(e) {
			e.Ref = statuslog.EventRef{}
			w.add(e, after)
		}

		return err
	})
	if err == errFull {
		err = nil
	}

	return passed, err
}

// read adds a leaf's events after the first skip. It returns the index of the first event that did
// not fit, or wholeLeaf.
func (w *walk) read(leaf *statuslog.Leaf, skip int) (int, error) {
	w.work += 1 + len(leaf.RawBatch)/64 // an event has about 64 bytes
	why := w.log.province.IgnoredLeaves.Reason(leaf.Position)
	void := why.VoidsEntries()
	wanted := void || (why == statuslog.NotIgnored && !w.log.onlyDoubts)
	if skip == wholeLeaf || !wanted {
		return wholeLeaf, nil
	}

	batch, err := statuslog.ReadBatch(leaf.RawBatch)
	if err != nil {
		return 0, err
	}

	for i, e := range batch.Entries(leaf.Position, leaf.Recorded) {
		if i < skip || e.Kind == statuslog.KindCRL || e.Kind == statuslog.KindIssuance || (void && !e.CanBeVoid()) {
			continue
		}

		if w.full() {
			return i, nil
		}

		last := e.Ref
		if w.log.onlyDoubts { // the reader will not see the event that settles the doubt
			last.Position = math.MaxUint64
		}

		after, err := w.stateAfter(&e, last)
		if err != nil {
			return 0, err
		}

		e.Void = void
		if !void || (after.DoubtEntry() != nil && after.DoubtEntry().IsAdverse() == e.IsAdverse()) {
			w.add(&e, after)
		}
	}

	return wholeLeaf, nil
}

func (w *walk) add(e *statuslog.Entry, after statuslog.State) {
	var voidEnd trust.Time
	if after.VoidExpiryEntry != nil {
		voidEnd = after.VoidExpiryEntry.Expires
	}

	w.changes = append(w.changes, api.Change{
		Province:         w.log.province.Code,
		Position:         e.Ref.Position,
		Index:            e.Ref.Index,
		Authority:        e.Authority,
		Kind:             e.Kind.String(),
		Subject:          e.Subject,
		Event:            e.Status,
		Void:             e.Void,
		Reason:           e.Reason,
		SourceStatusCode: e.SourceStatusCode,
		Effective:        e.Effective,
		Recorded:         e.Recorded,
		Status:           after.Status,
		Since:            after.Since,
		Expires:          after.Expires,
		Successor:        (*api.Replacement)(after.Successor),
		Licence:          after.Licence,
		InDoubtAfter:     voidEnd,
		LinkInDoubt:      after.VoidLinkEntry != nil,
	})
}

// stateAfter folds the events about e's subject up to last, and all void ones, because those that
// an epoch truncated have no place in the log. It ignores the clock, because no further change
// would announce an event that takes effect a few seconds from now. An event that a
// statuslog.Overflow omits has the zero state.
func (w *walk) stateAfter(e *statuslog.Entry, last statuslog.EventRef) (_ statuslog.State, err error) {
	key := row{e.Authority, e.Kind, e.Subject}
	history, known := w.histories[key]
	if !known {
		if history, err = w.log.leaves.events(key); err != nil {
			return statuslog.State{}, err
		}

		w.histories[key] = history
	}

	w.work += max(len(history), statuslog.HistoryLength(history))
	if !slices.ContainsFunc(history, func(h statuslog.Entry) bool { return h.Ref == e.Ref }) {
		return statuslog.State{}, nil
	}

	history = slices.DeleteFunc(slices.Clone(history), func(h statuslog.Entry) bool {
		return !h.Void && last.Before(h.Ref)
	})

	if e.Kind == statuslog.KindDispute {
		return statuslog.State{
			Status: e.Status,
			Since:  cmp.Or(statuslog.DisputedSince(history, math.MaxInt64), e.Effective),
		}, nil
	}

	return statuslog.Fold(history, math.MaxInt64), nil
}

// Package feed serves a province's status log as pages of changes, for platforms that keep the
// status of credentials in their own database.
//
// Each page ends with a cursor, which the reader sends with its next request, so the node stores
// nothing about readers. If the cursor no longer fits the log, the page is marked as a reset and
// starts again from the beginning. A reader that applies every page, and clears its table at a
// reset, ends with the same statuses as the log.
//
// The feed is not a substitute for a verdict: it says nothing about a credential's signature, or
// about whether its issuer is trusted.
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

// MaxPageSize is the largest number of changes in a page of the HTTP API.
const MaxPageSize = 1000

// maxPageWork is the amount of work after which a page ends early, measured in events parsed or
// folded.
const maxPageWork = 1 << 18

// Page returns up to limit changes that follow the cursor. An empty cursor selects the start. limit
// must be positive. Refusal: Malformed.
func (l *Log) Page(cursorText string, limit int) (*api.ChangePage, error) {
	cur, err := parseCursor(cursorText)
	if err != nil {
		return nil, err
	}

	leafIndex, resetReason, err := l.resolveCursor(cur)
	if err != nil {
		return nil, err
	}

	if resetReason != "" {
		leafIndex = 0
		cur = cursor{}
	}

	builder := pageBuilder{
		log:        l,
		histories:  map[historyKey][]statuslog.Entry{},
		changes:    []api.Change{},
		maxChanges: limit,
	}
	truncatedEventsRead := l.province.TruncatedEventCount
	if cur.checksum == 0 {
		if truncatedEventsRead, err = builder.addTruncatedEvents(cur.position); err != nil {
			return nil, fmt.Errorf("reading the truncated events of %s: %w", l.province.Code, err)
		}
	}

	var lastLeaf *statuslog.Leaf
	for skip := cur.eventsRead; leafIndex < l.province.Log.Size && !builder.isFull(); skip = 0 {
		if lastLeaf, err = l.leaves.leafAtIndex(leafIndex); err != nil {
			return nil, err
		}

		if cur.eventsRead, err = builder.addLeafEvents(lastLeaf, skip); err != nil {
			return nil, fmt.Errorf("reading position %d of %s: %w", lastLeaf.Position, l.province.Code, err)
		}

		if cur.eventsRead != allEventsRead {
			break
		}

		if leafIndex, err = l.nextLeafIndex(leafIndex, lastLeaf.Position); err != nil {
			return nil, err
		}
	}

	nextCursor := l.cursorAt(lastLeaf, cur.eventsRead)
	if lastLeaf == nil {
		nextCursor.position = truncatedEventsRead
	}

	var positiveAuthorities map[string]trust.Time
	nextCursor.positiveID = l.positiveID()
	if nextCursor.positiveID != cur.positiveID {
		positiveAuthorities = l.province.List.PositiveAuthorities()
	}

	return &api.ChangePage{
		Province: l.province.Code,
		Standing: l.standing,
		Overdue:  l.overdueAuthorities,
		Positive: positiveAuthorities,
		Reset:    resetReason,
		Changes:  builder.changes,
		Next:     nextCursor.String(),
		More:     leafIndex < l.province.Log.Size || truncatedEventsRead < l.province.TruncatedEventCount,
	}, nil
}

// nextLeafIndex returns the index of the leaf that a page reads after the given one, or the size of
// the log.
func (l *Log) nextLeafIndex(index, position uint64) (uint64, error) {
	if !l.onlyDoubts {
		return index + 1, nil
	}

	// Only a leaf that does not count has void events.
	ignoredLeaves := l.province.IgnoredLeaves
	nextIgnored := sort.Search(len(ignoredLeaves), func(i int) bool { return ignoredLeaves[i].Position > position })
	if nextIgnored == len(ignoredLeaves) {
		return l.province.Log.Size, nil
	}

	if ignoredLeaves[nextIgnored].Position == position+1 {
		return index + 1, nil
	}

	next, _, err := l.leaves.leafAtPosition(ignoredLeaves[nextIgnored].Position)
	return max(next, index+1), err
}

type historyKey struct {
	authority string
	kind      statuslog.Kind
	subject   trust.Subject
}

// A pageBuilder collects the changes of one page.
type pageBuilder struct {
	log                  *Log
	histories            map[historyKey][]statuslog.Entry
	changes              []api.Change
	maxChanges, workDone int
}

func (b *pageBuilder) isFull() bool {
	return len(b.changes) >= b.maxChanges || b.workDone >= maxPageWork
}

var errPageFull = errors.New("the page is full")

// addTruncatedEvents adds the doubts raised by the events that new epochs removed, skipping the
// first skip events. These events precede all leaves and have position 0. It returns the number of
// events that the reader has passed.
func (b *pageBuilder) addTruncatedEvents(skip uint64) (passedCount uint64, err error) {
	passedCount = skip
	err = b.log.leaves.eachTruncatedEvent(skip, func(e *statuslog.Entry) error {
		if b.isFull() {
			return errPageFull
		}

		passedCount++
		b.workDone++
		newState, err := b.stateAfter(e, statuslog.EventRef{Position: math.MaxUint64})
		if doubtEntry := newState.DoubtEntry(); doubtEntry != nil && doubtEntry.IsDuplicateOf(e) {
			e.Ref = statuslog.EventRef{}
			b.addChange(e, newState)
		}

		return err
	})
	if err == errPageFull {
		err = nil
	}

	return passedCount, err
}

// addLeafEvents adds a leaf's events, starting at index skip. It returns the index of the first
// event that did not fit, or allEventsRead.
func (b *pageBuilder) addLeafEvents(leaf *statuslog.Leaf, skip int) (int, error) {
	b.workDone += 1 + len(leaf.RawBatch)/64 // an event has about 64 bytes
	ignoreReason := b.log.province.IgnoredLeaves.Reason(leaf.Position)
	isVoid := ignoreReason.VoidsEntries()
	isWanted := isVoid || (ignoreReason == statuslog.NotIgnored && !b.log.onlyDoubts)
	if skip == allEventsRead || !isWanted {
		return allEventsRead, nil
	}

	batch, err := statuslog.ReadBatch(leaf.RawBatch)
	if err != nil {
		return 0, err
	}

	for i, entry := range batch.Entries(leaf.Position, leaf.Recorded) {
		isStatusChange := entry.Kind != statuslog.KindCRL && entry.Kind != statuslog.KindIssuance
		hasNoEffect := isVoid && !entry.CanBeVoid()
		if i < skip || !isStatusChange || hasNoEffect {
			continue
		}

		if b.isFull() {
			return i, nil
		}

		lastRef := entry.Ref
		if b.log.onlyDoubts { // the reader will not see the event that settles the doubt
			lastRef.Position = math.MaxUint64
		}

		newState, err := b.stateAfter(&entry, lastRef)
		if err != nil {
			return 0, err
		}

		entry.Void = isVoid
		doubtEntry := newState.DoubtEntry()
		agreesWithDoubt := doubtEntry != nil && doubtEntry.IsAdverse() == entry.IsAdverse()
		if !isVoid || agreesWithDoubt {
			b.addChange(&entry, newState)
		}
	}

	return allEventsRead, nil
}

func (b *pageBuilder) addChange(entry *statuslog.Entry, newState statuslog.State) {
	var voidExpiry trust.Time
	if newState.VoidExpiryEntry != nil {
		voidExpiry = newState.VoidExpiryEntry.Expires
	}

	b.changes = append(b.changes, api.Change{
		Province:         b.log.province.Code,
		Position:         entry.Ref.Position,
		Index:            entry.Ref.Index,
		Authority:        entry.Authority,
		Kind:             entry.Kind.String(),
		Subject:          entry.Subject,
		Event:            entry.Status,
		Void:             entry.Void,
		Reason:           entry.Reason,
		SourceStatusCode: entry.SourceStatusCode,
		Effective:        entry.Effective,
		Recorded:         entry.Recorded,
		Status:           newState.Status,
		Since:            newState.Since,
		Expires:          newState.Expires,
		Successor:        (*api.Replacement)(newState.Successor),
		Licence:          newState.Licence,
		InDoubtAfter:     voidExpiry,
		LinkInDoubt:      newState.VoidLinkEntry != nil,
	})
}

// stateAfter folds the events about entry's subject up to lastRef. It also includes all void
// events, because those that an epoch truncated have no position in the log. It ignores the clock,
// because no later change would announce an event that takes effect a few seconds from now. An
// event that a statuslog.OverflowEntries omits has the zero state.
func (b *pageBuilder) stateAfter(entry *statuslog.Entry, lastRef statuslog.EventRef) (_ statuslog.State, err error) {
	key := historyKey{entry.Authority, entry.Kind, entry.Subject}
	history, isCached := b.histories[key]
	if !isCached {
		if history, err = b.log.leaves.events(key); err != nil {
			return statuslog.State{}, err
		}

		b.histories[key] = history
	}

	b.workDone += max(len(history), statuslog.HistoryLength(history))
	if !slices.ContainsFunc(history, func(h statuslog.Entry) bool { return h.Ref == entry.Ref }) {
		return statuslog.State{}, nil
	}

	history = slices.DeleteFunc(slices.Clone(history), func(h statuslog.Entry) bool {
		return !h.Void && lastRef.Before(h.Ref)
	})

	if entry.Kind == statuslog.KindDispute {
		return statuslog.State{
			Status: entry.Status,
			Since:  cmp.Or(statuslog.DisputedSince(history, math.MaxInt64), entry.Effective),
		}, nil
	}

	return statuslog.Fold(history, math.MaxInt64), nil
}

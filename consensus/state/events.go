package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// maxEvents bounds the events read for one subject, so that an authority cannot exhaust a verifier's memory. It allows years of hourly
// CRLs.
const maxEvents = 1 << 16

// ErrTooManyEvents is returned when an authority has more than 65,536 events about a subject.
var ErrTooManyEvents = fmt.Errorf("there are more than %d", maxEvents)

// maxOfEach bounds the events per authority in a query for all authorities. An authority with more is omitted and cannot crowd out the
// others.
const maxOfEach = 1 << 10

// Events returns an authority's counting events about a subject, in log order. It ignores staged leaves. More than 65,536 events are an
// error. An empty authority selects all authorities that have at most 1,024 events. v must be the database view that p belongs to.
func Events(v *store.View, p *registry.Province, authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	if authority == "" {
		return eventsOfAll(v, p, kind, subject)
	}
	var entries []statuslog.Entry
	err := v.ScanPrefix(store.AuthorityPrefix(p.Code, uint8(kind), subject, authority), func(key, value []byte) error {
		entry, counts, err := countedEvent(p, kind, key, value)
		if counts && entry.Authority == authority {
			if len(entries) == maxEvents {
				return ErrTooManyEvents
			}
			entries = append(entries, entry)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the events of a subject of %s: %w", p.Code, err)
	}
	inLogOrder(entries)
	return entries, nil
}

func eventsOfAll(v *store.View, p *registry.Province, kind statuslog.Kind, subject trust.Subject) (entries []statuslog.Entry, err error) {
	said := map[string]int{}
	err = v.ScanPrefix(store.EventPrefix(p.Code, uint8(kind), subject), func(key, value []byte) error {
		entry, counts, err := countedEvent(p, kind, key, value)
		if counts {
			if said[entry.Authority]++; said[entry.Authority] <= maxOfEach {
				entries = append(entries, entry)
			}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the events of a subject of %s: %w", p.Code, err)
	}
	entries = slices.DeleteFunc(entries, func(e statuslog.Entry) bool { return said[e.Authority] > maxOfEach })
	inLogOrder(entries)
	return entries, nil
}

// inLogOrder sorts entries, which the database orders by authority.
func inLogOrder(entries []statuslog.Entry) {
	slices.SortFunc(entries, func(a, b statuslog.Entry) int {
		return cmp.Or(cmp.Compare(a.Ref.Position, b.Ref.Position), cmp.Compare(a.Ref.Index, b.Ref.Index))
	})
}

func readEvent(key, value []byte, kind statuslog.Kind, subject trust.Subject) (statuslog.Entry, error) {
	position, index, err := store.EventPosition(key)
	if err != nil {
		return statuslog.Entry{}, err
	}
	var e eventValue
	if err := decode(value, &e); err != nil {
		return statuslog.Entry{}, err
	}
	return e.entry(statuslog.EventRef{Position: position, Index: index}, kind, subject), nil
}

// Subjects calls f for each subject of a kind, starting at from, with its counting events, in log order. It ignores staged leaves. f must not retain
// entries.
func Subjects(v store.Reader, p *registry.Province, kind statuslog.Kind, from trust.Subject, f func(s trust.Subject, entries []statuslog.Entry) error) error {
	var entries []statuslog.Entry
	flush := func() error {
		if len(entries) == 0 {
			return nil
		}
		inLogOrder(entries)
		err := f(entries[0].Subject, entries)
		entries = entries[:0]
		return err
	}
	_, upper := store.EventKeys(p.Code, uint8(kind))
	lower := store.EventPrefix(p.Code, uint8(kind), from)
	err := v.Scan(lower, upper, func(key, value []byte) error {
		entry, counts, err := countedEvent(p, kind, key, value)
		if err != nil || !counts {
			return err
		}
		if len(entries) > 0 && entries[0].Subject != entry.Subject {
			if err := flush(); err != nil {
				return err
			}
		}
		entries = append(entries, entry)
		return nil
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return fmt.Errorf("reading the events of %s of kind %s: %w", p.Code, kind, err)
	}
	return nil
}

// countedEvent reads one event of p's log, and whether it counts.
func countedEvent(p *registry.Province, kind statuslog.Kind, key, value []byte) (e statuslog.Entry, counts bool, err error) {
	position, _, err := store.EventPosition(key)
	if err != nil || position >= p.Log.End {
		return e, false, err
	}
	if p.NotCounting.Has(position) || p.Compaction != nil && p.Compaction.Drops(position) {
		return e, false, nil // dropped events remain stored until they are swept
	}
	e, err = readEvent(key, value, kind, store.EventSubject(key))
	return e, err == nil, err
}

// eventValue is the stored form of an event. It allows reading a subject's events without their batches.
type eventValue struct {
	_           struct{} `cbor:",toarray"`
	Authority   string
	Recorded    trust.Time
	Number      uint64
	Operator    bool
	Status      statuslog.Status
	Reason      string
	SourceCode  string
	Effective   trust.Time
	Expires     trust.Time
	Predecessor *linkValue
	Successor   *linkValue
	Corrects    *refValue
}

type linkValue struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Subject  trust.Subject
}

type refValue struct {
	_        struct{} `cbor:",toarray"`
	Position uint64
	Index    uint32
}

// StoredEvent returns the database key and value of an event.
func StoredEvent(p trust.Province, e *statuslog.Entry) (key, value []byte) {
	return store.EventKey(p, uint8(e.Kind), e.Subject, e.Authority, e.Ref.Position, e.Ref.Index), encode(valueOf(e))
}

// byKey returns the indexes of a leaf's entries in key order.
func byKey(entries []statuslog.Entry) []int32 {
	order := make([]int32, len(entries))
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortFunc(order, func(i, j int32) int {
		x, y := &entries[i], &entries[j]
		return cmp.Or(cmp.Compare(x.Kind, y.Kind), bytes.Compare(x.Subject[:], y.Subject[:]), cmp.Compare(i, j))
	})
	return order
}

func valueOf(e *statuslog.Entry) eventValue {
	v := eventValue{
		Authority: e.Authority, Recorded: e.Recorded, Number: e.Number, Operator: e.Operator,
		Status: e.Status, Reason: e.Reason, SourceCode: e.SourceCode, Effective: e.Effective, Expires: e.Expires,
	}
	if e.Predecessor != nil {
		v.Predecessor = &linkValue{Province: e.Predecessor.Province, Subject: e.Predecessor.Subject}
	}
	if e.Successor != nil {
		v.Successor = &linkValue{Province: e.Successor.Province, Subject: e.Successor.Subject}
	}
	if e.Corrects != nil {
		v.Corrects = &refValue{Position: e.Corrects.Position, Index: e.Corrects.Index}
	}
	return v
}

func (v *eventValue) entry(ref statuslog.EventRef, kind statuslog.Kind, subject trust.Subject) statuslog.Entry {
	e := statuslog.Entry{
		Ref: ref, Authority: v.Authority, Recorded: v.Recorded, Number: v.Number, Operator: v.Operator,
		Event: statuslog.Event{
			Kind: kind, Subject: subject, Status: v.Status, Reason: v.Reason, SourceCode: v.SourceCode,
			Effective: v.Effective, Expires: v.Expires,
		},
	}
	if v.Predecessor != nil {
		e.Predecessor = &statuslog.Link{Province: v.Predecessor.Province, Subject: v.Predecessor.Subject}
	}
	if v.Successor != nil {
		e.Successor = &statuslog.Link{Province: v.Successor.Province, Subject: v.Successor.Subject}
	}
	if v.Corrects != nil {
		e.Corrects = &statuslog.EventRef{Position: v.Corrects.Position, Index: v.Corrects.Index}
	}
	return e
}

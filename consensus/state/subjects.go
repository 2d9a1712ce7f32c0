package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// EachSubject calls f for each subject of a kind, in order and beginning with start, with its
// counting and void events in log order. It ignores staged leaves. f must not retain entries. Each
// event costs a random read.
func EachSubject(
	v store.Reader,
	p *registry.Province,
	kind statuslog.Kind,
	start trust.Subject,
	f func(s trust.Subject, entries []statuslog.Entry) error,
) error {
	pendingSubjects, err := truncatedSubjects(v, p, kind)
	if err != nil {
		return err
	}

	fail := func(err error) error { return fmt.Errorf("reading the events of %s of kind %s: %w", p.Code, kind, err) }
	emitSubject := func(subject trust.Subject, loggedEntries []statuslog.Entry) error {
		entries, err := mergeTruncatedEvents(v, p, "", kind, subject, loggedEntries)
		if err != nil {
			return err
		}

		if len(entries) == 0 || bytes.Compare(subject[:], start[:]) < 0 {
			return nil
		}

		return f(subject, entries)
	}

	// A subject may have only truncated events, so the two ascending sequences are merged.
	err = eachEventGroup(v, p.Code, kind, start, func(keys [][]byte) error {
		return readEventGroup(v, p, keys, func(entries []statuslog.Entry) error {
			subject := entries[0].Subject
			for len(pendingSubjects) > 0 && bytes.Compare(pendingSubjects[0][:], subject[:]) <= 0 {
				pendingSubject := pendingSubjects[0]
				pendingSubjects = pendingSubjects[1:]
				if pendingSubject == subject {
					continue
				}

				if err := emitSubject(pendingSubject, nil); err != nil {
					return err
				}
			}

			return emitSubject(subject, entries)
		})
	})
	if err != nil {
		return fail(err)
	}

	for _, subject := range pendingSubjects {
		if err := emitSubject(subject, nil); err != nil {
			return fail(err)
		}
	}

	return nil
}

// eachEventGroup calls f with the keys of the events that have the same store.SubjectPrefixOf.
func eachEventGroup(
	v store.Reader,
	province trust.Province,
	kind statuslog.Kind,
	start trust.Subject,
	f func(keys [][]byte) error,
) error {
	var keys [][]byte
	lower, upper := store.EventRange(province, uint8(kind), start)
	err := v.Scan(lower, upper, func(key, _ []byte) (err error) {
		if len(keys) > 0 && store.SubjectPrefixOf(key) != store.SubjectPrefixOf(keys[0]) {
			err = f(keys)
			keys = keys[:0]
		}

		keys = append(keys, bytes.Clone(key))
		return err
	})
	if err != nil {
		return err
	}

	if len(keys) == 0 {
		return nil // the range has no events
	}

	return f(keys)
}

// readEventGroup calls f for each subject in a group, with the subject's counting and void events
// from the log.
func readEventGroup(
	v store.Reader,
	p *registry.Province,
	keys [][]byte,
	f func(entries []statuslog.Entry) error,
) error {
	var entries []statuslog.Entry
	for _, key := range keys {
		e, ok, err := visibleEvent(v, p, key)
		if err != nil {
			return err
		}

		if ok {
			entries = append(entries, e)
		}
	}

	slices.SortFunc(entries, func(a, b statuslog.Entry) int {
		return cmp.Or(bytes.Compare(a.Subject[:], b.Subject[:]), a.Ref.Compare(b.Ref))
	})

	start := 0
	for i := range entries {
		if i+1 == len(entries) || entries[i+1].Subject != entries[i].Subject {
			if err := f(entries[start : i+1 : i+1]); err != nil {
				return err
			}

			start = i + 1
		}
	}

	return nil
}

// LogExtends reports whether p's log begins with all leaves of an earlier one. It costs a few
// lookups, however long the log is.
func LogExtends(v store.Reader, p *registry.Province, earlierLog registry.LogInfo) (bool, error) {
	if earlierLog.Size == 0 {
		return true, nil
	}

	if earlierLog.Size >= p.Log.Size {
		return earlierLog.Size == p.Log.Size && earlierLog.Root == p.Log.Root, nil
	}

	tree, err := logStore{p.Code}.loadTree(v, earlierLog.Size)
	if err != nil {
		return false, err
	}

	return tree.Root() == earlierLog.Root, nil
}

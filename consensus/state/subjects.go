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

// Subjects calls f for each subject of a kind, in order and starting at from, with its counting and
// void events in log order. It ignores staged leaves. f must not retain entries. Each event costs a
// random read.
func Subjects(
	v store.Reader,
	p *registry.Province,
	kind statuslog.Kind,
	from trust.Subject,
	f func(s trust.Subject, entries []statuslog.Entry) error,
) error {
	truncated, err := truncatedSubjects(v, p, kind)
	if err != nil {
		return err
	}

	visit := func(s trust.Subject, logged []statuslog.Entry) error {
		entries, err := withTruncated(v, p, "", kind, s, logged)
		if err != nil || len(entries) == 0 || bytes.Compare(s[:], from[:]) < 0 {
			return err
		}

		return f(s, entries)
	}

	// A subject may have only truncated events, so the two ascending sequences are merged.
	err = eachGroup(v, p.Code, kind, from, func(keys [][]byte) error {
		return readGroup(v, p, keys, func(entries []statuslog.Entry) error {
			s := entries[0].Subject
			for ; len(truncated) > 0 && bytes.Compare(truncated[0][:], s[:]) <= 0; truncated = truncated[1:] {
				if truncated[0] == s {
					continue
				}

				if err := visit(truncated[0], nil); err != nil {
					return err
				}
			}

			return visit(s, entries)
		})
	})

	for ; err == nil && len(truncated) > 0; truncated = truncated[1:] {
		err = visit(truncated[0], nil)
	}

	if err != nil {
		return fmt.Errorf("reading the events of %s of kind %s: %w", p.Code, kind, err)
	}

	return nil
}

// eachGroup calls f with the keys of the events that have the same store.EventGroup.
func eachGroup(
	v store.Reader,
	code trust.Province,
	kind statuslog.Kind,
	from trust.Subject,
	f func(keys [][]byte) error,
) error {
	var keys [][]byte
	lower, upper := store.EventKeys(code, uint8(kind), from)
	err := v.Scan(lower, upper, func(key, _ []byte) (err error) {
		if len(keys) > 0 && store.EventGroup(key) != store.EventGroup(keys[0]) {
			err = f(keys)
			keys = keys[:0]
		}

		keys = append(keys, bytes.Clone(key))
		return err
	})
	if err != nil || len(keys) == 0 {
		return err
	}

	return f(keys)
}

// readGroup calls f with the counting and void events that the log has of each subject in a group.
func readGroup(v store.Reader, p *registry.Province, keys [][]byte, f func(entries []statuslog.Entry) error) error {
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

	first := 0
	for i := range entries {
		if i+1 == len(entries) || entries[i+1].Subject != entries[i].Subject {
			if err := f(entries[first : i+1 : i+1]); err != nil {
				return err
			}

			first = i + 1
		}
	}

	return nil
}

// BatchesFrom calls f with the batch of each leaf of p's log from an index on, whether it counts or
// not, until f returns an error. A missing leaf is an error. f must not retain the batch.
func BatchesFrom(v store.Reader, p *registry.Province, index uint64, f func(*statuslog.SignedBatch) error) error {
	err := EachLeaf(v, p.Code, index, p.Log.Size, func(raw []byte) error {
		_, signed, err := readLeaf(raw)
		if err != nil {
			return fault(err)
		}

		index++
		return f(signed)
	})
	if err == nil && index != p.Log.Size {
		return fmt.Errorf("the database has %d leaves of %s, want %d", index, p.Code, p.Log.Size)
	}

	return err
}

// LogExtends reports whether p's log begins with all leaves of an earlier one. It costs a few
// look-ups, however long the log is.
func LogExtends(v store.Reader, p *registry.Province, earlier registry.LogInfo) (bool, error) {
	if earlier.Size == 0 {
		return true, nil
	}

	if earlier.Size >= p.Log.Size {
		return earlier.Size == p.Log.Size && earlier.Root == p.Log.Root, nil
	}

	tree, err := logStore{p.Code}.tree(v, earlier.Size)
	return err == nil && tree.Root() == earlier.Root, err
}

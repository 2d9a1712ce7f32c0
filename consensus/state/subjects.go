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
// random read; a CredentialScan is faster for a kind that fills the log.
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
		if e, counts, err := countedEvent(v, p, key); err != nil {
			return err
		} else if counts {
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

// A CredentialScan visits each credential of a log once, in no particular order. It finds those
// with several events in the keys, and reads all others from the leaves in log order, which is ten
// times as fast as looking them up.
type CredentialScan struct {
	size     uint64            // leaves to cover
	group    trust.Subject     // the next group of keys
	keysRead bool              // all groups are done
	index    uint64            // the next leaf
	visited  map[uint64]uint64 // a bit for each event that was found in the keys
	// truncated has the subjects with truncated events, which are visited last, and their entries
	// from the log. It is nil until the first call.
	truncated map[trust.Subject][]statuslog.Entry
}

// NewCredentialScan returns a scan that covers at least the present leaves of p.
func NewCredentialScan(p *registry.Province) *CredentialScan {
	return &CredentialScan{size: p.Log.Size, visited: map[uint64]uint64{}}
}

// Continue calls f with the counting and void events of each remaining credential, in log order.
// Before each step it calls pay with the number of sequential and random reads. After an error from
// pay, it may be called again with a later state that has the same epoch and trust list.
func (s *CredentialScan) Continue(
	v store.Reader,
	p *registry.Province,
	pay func(sequential, random int) error,
	f func(entries []statuslog.Entry),
) error {
	if s.truncated == nil {
		subjects, err := truncatedSubjects(v, p, statuslog.KindCredential)
		if err != nil {
			return err
		}

		s.truncated = map[trust.Subject][]statuslog.Entry{}
		for _, subject := range subjects {
			s.truncated[subject] = nil
		}
	}

	err := s.readLog(v, p, pay, func(entries []statuslog.Entry) {
		if _, has := s.truncated[entries[0].Subject]; has {
			s.truncated[entries[0].Subject] = slices.Clone(entries)
		} else {
			f(entries)
		}
	})
	if err != nil {
		return err
	}

	for subject, logged := range s.truncated {
		if err := pay(0, 1); err != nil {
			return err
		}

		entries, err := withTruncated(v, p, "", statuslog.KindCredential, subject, logged)
		if err != nil {
			return err
		}

		delete(s.truncated, subject)
		if len(entries) > 0 {
			f(entries)
		}
	}

	return nil
}

func (s *CredentialScan) readLog(
	v store.Reader,
	p *registry.Province,
	pay func(sequential, random int) error,
	f func(entries []statuslog.Entry),
) error {
	if !s.keysRead {
		if err := s.readKeys(v, p, pay, f); err != nil {
			return err
		}

		s.keysRead = true
	}

	err := EachLeaf(v, p.Code, s.index, s.size, func(raw []byte) error {
		leaf, signed, err := readLeaf(raw)
		if err != nil {
			return fault(err)
		}

		if err := pay(len(signed.Events), 0); err != nil {
			return err
		}

		s.index++
		if hidden(p, leaf.Position) {
			return nil
		}

		entries := signed.Entries(leaf.Position, leaf.Recorded)
		for i := range entries {
			word, bit := bitOf(entries[i].Ref)
			if entries[i].Kind == statuslog.KindCredential && s.visited[word]&bit == 0 && visible(p, &entries[i]) {
				f(entries[i : i+1])
			}
		}

		return nil
	})
	if err == nil && s.index != s.size {
		return fmt.Errorf("the database has %d leaves of %s, want %d", s.index, p.Code, s.size)
	}

	return err
}

func (s *CredentialScan) readKeys(
	v store.Reader,
	p *registry.Province,
	pay func(sequential, random int) error,
	f func(entries []statuslog.Entry),
) error {
	return eachGroup(v, p.Code, statuslog.KindCredential, s.group, func(keys [][]byte) error {
		s.group = store.EventGroup(keys[0])
		if len(keys) == 1 {
			return pay(1, 0)
		}

		if err := pay(0, len(keys)); err != nil {
			return err
		}

		return readGroup(v, p, keys, func(entries []statuslog.Entry) error {
			for i := range entries {
				word, bit := bitOf(entries[i].Ref)
				s.visited[word] |= bit
			}

			f(entries)
			return nil
		})
	})
}

func bitOf(ref statuslog.EventRef) (word, bit uint64) {
	return ref.Position*(statuslog.MaxEvents/64) + uint64(ref.Index/64), 1 << (ref.Index % 64)
}

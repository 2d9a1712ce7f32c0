package state

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// errStopScan ends a scan early.
var errStopScan = errors.New("enough")

// loadOptional decodes the value of key into v and reports whether the key exists.
func loadOptional(r store.Reader, key []byte, v any) (bool, error) {
	raw, err := r.Load(key)
	if err != nil {
		return false, err
	}

	if raw == nil {
		return false, nil
	}

	return true, decode(raw, v)
}

// loadRequired is loadOptional for a key that must exist.
func loadRequired(r store.Reader, key []byte, v any) error {
	found, err := loadOptional(r, key, v)
	if err != nil {
		return err
	}

	if !found {
		return fmt.Errorf("key %q is missing from the database", key)
	}

	return nil
}

// loadDocument parses the value of key with parse. It returns nil if the key is absent.
func loadDocument[D any](r store.Reader, key []byte, parse func([]byte) (*D, error)) (*D, error) {
	raw, err := r.Load(key)
	if err != nil {
		return nil, err
	}

	if raw == nil {
		return nil, nil
	}

	d, err := parse(raw)
	return d, asFatal(err)
}

// scanRecords calls f with each key in [lower, upper) and its decoded value.
func scanRecords[T any](r store.Reader, lower, upper []byte, f func(key []byte, v *T) error) error {
	return r.Scan(lower, upper, func(key, value []byte) error {
		var v T
		if err := decode(value, &v); err != nil {
			return err
		}

		return f(key, &v)
	})
}

// loadAll returns the decoded values in [lower, upper).
func loadAll[T any](r store.Reader, lower, upper []byte) (values []T, err error) {
	err = scanRecords(r, lower, upper, func(_ []byte, v *T) error {
		values = append(values, *v)
		return nil
	})

	return values, err
}

// asFatal turns an error about stored data into a fatal one. A refusal would merely reject the
// command, and only on this node.
func asFatal(err error) error {
	if err == nil {
		return nil
	}

	if _, ok := trust.AsRefusal(err); ok {
		return errors.New("the database contains unreadable data: " + err.Error())
	}

	return fmt.Errorf("reading the database: %w", err)
}

// collectUpTo returns as many leading values from iterate as fit into maxBytes. It always includes
// the first value.
func collectUpTo(maxBytes int, iterate func(f func(value []byte) error) error) (values [][]byte, err error) {
	err = iterate(func(value []byte) error {
		if len(values) > 0 && len(value) > maxBytes {
			return errStopScan
		}

		maxBytes -= len(value)
		values = append(values, bytes.Clone(value))
		return nil
	})
	if err == errStopScan {
		err = nil
	}

	return values, err
}

// readNationalChain returns the envelopes of the national lists starting at fromSequence, up to
// maxBytes. The first one may exceed the limit. A list that raises the format version is the last;
// see national.TruncateAfterRaise.
func readNationalChain(v store.Reader, fromSequence uint64, maxBytes int) ([][]byte, error) {
	lists, err := collectUpTo(maxBytes, func(f func([]byte) error) error {
		return v.Scan(
			store.NationalListKey(fromSequence),
			store.NationalListEndKey(),
			func(_, value []byte) error { return f(value) },
		)
	})
	if err != nil {
		return nil, fmt.Errorf("reading the national lists from %d: %w", fromSequence, err)
	}

	if len(lists) < 2 {
		return lists, nil
	}

	// If the predecessor is not stored, it may have had any version.
	predecessor, err := v.Load(store.NationalListKey(fromSequence - 1))
	if err != nil {
		return nil, fmt.Errorf("reading national list %d: %w", fromSequence-1, err)
	}

	return national.TruncateAfterRaise(lists, max(1, national.FormatVersionOf(predecessor))), nil
}

// Leaves returns the leaves at [from, to), up to maxBytes. The first one may exceed the limit.
func Leaves(v store.Reader, province trust.Province, from, to uint64, maxBytes int) ([][]byte, error) {
	leaves, err := collectUpTo(maxBytes, func(f func([]byte) error) error { return EachLeaf(v, province, from, to, f) })
	if err != nil {
		return nil, fmt.Errorf("reading leaves %d to %d of %s: %w", from, to, province, err)
	}

	return leaves, nil
}

package state

import (
	"crypto/sha256"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// FragmentBytes is the size of one fragment of a large command. A link of 10 Mbit/s carries it in
// 0.2 s.
const FragmentBytes = 256 << 10

// A CommandFragment carries some of the bytes of a command that is too large for one entry.
// Fragments arrive in order, between other commands, and the last one applies the command. The
// first fragment of another command discards the stored fragments; the remaining ones then have the
// outcome Stale.
type CommandFragment struct {
	_             struct{} `cbor:",toarray"`
	CommandDigest Digest   // of the whole command
	Index         uint64   // from 0
	Count         uint64   // of all fragments
	Data          []byte
}

// SplitCommand splits an encoded command into fragments.
func SplitCommand(command []byte) []*CommandFragment {
	digest := Digest(sha256.Sum256(command))
	count := (len(command) + FragmentBytes - 1) / FragmentBytes
	fragments := make([]*CommandFragment, count)
	for i := range fragments {
		data := command[i*FragmentBytes : min(len(command), (i+1)*FragmentBytes)]
		fragments[i] = &CommandFragment{CommandDigest: digest, Index: uint64(i), Count: uint64(count), Data: data}
	}

	return fragments
}

type storedFragment struct {
	_             struct{} `cbor:",toarray"`
	CommandDigest Digest
	Data          []byte
}

// addFragment stores a fragment. For the last fragment it returns the whole command, and otherwise
// nil.
func addFragment(b *store.Batch, fragment *CommandFragment) (any, error) {
	if fragment.Index == 0 {
		b.DeleteRange(store.CommandFragmentRange())
	} else {
		var prevFragment storedFragment
		found, err := loadOptional(b, store.CommandFragmentKey(fragment.Index-1), &prevFragment)
		if err != nil {
			return nil, err
		}

		if !found || prevFragment.CommandDigest != fragment.CommandDigest {
			return nil, errStale
		}
	}

	if fragment.Index+1 < fragment.Count {
		b.Set(
			store.CommandFragmentKey(fragment.Index),
			encode(storedFragment{CommandDigest: fragment.CommandDigest, Data: fragment.Data}),
		)
		return nil, nil
	}

	var command []byte
	lower, upper := store.CommandFragmentRange()
	err := scanRecords(b, lower, upper, func(_ []byte, p *storedFragment) error {
		command = append(command, p.Data...)
		return nil
	})
	if err != nil {
		return nil, err
	}

	b.DeleteRange(lower, upper)
	body, err := DecodeCommand(append(command, fragment.Data...))
	if err != nil {
		return nil, asFatal(err)
	}

	if _, nested := body.(*CommandFragment); nested {
		return nil, fmt.Errorf("command fragments cannot be nested: %w", ErrUnknownCommand)
	}

	return body, nil
}

// Package signer prevents a signer of the national list from signing two different lists with one
// number, which would fork the federation. Signers fetch drafts from a node that they need not
// trust, and a hostile node could show each of them a different draft.
//
// Beside each key file the package therefore stores what that key has signed, and it writes each
// signature there before the signature leaves the machine. docs/formats/national-drafts.md has the
// rules and their proof. The package prints nothing and does not use the network.
package signer

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// storedHistory is the content of memory.json.
type storedHistory struct {
	InForce       []byte        `json:"inForce,omitzero"` // envelope
	HighestSigned uint64        `json:"highestSigned,omitzero"`
	Signed        []storedEntry `json:"signed"`
}

type storedEntry struct {
	List []byte `json:"list"` // envelope
	Sent bool   `json:"sent,omitzero"`
}

// A signedEntry is the latest list that the key has signed after a given predecessor.
type signedEntry struct {
	*national.Document
	// sentToNode is set if the list was sent to a node, so that it cannot be taken back. Otherwise
	// the coordinator has the list as a file, and can discard it.
	sentToNode bool
}

// A signingHistory records what a key has signed. The manual calls it the key's memory. It is
// locked until unlock is called.
type signingHistory struct {
	dir    string
	unlock func()
	// listInForce is the newest list that the key's owner has seen in force. It is nil until a node
	// has been used.
	listInForce *national.Document
	// highestSignedNumber is the highest number of any list that the key has signed as a file. The
	// lists below that number are in force.
	highestSignedNumber uint64
	entries             []signedEntry
}

func locateHistory(keyFile string) (*signingHistory, error) {
	keyFile, err := filepath.EvalSymlinks(keyFile) // a link must not get a history of its own
	if err != nil {
		return nil, err
	}

	return &signingHistory{dir: strings.TrimSuffix(keyFile, ".pem") + ".memory"}, nil
}

func openHistory(keyFile string) (*signingHistory, error) {
	history, err := locateHistory(keyFile)
	if err != nil {
		return nil, err
	}

	if err := os.MkdirAll(history.dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the directory next to the key file that records what the key has signed: %w",
			err)
	}

	if history.unlock, err = keydir.Lock(history.dir); err != nil {
		return nil, err
	}

	if err := history.load(); err != nil {
		history.unlock()
		return nil, fmt.Errorf("reading %s: %w", history.filePath(), err)
	}

	return history, nil
}

func (h *signingHistory) filePath() string { return filepath.Join(h.dir, "memory.json") }

func (h *signingHistory) load() (err error) {
	var record storedHistory
	if !keydir.Exists(h.filePath()) {
		return nil
	}

	if err := keydir.ReadJSON(h.filePath(), &record); err != nil {
		return err
	}

	h.highestSignedNumber = record.HighestSigned
	if record.InForce != nil {
		if h.listInForce, err = national.ReadTrusted(record.InForce); err != nil {
			return err
		}
	}

	for _, e := range record.Signed {
		d, err := national.ReadTrusted(e.List)
		if err != nil {
			return err
		}

		h.entries = append(h.entries, signedEntry{d, e.Sent})
	}

	return nil
}

func (h *signingHistory) save() error {
	record := storedHistory{HighestSigned: h.highestSignedNumber, Signed: []storedEntry{}}
	if h.listInForce != nil {
		record.InForce = h.listInForce.Raw
	}

	for _, e := range h.entries {
		record.Signed = append(record.Signed, storedEntry{e.Raw, e.sentToNode})
	}

	return keydir.WriteJSON(h.filePath(), record)
}

// putEntry adds e, replacing any entry that has the same predecessor.
func (h *signingHistory) putEntry(e signedEntry) {
	h.entries = append(
		slices.DeleteFunc(h.entries, func(old signedEntry) bool { return old.Previous == e.Previous }),
		e,
	)
}

// A DiscardedFunc reports whether the coordinator has discarded the list with the given digest, so
// that nobody will publish it.
type DiscardedFunc func(trust.Digest) bool

func (f DiscardedFunc) isDiscarded(digest trust.Digest) bool { return f != nil && f(digest) }

func newConflictingFileError(e signedEntry) error {
	return trust.Refuse(trust.Equivocation,
		"this key has already signed a different national list %d as a file, with digest %s; if the coordinator has discarded that list, add --discarded",
		e.Sequence, e.Digest.Short())
}

// KnownLists returns the lists in the signing history of the key in keyFile: the list last seen in
// force, and then the lists that the key has signed. It returns nil if the signing history is
// unreadable, in which case the key cannot sign anyway.
func KnownLists(keyFile string) (lists []*national.Document) {
	history, err := locateHistory(keyFile)
	if err != nil || history.load() != nil {
		return nil
	}

	if history.listInForce != nil {
		lists = append(lists, history.listInForce)
	}

	for _, e := range history.entries {
		lists = append(lists, e.Document)
	}

	return lists
}

// RecordFileSignature records that the key in keyFile has signed a list that is passed around as a
// file. It replaces a different file with the same number only if isDiscarded, which may be nil,
// reports that file as discarded. Refusals: Rollback (an old number), Equivocation (the list could
// contradict another list).
func RecordFileSignature(keyFile string, signedList []byte, isDiscarded DiscardedFunc) error {
	doc, err := national.ReadTrusted(signedList)
	if err != nil {
		return err
	}

	history, err := openHistory(keyFile)
	if err != nil {
		return err
	}
	defer history.unlock()

	listInForce := history.listInForce
	if listInForce != nil && (doc.Sequence <= listInForce.Sequence || doc.Contradicts(listInForce)) {
		return trust.Refuse(trust.Equivocation,
			"this list does not follow national list %d, which this key has seen in force; the coordinator must run `hutong national show` with a node",
			listInForce.Sequence)
	}

	if doc.Sequence < history.highestSignedNumber {
		return trust.Refuse(trust.Rollback, "this key has already signed national list %d, so list %d is outdated",
			history.highestSignedNumber, doc.Sequence)
	}

	for _, entry := range history.entries {
		switch {
		case entry.Sequence != doc.Sequence || (!entry.sentToNode && isDiscarded.isDiscarded(entry.Digest)):
		case entry.Digest == doc.Digest:
			return nil
		case !entry.sentToNode:
			return newConflictingFileError(entry)
		default:
			return trust.Refuse(trust.Equivocation,
				"this key has already signed a different national list %d through a node; continue with --node",
				doc.Sequence)
		}
	}

	history.entries = slices.DeleteFunc(
		history.entries,
		func(e signedEntry) bool { return !e.sentToNode || e.Sequence < doc.Sequence },
	)
	history.highestSignedNumber = doc.Sequence
	history.putEntry(signedEntry{Document: doc})
	return history.save()
}

// Package signer prevents a signer of the national list from signing two different lists with one
// number, which would fork the federation. Signers fetch drafts from a node that they need not
// trust, and a hostile node could show each of them another draft.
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

// stored is the content of memory.json.
type stored struct {
	InForce       []byte        `json:"inForce,omitzero"` // envelope
	HighestSigned uint64        `json:"highestSigned,omitzero"`
	Signed        []storedEntry `json:"signed"`
}

type storedEntry struct {
	List []byte `json:"list"` // envelope
	Sent bool   `json:"sent,omitzero"`
}

// An entry is the latest list that the key has signed after one predecessor.
type entry struct {
	*national.Document
	// to a node, so that it cannot be taken back; otherwise the coordinator has it as a file, and
	// can discard it
	sent bool
}

// A memory is locked until close is called.
type memory struct {
	dir   string
	close func()
	// the newest list that the key's owner has seen in force; nil before the first use of a node
	inForce *national.Document
	// the highest number that the key has signed as a file; the lists below it are in force
	highestSigned uint64
	signed        []entry
}

func locate(keyFile string) (*memory, error) {
	keyFile, err := filepath.EvalSymlinks(keyFile) // a link must not get a memory of its own
	if err != nil {
		return nil, err
	}

	return &memory{dir: strings.TrimSuffix(keyFile, ".pem") + ".memory"}, nil
}

func openMemory(keyFile string) (*memory, error) {
	m, err := locate(keyFile)
	if err != nil {
		return nil, err
	}

	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return nil, fmt.Errorf("a key remembers what it signs, beside its file: %w", err)
	}

	if m.close, err = keydir.Lock(m.dir); err != nil {
		return nil, err
	}

	if err := m.load(); err != nil {
		m.close()
		return nil, fmt.Errorf("reading %s: %w", m.file(), err)
	}

	return m, nil
}

func (m *memory) file() string { return filepath.Join(m.dir, "memory.json") }

func (m *memory) load() (err error) {
	var s stored
	if !keydir.Exists(m.file()) {
		return nil
	}

	if err := keydir.ReadJSON(m.file(), &s); err != nil {
		return err
	}

	m.highestSigned = s.HighestSigned
	if s.InForce != nil {
		if m.inForce, err = national.ReadTrusted(s.InForce); err != nil {
			return err
		}
	}

	for _, e := range s.Signed {
		d, err := national.ReadTrusted(e.List)
		if err != nil {
			return err
		}

		m.signed = append(m.signed, entry{d, e.Sent})
	}

	return nil
}

func (m *memory) save() error {
	s := stored{HighestSigned: m.highestSigned, Signed: []storedEntry{}}
	if m.inForce != nil {
		s.InForce = m.inForce.Raw
	}

	for _, e := range m.signed {
		s.Signed = append(s.Signed, storedEntry{e.Raw, e.sent})
	}

	return keydir.WriteJSON(m.file(), s)
}

// put replaces the entry with the predecessor of e.
func (m *memory) put(e entry) {
	m.signed = append(slices.DeleteFunc(m.signed, func(old entry) bool { return old.Previous == e.Previous }), e)
}

// Discarded reports whether the coordinator has discarded the list with a digest, so that nobody
// will publish it.
type Discarded func(trust.Digest) bool

func (f Discarded) has(digest trust.Digest) bool { return f != nil && f(digest) }

func errOtherFile(e entry) error {
	return trust.Refuse(
		trust.Equivocation,
		"this key has signed another national list %d as a file, with digest %s; if the coordinator has discarded that list, add --discarded",
		e.Sequence,
		e.Digest.Short(),
	)
}

// Known returns the lists in the memory of the key in keyFile: the one last seen in force, and then
// those that it has signed. It returns none if the memory is unreadable, which stops any signature.
func Known(keyFile string) (lists []*national.Document) {
	m, err := locate(keyFile)
	if err != nil || m.load() != nil {
		return nil
	}

	if m.inForce != nil {
		lists = append(lists, m.inForce)
	}

	for _, e := range m.signed {
		lists = append(lists, e.Document)
	}

	return lists
}

// Note records that the key in keyFile has signed a list that travels as a file. It replaces
// another file with that number only if discarded, which may be nil, says so. Refusals: Rollback
// (an old number), Equivocation (it could contradict another list).
func Note(keyFile string, signed []byte, discarded Discarded) error {
	d, err := national.ReadTrusted(signed)
	if err != nil {
		return err
	}

	m, err := openMemory(keyFile)
	if err != nil {
		return err
	}
	defer m.close()

	if known := m.inForce; known != nil && (d.Sequence <= known.Sequence || d.Contradicts(known)) {
		return trust.Refuse(
			trust.Equivocation,
			"this key has seen national list %d in force, which this list does not follow; the coordinator must run `hutong national show` with a node",
			known.Sequence,
		)
	}

	if d.Sequence < m.highestSigned {
		return trust.Refuse(trust.Rollback, "this key has signed national list %d, so list %d is old",
			m.highestSigned, d.Sequence)
	}

	for _, e := range m.signed {
		switch {
		case e.Sequence != d.Sequence || (!e.sent && discarded.has(e.Digest)):
		case e.Digest == d.Digest:
			return nil
		case !e.sent:
			return errOtherFile(e)
		default:
			return trust.Refuse(
				trust.Equivocation,
				"this key has signed another national list %d through a node; go on with --node",
				d.Sequence,
			)
		}
	}

	m.signed = slices.DeleteFunc(m.signed, func(e entry) bool { return !e.sent || e.Sequence < d.Sequence })
	m.highestSigned = d.Sequence
	m.put(entry{Document: d})
	return m.save()
}

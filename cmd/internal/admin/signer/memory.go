// Package signer keeps one key of the national list from causing a fork, whatever a node shows to its owner.
// docs/formats/national-drafts.md has the rules and their proof.
//
// Each key has a memory beside its file. Every signature is in it before it leaves the machine. The package prints nothing and does not
// use the network.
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
	InForce []byte        `json:"inForce,omitzero"` // envelope
	Floor   uint64        `json:"floor,omitzero"`
	Signed  []storedEntry `json:"signed"`
}

type storedEntry struct {
	List []byte `json:"list"` // envelope
	Sent bool   `json:"sent,omitzero"`
}

// An entry is the latest list that the key has signed after one predecessor.
type entry struct {
	*national.Document
	sent bool // to a node, so that it cannot be taken back; otherwise the coordinator has it as a file, and can discard it
}

// A memory is locked until close is called.
type memory struct {
	dir     string
	close   func()
	inForce *national.Document // the newest list that the key's owner has seen in force; nil before the first use of a node
	floor   uint64             // the highest number that the key has signed as a file; the lists below it are in force
	signed  []entry
}

func openMemory(keyFile string) (*memory, error) {
	keyFile, err := filepath.EvalSymlinks(keyFile) // a link must not get a memory of its own
	if err != nil {
		return nil, err
	}
	m := &memory{dir: strings.TrimSuffix(keyFile, ".pem") + ".memory"}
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
	if m.floor = s.Floor; s.InForce != nil {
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
	s := stored{Floor: m.floor, Signed: []storedEntry{}}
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

// Note records that the key in keyFile has signed a list that travels as a file. The coordinator's directory orders such lists, so a
// later one replaces an earlier one. Refusals: Rollback (an old number), Equivocation (it could contradict a list that went through a node).
func Note(keyFile string, signed []byte) error {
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
		return trust.Refuse(trust.Equivocation, "this key has seen national list %d in force, which this list does not follow; the coordinator must run `hutong national fetch`", known.Sequence)
	}
	if d.Sequence < m.floor {
		return trust.Refuse(trust.Rollback, "this key has signed national list %d, so list %d is old", m.floor, d.Sequence)
	}
	for _, e := range m.signed {
		switch {
		case !e.sent || e.Sequence != d.Sequence:
		case e.Digest == d.Digest:
			return nil
		default:
			return trust.Refuse(trust.Equivocation, "this key has signed another national list %d through a node; go on with --node", d.Sequence)
		}
	}
	m.signed = slices.DeleteFunc(m.signed, func(e entry) bool { return !e.sent || e.Sequence < d.Sequence })
	m.floor = d.Sequence
	m.put(entry{Document: d})
	return m.save()
}

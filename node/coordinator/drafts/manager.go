// Package drafts collects the signatures for a new national list, and publishes the list once it
// has enough of them (docs/formats/national-drafts.md). The list needs several signers who work in
// different places. Each fetches the draft from a node, signs it and posts it back.
//
// A draft stays at the node that received it, in files outside the Raft log, so all signers of a
// list must use the same node. Each signature has its own file, named after the list's number and
// the signing key. Someone without such a key can therefore store nothing, and one signer cannot
// displace the signature of another. The node is only a means of transport: signers verify a draft
// themselves before they sign it.
package drafts

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Config holds the dependencies of a Manager.
type Config struct {
	Dir     string                                          // for the signatures
	InForce func() *national.Document                       // nil before the first list
	Accept  func(ctx context.Context, chain [][]byte) error // puts fully signed lists in force
	Log     *slog.Logger
}

// A Manager is the drafts that were posted to one node. It is safe for concurrent use. The zero
// value must be opened first.
type Manager struct {
	cfg   Config
	store store

	writing sync.Mutex // held from reading a slot until its new content is stored; taken before mu

	mu   sync.Mutex // held while a state is made, so that many callers cause the work once
	last *state     // nil if the store has changed since
}

// A state is what follows from one list in force and one content of the store. It is never modified.
type state struct {
	inForce *national.Document
	drafts  []*draft.Draft
	keys    []*sm2sig.PublicKey // that may sign: those of inForce, and then those that the next drafts add
	waiting api.NationalDrafts
}

// Open creates cfg.Dir if necessary. The drafts that it contains wait again.
func (m *Manager) Open(cfg Config) (err error) {
	m.cfg = cfg
	m.store, err = openStore(cfg.Dir)
	return err
}

// Waiting returns the lists that wait for signatures. It is cheap unless they have changed. The
// caller must not modify the result.
func (m *Manager) Waiting() api.NationalDrafts { return m.state().waiting }

func (m *Manager) state() *state {
	m.mu.Lock()
	defer m.mu.Unlock()

	s := &state{inForce: m.cfg.InForce(), waiting: api.NationalDrafts{Drafts: []api.NationalDraft{}}}
	if s.inForce == nil {
		return s
	}

	if m.last != nil && m.last.inForce.Digest == s.inForce.Digest {
		return m.last
	}

	envelopes, err := m.store.all()
	if err != nil {
		m.cfg.Log.Warn("cannot read a draft of the national list", "error", err)
	}

	s.drafts = draft.Collect(s.inForce, envelopes)
	s.keys = national.PublicKeys(s.inForce.Keys)
	s.waiting.InForce = s.inForce.Sequence
	for _, d := range s.drafts {
		s.waiting.Drafts = append(s.waiting.Drafts, describe(d))
		for _, k := range d.Keys {
			if d.Previous == s.inForce.Digest && !slices.ContainsFunc(s.keys, k.Key.Equal) {
				s.keys = append(s.keys, k.Key)
			}
		}
	}

	if err == nil { // otherwise the next call reads the store again
		m.last = s
	}

	return s
}

// obsolete reports whether a slot is of no further use: a list with its number is in force, or its
// key may no longer sign. A slot beyond the next two numbers is kept. It was filled before a
// restart, and the node has not replayed its Raft log up to that point yet.
func (s *state) obsolete(at slot) bool {
	maySign := slices.ContainsFunc(s.keys, func(k *sm2sig.PublicKey) bool { return k.ID() == at.key })
	return at.number <= s.inForce.Sequence || (at.number <= s.inForce.Sequence+2 && !maySign)
}

// check returns the list in e with only the signature of key. It verifies that signature before it
// reads the payload.
func (s *state) check(e *dsse.Envelope, key *sm2sig.PublicKey) (*national.Document, error) {
	signature, _ := draft.SignatureOf(e, key.ID())
	if !key.Verify(dsse.PAE(e.PayloadType, e.Payload), signature.Sig) {
		return nil, trust.Refuse(trust.BadSignature, "the draft's signature by key %s is invalid", key.ID().Short())
	}

	raw, err := (&dsse.Envelope{
		PayloadType: e.PayloadType,
		Payload:     e.Payload,
		Signatures:  []dsse.Signature{signature},
	}).Marshal()
	if err != nil {
		return nil, err
	}

	d, err := national.ReadTrusted(raw)
	if err != nil || d.Sequence == s.inForce.Sequence+2 { // its predecessor may arrive later
		return d, err
	}

	if d.Sequence == s.inForce.Sequence {
		return nil, trust.Refuse(trust.Rollback, "national list %d is already in force", d.Sequence)
	}

	return d, d.CheckFollowsTrusted(s.inForce)
}

// Post durably stores the signatures of an untrusted envelope, and publishes the lists that they
// complete. It ignores signatures by unknown keys and those that it has, and stops at the first
// invalid one. So a forgery costs one verification, and a repetition none. Refusals: NotReady,
// TooLarge, Malformed, UnknownKey, BadSignature, and those of national.Document.CheckContinues.
func (m *Manager) Post(ctx context.Context, raw []byte) error {
	s := m.state()
	if s.inForce == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	e, err := draft.Format.Parse(raw)
	if err != nil {
		return err
	}

	digest := e.Digest()
	if digest == s.inForce.Digest {
		return nil
	}

	listed, err := m.add(s, e, digest)
	if err == nil && !listed {
		err = trust.Refuse(trust.UnknownKey, "no key of the coordinator has signed the draft")
	}

	if err == nil {
		_, err = m.add(m.state(), e, digest) // the keys that this draft adds have slots only now
	}

	// Run or another node may have published the list meanwhile, and even its successor. The list
	// is then refused as old.
	if now := m.cfg.InForce(); err != nil && digest != now.Digest && digest != now.Previous {
		return err
	}

	return m.publish(ctx)
}

// add fills the slots of the keys that have signed e, and reports whether there are any.
func (m *Manager) add(s *state, e *dsse.Envelope, digest trust.Digest) (listed bool, _ error) {
	known := s.find(digest)
	for _, key := range s.keys {
		if _, signed := draft.SignatureOf(e, key.ID()); !signed {
			continue
		}

		listed = true
		if known != nil && slices.Contains(known.SignedBy, key.ID()) {
			continue
		}

		d, err := s.check(e, key)
		if err == nil {
			err = m.put(s, d, key)
		}

		if err != nil {
			return true, err
		}
	}

	return listed, nil
}

// put stores d, the result of s.check for key, unless the slot has a later list. It then deletes
// the obsolete slots, which bounds the store.
func (m *Manager) put(s *state, d *national.Document, key *sm2sig.PublicKey) error {
	m.writing.Lock()
	defer m.writing.Unlock()

	at := slot{d.Sequence, key.ID()}
	held, err := m.store.get(at)
	if err != nil {
		return err
	}

	// What the slot has loses to any list if it is damaged, or if it does not follow the list that
	// has taken effect since.
	if e, err := draft.Format.Parse(held); err == nil {
		if old, err := s.check(e, key); err == nil && draft.Compare(old, d) > 0 {
			return nil
		}
	}

	if err := m.store.put(at, d.Raw); err != nil {
		return err
	}

	m.mu.Lock()
	m.last = nil
	m.mu.Unlock()
	return m.store.prune(m.state().obsolete)
}

func (s *state) find(digest trust.Digest) *draft.Draft {
	if at := slices.IndexFunc(s.drafts, func(d *draft.Draft) bool { return d.Digest == digest }); at >= 0 {
		return s.drafts[at]
	}

	return nil
}

// publish puts complete drafts in force.
func (m *Manager) publish(ctx context.Context) error {
	for _, d := range m.state().drafts {
		if d.SignaturesNeeded() > 0 || d.Previous != m.cfg.InForce().Digest {
			continue
		}

		if err := m.cfg.Accept(ctx, [][]byte{d.Raw}); err != nil {
			return err
		}
	}

	return nil
}

// Run publishes the lists whose publication failed, or whose predecessor has taken effect through
// another node, until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	failing := false
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}

		err := m.publish(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			m.cfg.Log.Warn("cannot publish a fully signed national list", "error", err)
		}

		failing = err != nil
	}
}

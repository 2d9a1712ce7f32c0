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
	Dir         string                                          // where the signatures are stored
	ListInForce func() *national.Document                       // returns nil before the first list
	AcceptLists func(ctx context.Context, chain [][]byte) error // puts fully signed lists in force
	Log         *slog.Logger
}

// A Manager holds the drafts that were posted to one node. It is safe for concurrent use. The zero
// value must be opened first.
type Manager struct {
	cfg   Config
	store signatureStore

	writeMu sync.Mutex // held from reading a slot until its new content is stored; taken before mu

	mu             sync.Mutex     // held while a snapshot is built, so that concurrent callers build it only once
	cachedSnapshot *draftSnapshot // nil if the store has changed since it was built
}

// A draftSnapshot is derived from the list in force and the content of the store at one moment. It
// is never modified.
type draftSnapshot struct {
	listInForce   *national.Document
	drafts        []*draft.Draft
	signerKeys    []*sm2sig.PublicKey // the keys of listInForce, followed by those that the next drafts add
	pendingDrafts api.NationalDrafts
}

// Open creates cfg.Dir if necessary. Any drafts that it contains become pending again.
func (m *Manager) Open(cfg Config) (err error) {
	m.cfg = cfg
	m.store, err = openStore(cfg.Dir)
	return err
}

// PendingDrafts returns the lists that are waiting for signatures. It is cheap unless they have
// changed. The caller must not modify the result.
func (m *Manager) PendingDrafts() api.NationalDrafts { return m.currentSnapshot().pendingDrafts }

func (m *Manager) currentSnapshot() *draftSnapshot {
	m.mu.Lock()
	defer m.mu.Unlock()

	snap := &draftSnapshot{
		listInForce:   m.cfg.ListInForce(),
		pendingDrafts: api.NationalDrafts{Drafts: []api.NationalDraft{}},
	}
	if snap.listInForce == nil {
		return snap
	}

	if m.cachedSnapshot != nil && m.cachedSnapshot.listInForce.Digest == snap.listInForce.Digest {
		return m.cachedSnapshot
	}

	envelopes, err := m.store.readAll()
	if err != nil {
		m.cfg.Log.Warn("cannot read a draft of the national list", "error", err)
	}

	snap.drafts = draft.Collect(snap.listInForce, envelopes)
	snap.signerKeys = national.PublicKeys(snap.listInForce.Keys)
	snap.pendingDrafts.InForce = snap.listInForce.Sequence
	for _, d := range snap.drafts {
		snap.pendingDrafts.Drafts = append(snap.pendingDrafts.Drafts, toAPIDraft(d))
		for _, k := range d.Keys {
			if d.Previous == snap.listInForce.Digest && !slices.ContainsFunc(snap.signerKeys, k.Key.Equal) {
				snap.signerKeys = append(snap.signerKeys, k.Key)
			}
		}
	}

	if err == nil { // otherwise the next call reads the store again
		m.cachedSnapshot = snap
	}

	return snap
}

// isSlotObsolete reports whether a slot is no longer needed, because a list with its number is in
// force or its key may no longer sign. A slot beyond the next two numbers is kept: it was filled
// before a restart, and the node has not yet replayed its Raft log up to that point.
func (s *draftSnapshot) isSlotObsolete(sigSlot signatureSlot) bool {
	maySign := slices.ContainsFunc(s.signerKeys, func(k *sm2sig.PublicKey) bool { return k.ID() == sigSlot.keyID })
	return sigSlot.listNumber <= s.listInForce.Sequence || (sigSlot.listNumber <= s.listInForce.Sequence+2 && !maySign)
}

// verifyDraft returns the list in envelope, with only the signature of key. It verifies that
// signature before it parses the payload.
func (s *draftSnapshot) verifyDraft(envelope *dsse.Envelope, key *sm2sig.PublicKey) (*national.Document, error) {
	signature, _ := draft.SignatureOf(envelope, key.ID())
	if !key.Verify(dsse.PAE(envelope.PayloadType, envelope.Payload), signature.Sig) {
		return nil, trust.Refuse(trust.BadSignature, "the draft's signature by key %s is invalid", key.ID().Short())
	}

	raw, err := (&dsse.Envelope{
		PayloadType: envelope.PayloadType,
		Payload:     envelope.Payload,
		Signatures:  []dsse.Signature{signature},
	}).Marshal()
	if err != nil {
		return nil, err
	}

	doc, err := national.ReadTrusted(raw)
	if err != nil {
		return doc, err
	}

	if doc.Sequence == s.listInForce.Sequence+2 { // its predecessor may arrive later
		return doc, nil
	}

	if doc.Sequence == s.listInForce.Sequence {
		return nil, trust.Refuse(trust.Rollback, "national list %d is already in force", doc.Sequence)
	}

	return doc, doc.CheckFollowsTrusted(s.listInForce)
}

// SubmitDraft durably stores the signatures of an untrusted envelope, and publishes the lists that
// they complete. It ignores signatures by unknown keys and signatures that it already has, and
// stops at the first invalid one. So a forgery costs one verification, and a repetition none.
// Refusals: NotReady, TooLarge, Malformed, UnknownKey, BadSignature, and those of
// national.Document.CheckFollowsTrusted.
func (m *Manager) SubmitDraft(ctx context.Context, raw []byte) error {
	snap := m.currentSnapshot()
	if snap.listInForce == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	envelope, err := draft.EnvelopeFormat.Parse(raw)
	if err != nil {
		return err
	}

	digest := envelope.Digest()
	if digest == snap.listInForce.Digest {
		return nil
	}

	hasKnownSigner, err := m.addSignatures(snap, envelope, digest)
	if err == nil && !hasKnownSigner {
		err = trust.Refuse(trust.UnknownKey, "the draft is not signed by any of the coordinator's keys")
	}

	if err == nil {
		// Only now do the keys that this draft adds have slots.
		_, err = m.addSignatures(m.currentSnapshot(), envelope, digest)
	}

	// Run or another node may have published the list meanwhile, and even its successor. The list
	// is then refused as old.
	listInForce := m.cfg.ListInForce()
	if err != nil && digest != listInForce.Digest && digest != listInForce.Previous {
		return err
	}

	return m.publishCompleteDrafts(ctx)
}

// addSignatures fills the slots of the keys that have signed envelope, and reports whether there
// are any.
func (m *Manager) addSignatures(
	snap *draftSnapshot,
	envelope *dsse.Envelope,
	digest trust.Digest,
) (hasKnownSigner bool, _ error) {
	storedDraft := snap.findDraft(digest)
	for _, key := range snap.signerKeys {
		if _, signed := draft.SignatureOf(envelope, key.ID()); !signed {
			continue
		}

		hasKnownSigner = true
		if storedDraft != nil && slices.Contains(storedDraft.SignedBy, key.ID()) {
			continue
		}

		doc, err := snap.verifyDraft(envelope, key)
		if err != nil {
			return true, err
		}

		if err := m.storeSignature(snap, doc, key); err != nil {
			return true, err
		}
	}

	return hasKnownSigner, nil
}

// storeSignature stores doc, the result of snap.verifyDraft for key, unless the slot holds a later
// list. It then deletes the obsolete slots, which bounds the size of the store.
func (m *Manager) storeSignature(snap *draftSnapshot, doc *national.Document, key *sm2sig.PublicKey) error {
	m.writeMu.Lock()
	defer m.writeMu.Unlock()

	sigSlot := signatureSlot{doc.Sequence, key.ID()}
	storedEnvelope, err := m.store.get(sigSlot)
	if err != nil {
		return err
	}

	// Any list replaces the slot's content if that content is corrupt, or does not follow the list
	// that has since taken effect.
	if e, err := draft.EnvelopeFormat.Parse(storedEnvelope); err == nil {
		if storedDoc, err := snap.verifyDraft(e, key); err == nil && draft.Compare(storedDoc, doc) > 0 {
			return nil
		}
	}

	if err := m.store.put(sigSlot, doc.Raw); err != nil {
		return err
	}

	m.mu.Lock()
	m.cachedSnapshot = nil
	m.mu.Unlock()
	return m.store.prune(m.currentSnapshot().isSlotObsolete)
}

func (s *draftSnapshot) findDraft(digest trust.Digest) *draft.Draft {
	if i := slices.IndexFunc(s.drafts, func(d *draft.Draft) bool { return d.Digest == digest }); i >= 0 {
		return s.drafts[i]
	}

	return nil
}

// publishCompleteDrafts puts complete drafts in force.
func (m *Manager) publishCompleteDrafts(ctx context.Context) error {
	for _, d := range m.currentSnapshot().drafts {
		if d.SignaturesNeeded() > 0 || d.Previous != m.cfg.ListInForce().Digest {
			continue
		}

		if err := m.cfg.AcceptLists(ctx, [][]byte{d.Raw}); err != nil {
			return err
		}
	}

	return nil
}

// Run publishes the lists whose publication failed, or whose predecessor has taken effect through
// another node, until ctx is done.
func (m *Manager) Run(ctx context.Context) error {
	wasFailing := false
	for tickCh := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tickCh:
		}

		err := m.publishCompleteDrafts(ctx)
		if err != nil && !wasFailing && ctx.Err() == nil {
			m.cfg.Log.Warn("cannot publish a fully signed national list", "error", err)
		}

		wasFailing = err != nil
	}
}

// Package drafts carries national lists between their signers, and publishes a list once it has enough signatures
// (docs/formats/national-drafts.md).
//
// Each signature is a bulletin, named after the list's number and the key. So a stranger can store nothing, and one signer cannot
// displace another. Signers trust nothing that this package says.
package drafts

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/country/bulletin"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Config holds the dependencies of a Board.
type Config struct {
	Bulletins *bulletin.Store
	InForce   func() *national.Document                       // nil before the first list
	Adopt     func(ctx context.Context, chain [][]byte) error // puts fully signed lists in force
	Log       *slog.Logger
}

// A Board is the drafts that one node knows. It is safe for concurrent use. The zero value must be opened first.
type Board struct {
	cfg   Config
	shelf *bulletin.Shelf

	mu   sync.Mutex // held while a state is made, so that many callers cause the work once
	last *state
}

// A state is what follows from one list in force and one content of the shelf. It is never modified.
type state struct {
	inForce *national.Document
	digests map[string]trust.Digest // of the shelf
	drafts  []*draft.Draft
	keys    []*sm2sig.PublicKey // that may sign: those of inForce, and then those that the next drafts add
	waiting api.NationalDrafts
}

// Open loads the stored drafts.
func (b *Board) Open(cfg Config) (err error) {
	b.cfg = cfg
	b.mu.Lock() // another node may already ask for a name
	defer b.mu.Unlock()
	b.shelf, err = cfg.Bulletins.Shelf("drafts", bulletin.Rule{Wanted: b.wanted, Prefer: b.prefer})
	return err
}

// Waiting returns the lists that wait for signatures. It is cheap unless they have changed. The caller must not modify the result.
func (b *Board) Waiting() api.NationalDrafts { return b.state().waiting }

func (b *Board) state() *state {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := &state{inForce: b.cfg.InForce(), digests: b.shelf.Digests(), waiting: api.NationalDrafts{Drafts: []api.NationalDraft{}}}
	if s.inForce == nil {
		return s
	}
	if b.last != nil && b.last.inForce.Digest == s.inForce.Digest && maps.Equal(b.last.digests, s.digests) {
		return b.last
	}
	var envelopes [][]byte
	for _, name := range slices.Sorted(maps.Keys(s.digests)) {
		raw, err := b.shelf.Get(name)
		if err != nil {
			b.cfg.Log.Warn("cannot read a draft of the national list", "error", err)
			delete(s.digests, name) // so that the next call tries again
		}
		envelopes = append(envelopes, raw)
	}
	s.drafts, s.keys = draft.Collect(s.inForce, envelopes), national.PublicKeys(s.inForce.Keys)
	s.waiting.InForce = s.inForce.Sequence
	for _, d := range s.drafts {
		s.waiting.Drafts = append(s.waiting.Drafts, describe(d))
		for _, k := range d.Keys {
			if d.Previous == s.inForce.Digest && !slices.ContainsFunc(s.keys, k.Key.Equal) {
				s.keys = append(s.keys, k.Key)
			}
		}
	}
	b.last = s
	return s
}

func slot(number uint64, key *sm2sig.PublicKey) string { return fmt.Sprintf("%d-%s", number, key.ID()) }

// owner returns the key that may fill a slot, or nil.
func (s *state) owner(name string) *sm2sig.PublicKey {
	for _, key := range s.keys {
		if name == slot(s.inForce.Sequence+1, key) || name == slot(s.inForce.Sequence+2, key) {
			return key
		}
	}
	return nil
}

func (b *Board) wanted(name string) bool { return b.state().owner(name) != nil }

// prefer implements bulletin.Rule. A slot keeps the latest list that its key has signed.
func (b *Board) prefer(name string, raw, held []byte) (bool, error) {
	s := b.state()
	key := s.owner(name)
	e, err := draft.Format.Parse(raw)
	if err != nil {
		return false, err
	}
	if key == nil || len(e.Signatures) != 1 || e.Signatures[0].KeyID != key.ID().String() {
		return false, trust.Refuse(trust.UnknownKey, "no key of the coordinator has signed the draft")
	}
	d, err := s.check(e, key)
	switch {
	case err != nil:
		return false, err
	case name != slot(d.Sequence, key) || !bytes.Equal(raw, d.Raw):
		return false, trust.Refuse(trust.Malformed, "the draft has another number or encoding than its name requires")
	case held == nil:
		return true, nil
	}
	old, err := national.ReadTrusted(held)
	return err != nil || cmp.Or(draft.Compare(d, old), bytes.Compare(raw, held)) > 0, nil
}

// check returns the list in e with only the signature of key. It verifies that signature before it reads the payload.
func (s *state) check(e *dsse.Envelope, key *sm2sig.PublicKey) (*national.Document, error) {
	signature, _ := draft.SignatureOf(e, key.ID())
	if !key.Verify(dsse.PAE(e.PayloadType, e.Payload), signature.Sig) {
		return nil, trust.Refuse(trust.BadSignature, "the draft's signature by key %s is invalid", key.ID().Short())
	}
	raw, err := (&dsse.Envelope{PayloadType: e.PayloadType, Payload: e.Payload, Signatures: []dsse.Signature{signature}}).Marshal()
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
	return d, d.CheckContinues(s.inForce)
}

// Post durably stores the signatures of an untrusted envelope, and publishes the lists that they complete. It ignores signatures by
// unknown keys and those that it has, and stops at the first invalid one. So a forgery costs one verification, and a repetition none.
// Refusals: NotReady, TooLarge, Malformed, UnknownKey, BadSignature, and those of national.Document.CheckContinues.
func (b *Board) Post(ctx context.Context, raw []byte) error {
	s := b.state()
	if s.inForce == nil {
		return trust.Refuse(trust.NotReady, "no national list has been adopted")
	}
	e, err := draft.Format.Parse(raw)
	if err != nil {
		return err
	}
	digest := e.Digest()
	if digest == s.inForce.Digest {
		return nil
	}
	listed, err := b.store(s, e, digest)
	if err == nil && !listed {
		err = trust.Refuse(trust.UnknownKey, "no key of the coordinator has signed the draft")
	}
	if err == nil {
		_, err = b.store(b.state(), e, digest) // the keys that this draft adds have slots only now
	}
	// Run or another node may have published the list meanwhile, and even its successor. Its slots are then gone.
	if now := b.cfg.InForce(); err != nil && digest != now.Digest && digest != now.Previous {
		return err
	}
	return b.publish(ctx)
}

// store fills the slots of the keys that have signed e, and reports whether there are any.
func (b *Board) store(s *state, e *dsse.Envelope, digest trust.Digest) (listed bool, _ error) {
	known := s.find(digest)
	for _, key := range s.keys {
		if _, signed := draft.SignatureOf(e, key.ID()); !signed {
			continue
		}
		if listed = true; known != nil && slices.Contains(known.Signed, key.ID()) {
			continue
		}
		d, err := s.check(e, key)
		if err == nil {
			_, err = b.shelf.Put(slot(d.Sequence, key), d.Raw)
		}
		if err != nil {
			return true, err
		}
	}
	return listed, nil
}

func (s *state) find(digest trust.Digest) *draft.Draft {
	if at := slices.IndexFunc(s.drafts, func(d *draft.Draft) bool { return d.Digest == digest }); at >= 0 {
		return s.drafts[at]
	}
	return nil
}

// publish puts complete drafts in force.
func (b *Board) publish(ctx context.Context) error {
	for _, d := range b.state().drafts {
		if d.Missing() > 0 || d.Previous != b.cfg.InForce().Digest {
			continue
		}
		if err := b.cfg.Adopt(ctx, [][]byte{d.Raw}); err != nil {
			return err
		}
	}
	return nil
}

// Run publishes the lists whose last signature came from another node, or whose publication failed, until ctx ends.
func (b *Board) Run(ctx context.Context) error {
	failing := false
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		err := b.publish(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			b.cfg.Log.Warn("cannot publish a fully signed national list", "error", err)
		}
		failing = err != nil
	}
}

package signer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var (
	// ErrNothingWaits is returned when there is no list to sign.
	ErrNothingWaits = errors.New("no national list waits for a signature at this node")
	// ErrSeveralWait is returned when the signer must choose among lists.
	ErrSeveralWait = errors.New(
		"several national lists wait; ask the other signers which one is right, and name it with --digest",
	)
)

// A Node is a source of lists. It is not trusted.
type Node interface {
	// List returns the list with a number, or with 0 the one in force.
	List(number uint64) (*national.Document, error)
	// Drafts returns the envelopes of the lists that wait for signatures.
	Drafts() ([][]byte, error)
}

// Follow calls step with each list of n after from, up to the one in force, and returns that. It
// verifies each succession first. Refusals: Rollback (the node is behind), Equivocation (it has
// another chain), and those of national.Document.CheckFollows.
func Follow(n Node, from *national.Document, step func(*national.Document) error) (*national.Document, error) {
	newest, err := n.List(0)
	if err != nil {
		return nil, err
	}

	if newest.Sequence < from.Sequence {
		return nil, trust.Refuse(
			trust.Rollback,
			"the node has national list %d, and list %d is in force; ask another node",
			newest.Sequence, from.Sequence,
		)
	}

	for from.Digest != newest.Digest {
		d := newest
		if from.Sequence+1 < newest.Sequence {
			if d, err = n.List(from.Sequence + 1); err != nil {
				return nil, err
			}
		}

		if d.Contradicts(from) {
			return nil, trust.Refuse(
				trust.Equivocation,
				"the node's national list %d is not on the chain of list %d with digest %s; ask another node",
				d.Sequence, from.Sequence, from.Digest,
			)
		}

		if err := d.CheckFollows(from); err != nil {
			return nil, err
		}

		if err := step(d); err != nil {
			return nil, err
		}

		from = d
	}

	return from, nil
}

// A Session is one signer's look at one node. It is not safe for concurrent use.
type Session struct {
	InForce *national.Document
	Waiting []*draft.Draft // at the node or in the key's memory, in the order of draft.Collect
	// Voided are the lists that the key has sent, and that another list has made impossible since.
	Voided []*national.Document

	// Abandon lets the key sign a later rival of a defeated list that it has signed. Lost has keys, by
	// a prefix of their ids, that count towards that defeat. Both are statements of the key's owner.
	Abandon bool
	Lost    []string

	key       *sm2sig.PrivateKey
	memory    *memory
	envelopes [][]byte // from the node
	now       trust.Time
}

// Open decrypts the key, locks its memory, and reads the state of n. The caller must call Close.
// Refusals: those of Follow.
func Open(keyFile string, protector keyfile.Protector, n Node, now trust.Time) (_ *Session, err error) {
	s := &Session{now: now}
	if s.key, err = keyfile.LoadSM2(keyFile, protector); err != nil {
		return nil, err
	}

	if s.memory, err = openMemory(keyFile); err != nil {
		return nil, err
	}

	if err := s.read(n); err != nil {
		s.Close()
		return nil, err
	}

	return s, nil
}

// Close unlocks the memory.
func (s *Session) Close() { s.memory.close() }

func (s *Session) read(n Node) (err error) {
	chain := map[trust.Digest]bool{}
	if known := s.memory.inForce; known != nil {
		s.InForce, err = Follow(n, known, func(d *national.Document) error {
			chain[d.Digest] = true
			return nil
		})
	} else if s.InForce, err = n.List(0); err == nil {
		// An invented list does no harm, because a signature names its predecessor. The highest
		// signed number excludes an old one.
		err = s.InForce.CheckPinned(s.InForce.Digest)
	}

	if err != nil {
		return err
	}

	if highest := s.memory.highestSigned; s.InForce.Sequence+1 < highest {
		return trust.Refuse(trust.Rollback, "the node has national list %d, and list %d is in force; ask another node",
			s.InForce.Sequence, highest-1)
	}

	for _, e := range s.memory.signed {
		if e.sent && s.past(e) && !chain[e.Digest] {
			s.Voided = append(s.Voided, e.Document)
		}
	}

	if s.envelopes, err = n.Drafts(); err != nil {
		return err
	}

	s.collect()
	return nil
}

// past reports whether e is in force or can no longer be.
func (s *Session) past(e entry) bool {
	return e.Sequence <= s.InForce.Sequence || e.Contradicts(s.InForce)
}

func (s *Session) collect() {
	all := slices.Clone(s.envelopes)
	for _, e := range s.memory.signed {
		all = append(all, e.Raw)
	}

	future := func(d *national.Document) bool { return d.CheckTime(s.now, s.InForce.Policy.Skew) != nil }
	s.Waiting = slices.DeleteFunc(draft.Collect(s.InForce, all), func(d *draft.Draft) bool {
		return future(d.Document)
	})
}

// ForgetFiles drops the discarded lists that the key has signed as files. Sign makes it durable.
func (s *Session) ForgetFiles(discarded Discarded) {
	s.memory.signed = slices.DeleteFunc(s.memory.signed, func(e entry) bool {
		return !e.sent && discarded.has(e.Digest)
	})

	s.collect()
}

// Include counts the valid signatures on an untrusted copy of a list as if the node had them.
func (s *Session) Include(d *national.Document) {
	s.envelopes = append(s.envelopes, d.Raw)
	s.collect()
}

// OnlyAsFile reports whether the key has signed d as a file, and not through a node.
func (s *Session) OnlyAsFile(d *national.Document) bool {
	return slices.ContainsFunc(s.memory.signed, func(e entry) bool { return !e.sent && e.Digest == d.Digest })
}

// Find returns the waiting list with a digest, or nil.
func (s *Session) Find(digest trust.Digest) *draft.Draft {
	return s.first(func(d *draft.Draft) bool { return d.Digest == digest })
}

func (s *Session) first(match func(*draft.Draft) bool) *draft.Draft {
	if at := slices.IndexFunc(s.Waiting, match); at >= 0 {
		return s.Waiting[at]
	}

	return nil
}

// HasSigned reports whether the key has signed d.
func (s *Session) HasSigned(d *draft.Draft) bool {
	return slices.Contains(d.SignedBy, s.key.Public().ID())
}

// Choose returns the waiting list whose digest starts with prefix. It prefers an emergency, and
// then a list that this key may sign. Of a list and its successor it returns the successor. Errors:
// ErrNothingWaits, and ErrSeveralWait if the choice is the signer's.
func (s *Session) Choose(prefix string) (*national.Document, error) {
	found := slices.DeleteFunc(slices.Clone(s.Waiting), func(d *draft.Draft) bool {
		return !strings.HasPrefix(d.Digest.String(), prefix)
	})

	prefer := func(match func(*draft.Draft) bool) {
		if slices.ContainsFunc(found, match) {
			found = slices.DeleteFunc(found, func(d *draft.Draft) bool { return !match(d) })
		}
	}

	prefer((*draft.Draft).IsEmergency) // even if the key must not sign it, so that its owner hears of it
	prefer(func(d *draft.Draft) bool {
		_, err := s.Plan(d.Document)
		return err == nil
	})

	all := slices.Clone(found)
	prefer(func(d *draft.Draft) bool {
		return !slices.ContainsFunc(all, func(next *draft.Draft) bool { return next.Previous == d.Digest })
	})

	switch len(found) {
	case 0:
		return nil, ErrNothingWaits
	case 1:
		return found[0].Document, nil
	}

	return nil, ErrSeveralWait
}

// Base returns the list on which this key's emergency builds: the next one if it has signed that,
// or else the one in force.
func (s *Session) Base() *national.Document {
	if d := s.first(func(d *draft.Draft) bool { return d.Previous == s.InForce.Digest && s.HasSigned(d) }); d != nil {
		return d.Document
	}

	return s.InForce
}

// Rivals returns the waiting lists that d would void: the others with its predecessor, and their
// successors.
func (s *Session) Rivals(d *national.Document) (rivals []*draft.Draft) {
	rival := func(r *national.Document) bool { return r.Previous == d.Previous && r.Digest != d.Digest }
	for _, r := range s.Waiting {
		if rival(r.Document) || rival(r.Predecessor) {
			rivals = append(rivals, r)
		}
	}

	return rivals
}

// A Step is one list to sign, with the list that it follows.
type Step struct{ Before, List *national.Document }

// Plan returns what the key must sign for the untrusted list d: d itself, after its predecessor if
// that still waits. Refusals: UnknownKey, Equivocation (the key has signed a rival), Contradiction
// (a threshold that is no majority), WrongSuccession, and those of national.Document's
// CheckContinues, CheckTime and CheckProofs.
func (s *Session) Plan(d *national.Document) (plan []Step, err error) {
	before := s.InForce
	if waiting := s.Find(d.Previous); waiting != nil && waiting.Previous == before.Digest {
		if plan, err = s.Plan(waiting.Document); err != nil {
			return nil, err
		}

		before = waiting.Document
	}

	if waiting := s.Find(d.Digest); waiting != nil {
		d = waiting.Document
	} else if d, err = unsigned(d); err != nil {
		return nil, err
	}

	if err := errors.Join(d.CheckFollowsTrusted(before), d.CheckTime(s.now, before.Policy.Skew)); err != nil {
		return nil, err
	}

	if err := s.checkMaySign(before, d); err != nil {
		return nil, err
	}

	return append(plan, Step{before, d}), d.CheckProofs()
}

// unsigned returns d without its signatures, which nobody has verified.
func unsigned(d *national.Document) (*national.Document, error) {
	e, err := draft.Format.Parse(d.Raw)
	if err != nil {
		return nil, err
	}

	e.Signatures = e.Signatures[:0]
	raw, err := e.Marshal()
	if err != nil {
		return nil, err
	}

	return national.ReadTrusted(raw)
}

func (s *Session) checkMaySign(before, d *national.Document) error {
	among := func(l *national.Document) bool {
		return slices.ContainsFunc(national.PublicKeys(l.Keys), s.key.Public().Equal)
	}

	switch {
	case !draft.QuorumsOverlap(&before.List):
		return trust.Refuse(
			trust.Contradiction,
			"%d of %d keys are no majority, so two groups could sign two lists; sign with files",
			before.Threshold, len(before.Keys),
		)
	case !among(before) && !among(d):
		return trust.Refuse(trust.UnknownKey, "key %s is not a key of national list %d",
			s.key.Public().ID().Short(), d.Sequence)
	case !among(before) && s.Find(d.Digest) == nil:
		return trust.Refuse(trust.UnknownKey, "a key of the list in force must sign first")
	}

	own := slices.Clone(s.memory.signed)
	for _, w := range s.Waiting { // a copy of the key may have another memory
		if s.HasSigned(w) && !s.OnlyAsFile(w.Document) {
			own = append(own, entry{w.Document, true})
		}
	}

	for _, e := range own {
		switch {
		case e.Previous != d.Previous || e.Digest == d.Digest:
		case draft.Compare(d, e.Document) > 0 && draft.CannotComplete(e.Document, before, s.Waiting, s.lost(before)):
			if !s.Abandon { // a stolen key could take part in the defeat, and then complete that list all the same
				return trust.Refuse(
					trust.Equivocation,
					"this key has signed another national list %d, with digest %s, which the other keys have given up; if their owners confirm that by telephone, add --abandon",
					e.Sequence,
					e.Digest.Short(),
				)
			}
		case e.sent:
			return trust.Refuse(
				trust.Equivocation,
				"this key has signed another national list %d, with digest %s; signing this one too could fork the country, so other signers must sign it",
				e.Sequence,
				e.Digest.Short(),
			)
		default:
			return errOtherFile(e)
		}
	}

	return nil
}

// lost returns the keys of l that s.Lost names.
func (s *Session) lost(l *national.Document) (ids []trust.KeyID) {
	const shortest = 8
	for _, k := range l.Keys {
		if slices.ContainsFunc(s.Lost, func(prefix string) bool {
			return len(prefix) >= shortest && strings.HasPrefix(k.Key.ID().String(), prefix)
		}) {
			ids = append(ids, k.Key.ID())
		}
	}

	return ids
}

// Sign signs the result of Plan, and records it durably. It returns the lists with all known
// signatures, to be posted in this order.
func (s *Session) Sign(plan []Step) (signed []*draft.Draft, _ error) {
	for _, step := range plan {
		raw, err := signing.AddSignature(step.List.Raw, s.key)
		if err != nil {
			return nil, err
		}

		d, err := national.ReadTrusted(raw)
		if err != nil {
			return nil, err
		}

		s.memory.put(entry{d, true})
	}

	s.collect()
	for _, step := range plan {
		d := s.Find(step.List.Digest)
		if d == nil {
			return nil, fmt.Errorf("national list %d is no valid draft", step.List.Sequence)
		}

		signed = append(signed, d)
	}

	s.memory.inForce = s.InForce
	s.memory.signed = slices.DeleteFunc(s.memory.signed, s.past)
	return signed, s.memory.save()
}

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
	// ErrNoListWaiting is returned when there is no list to sign.
	ErrNoListWaiting = errors.New("no national list is waiting for a signature at this node")
	// ErrSeveralListsWaiting is returned when the signer must choose among lists.
	ErrSeveralListsWaiting = errors.New("several national lists are waiting for signatures; ask the other signers which one is correct, and select it with --digest")
)

// A Node is a source of lists. It is not trusted.
type Node interface {
	// FetchList returns the list with the given number, or the list in force if number is 0.
	FetchList(number uint64) (*national.Document, error)
	// FetchDrafts returns the envelopes of the lists that are waiting for signatures.
	FetchDrafts() ([][]byte, error)
}

// FollowChain calls visit for each of the node's lists after prev, up to the list in force, and
// returns the list in force. It verifies each succession first. Refusals: Rollback (the node is
// behind), Equivocation (the node has a different chain), and those of
// national.Document.CheckFollows.
func FollowChain(node Node, prev *national.Document, visit func(*national.Document) error) (*national.Document, error) {
	newestList, err := node.FetchList(0)
	if err != nil {
		return nil, err
	}

	if newestList.Sequence < prev.Sequence {
		return nil, trust.Refuse(trust.Rollback,
			"the node has national list %d, but list %d is in force; ask another node",
			newestList.Sequence, prev.Sequence)
	}

	for prev.Digest != newestList.Digest {
		doc := newestList
		if prev.Sequence+1 < newestList.Sequence {
			if doc, err = node.FetchList(prev.Sequence + 1); err != nil {
				return nil, err
			}
		}

		if doc.Contradicts(prev) {
			return nil, trust.Refuse(trust.Equivocation,
				"the node's national list %d is not on the chain of list %d with digest %s; ask another node",
				doc.Sequence, prev.Sequence, prev.Digest)
		}

		if err := doc.CheckFollows(prev); err != nil {
			return nil, err
		}

		if err := visit(doc); err != nil {
			return nil, err
		}

		prev = doc
	}

	return prev, nil
}

// A Session is one signer's view of one node. It is not safe for concurrent use.
type Session struct {
	ListInForce  *national.Document
	WaitingLists []*draft.Draft // at the node or in the key's signing history, in the order of draft.Collect
	// VoidedLists are the lists that the key has sent, and that another list has since made
	// impossible.
	VoidedLists []*national.Document

	// AllowAbandon lets the key sign a later rival of a list that it has signed and that can no
	// longer be completed. LostKeyPrefixes identifies lost keys, which cannot help to complete that
	// list, by a prefix of their ids. Both fields are assurances by the key's owner.
	AllowAbandon    bool
	LostKeyPrefixes []string

	key            *sm2sig.PrivateKey
	history        *signingHistory
	draftEnvelopes [][]byte // from the node
	now            trust.Time
}

// Open decrypts the key, locks its signing history, and reads the state of node. The caller must
// call Close. Refusals: those of FollowChain.
func Open(keyFile string, protector keyfile.Protector, node Node, now trust.Time) (_ *Session, err error) {
	session := &Session{now: now}
	if session.key, err = keyfile.LoadSM2(keyFile, protector); err != nil {
		return nil, err
	}

	if session.history, err = openHistory(keyFile); err != nil {
		return nil, err
	}

	if err := session.readNodeState(node); err != nil {
		session.Close()
		return nil, err
	}

	return session, nil
}

// Close unlocks the signing history.
func (s *Session) Close() { s.history.unlock() }

func (s *Session) readNodeState(node Node) (err error) {
	chainDigests := map[trust.Digest]bool{}
	if knownList := s.history.listInForce; knownList != nil {
		s.ListInForce, err = FollowChain(node, knownList, func(d *national.Document) error {
			chainDigests[d.Digest] = true
			return nil
		})
	} else if s.ListInForce, err = node.FetchList(0); err == nil {
		// A fabricated list does no harm, because a signature names its predecessor. The highest
		// signed number excludes an old one.
		err = s.ListInForce.CheckPinned(s.ListInForce.Digest)
	}

	if err != nil {
		return err
	}

	if highestNumber := s.history.highestSignedNumber; s.ListInForce.Sequence+1 < highestNumber {
		return trust.Refuse(trust.Rollback, "the node has national list %d, but list %d is in force; ask another node",
			s.ListInForce.Sequence, highestNumber-1)
	}

	for _, e := range s.history.entries {
		if e.sentToNode && s.isInForceOrVoid(e) && !chainDigests[e.Digest] {
			s.VoidedLists = append(s.VoidedLists, e.Document)
		}
	}

	if s.draftEnvelopes, err = node.FetchDrafts(); err != nil {
		return err
	}

	s.refreshWaitingLists()
	return nil
}

// isInForceOrVoid reports whether e is in force or can no longer come into force.
func (s *Session) isInForceOrVoid(e signedEntry) bool {
	return e.Sequence <= s.ListInForce.Sequence || e.Contradicts(s.ListInForce)
}

func (s *Session) refreshWaitingLists() {
	envelopes := slices.Clone(s.draftEnvelopes)
	for _, e := range s.history.entries {
		envelopes = append(envelopes, e.Raw)
	}

	isFromFuture := func(d *national.Document) bool {
		return d.CheckNotFromFuture(s.now, s.ListInForce.Policy.Skew) != nil
	}

	s.WaitingLists = slices.DeleteFunc(draft.Collect(s.ListInForce, envelopes), func(d *draft.Draft) bool {
		return isFromFuture(d.Document)
	})
}

// ForgetDiscardedFiles drops the discarded lists that the key has signed as files. Sign persists
// the change.
func (s *Session) ForgetDiscardedFiles(isDiscarded DiscardedFunc) {
	s.history.entries = slices.DeleteFunc(s.history.entries, func(e signedEntry) bool {
		return !e.sentToNode && isDiscarded.isDiscarded(e.Digest)
	})

	s.refreshWaitingLists()
}

// IncludeListCopy counts the valid signatures on an untrusted copy of a list as if the node had
// them.
func (s *Session) IncludeListCopy(doc *national.Document) {
	s.draftEnvelopes = append(s.draftEnvelopes, doc.Raw)
	s.refreshWaitingLists()
}

// HasSignedOnlyAsFile reports whether the key has signed doc as a file, and not through a node.
func (s *Session) HasSignedOnlyAsFile(doc *national.Document) bool {
	return slices.ContainsFunc(
		s.history.entries,
		func(e signedEntry) bool { return !e.sentToNode && e.Digest == doc.Digest },
	)
}

// FindWaitingList returns the waiting list with the given digest, or nil.
func (s *Session) FindWaitingList(digest trust.Digest) *draft.Draft {
	return s.firstWaitingList(func(d *draft.Draft) bool { return d.Digest == digest })
}

func (s *Session) firstWaitingList(match func(*draft.Draft) bool) *draft.Draft {
	if i := slices.IndexFunc(s.WaitingLists, match); i >= 0 {
		return s.WaitingLists[i]
	}

	return nil
}

// HasSigned reports whether the key has signed d.
func (s *Session) HasSigned(d *draft.Draft) bool {
	return slices.Contains(d.SignedBy, s.key.Public().ID())
}

// ChooseList returns the waiting list whose digest starts with digestPrefix. It prefers an
// emergency list, and then a list that this key may sign. If both a list and its successor match,
// it returns the successor. Errors: ErrNoListWaiting, and ErrSeveralListsWaiting if the signer must
// choose.
func (s *Session) ChooseList(digestPrefix string) (*national.Document, error) {
	candidates := slices.DeleteFunc(slices.Clone(s.WaitingLists), func(d *draft.Draft) bool {
		return !strings.HasPrefix(d.Digest.String(), digestPrefix)
	})

	prefer := func(match func(*draft.Draft) bool) {
		if slices.ContainsFunc(candidates, match) {
			candidates = slices.DeleteFunc(candidates, func(d *draft.Draft) bool { return !match(d) })
		}
	}

	prefer((*draft.Draft).IsEmergency) // even if the key must not sign it, so that the key's owner learns about it
	prefer(func(d *draft.Draft) bool {
		_, err := s.PlanSigning(d.Document)
		return err == nil
	})

	candidatesCopy := slices.Clone(candidates)
	prefer(func(d *draft.Draft) bool {
		return !slices.ContainsFunc(candidatesCopy, func(next *draft.Draft) bool { return next.Previous == d.Digest })
	})

	switch len(candidates) {
	case 0:
		return nil, ErrNoListWaiting
	case 1:
		return candidates[0].Document, nil
	}

	return nil, ErrSeveralListsWaiting
}

// EmergencyPredecessor returns the list that an emergency list from this key must follow: the next
// list if the key has signed it, and otherwise the list in force.
func (s *Session) EmergencyPredecessor() *national.Document {
	isSignedSuccessor := func(d *draft.Draft) bool { return d.Previous == s.ListInForce.Digest && s.HasSigned(d) }
	if d := s.firstWaitingList(isSignedSuccessor); d != nil {
		return d.Document
	}

	return s.ListInForce
}

// ConflictingLists returns the waiting lists that doc would void: the other lists with the same
// predecessor, and their successors.
func (s *Session) ConflictingLists(doc *national.Document) (conflictingLists []*draft.Draft) {
	conflictsWithDoc := func(r *national.Document) bool { return r.Previous == doc.Previous && r.Digest != doc.Digest }
	for _, r := range s.WaitingLists {
		if conflictsWithDoc(r.Document) || conflictsWithDoc(r.Predecessor) {
			conflictingLists = append(conflictingLists, r)
		}
	}

	return conflictingLists
}

// A Step is one list to sign, with the list that it follows.
type Step struct{ Predecessor, List *national.Document }

// PlanSigning returns what the key must sign for the untrusted list doc: first its predecessor, if
// that list is still waiting, and then doc itself. Refusals: UnknownKey, Equivocation (the key has
// signed a rival), Contradiction (a threshold that is not a majority), WrongSuccession, and those
// of national.Document's CheckFollowsTrusted, CheckNotFromFuture and CheckKeyProofs.
func (s *Session) PlanSigning(doc *national.Document) (steps []Step, err error) {
	prev := s.ListInForce
	if waitingPrev := s.FindWaitingList(doc.Previous); waitingPrev != nil && waitingPrev.Previous == prev.Digest {
		if steps, err = s.PlanSigning(waitingPrev.Document); err != nil {
			return nil, err
		}

		prev = waitingPrev.Document
	}

	if waitingList := s.FindWaitingList(doc.Digest); waitingList != nil {
		doc = waitingList.Document
	} else if doc, err = stripSignatures(doc); err != nil {
		return nil, err
	}

	if err := errors.Join(doc.CheckFollowsTrusted(prev), doc.CheckNotFromFuture(s.now, prev.Policy.Skew)); err != nil {
		return nil, err
	}

	if err := s.checkMaySign(prev, doc); err != nil {
		return nil, err
	}

	return append(steps, Step{prev, doc}), doc.CheckKeyProofs()
}

// stripSignatures returns doc without its signatures, which nobody has verified.
func stripSignatures(doc *national.Document) (*national.Document, error) {
	envelope, err := draft.EnvelopeFormat.Parse(doc.Raw)
	if err != nil {
		return nil, err
	}

	envelope.Signatures = envelope.Signatures[:0]
	raw, err := envelope.Marshal()
	if err != nil {
		return nil, err
	}

	return national.ReadTrusted(raw)
}

func (s *Session) checkMaySign(prev, doc *national.Document) error {
	isKeyIn := func(l *national.Document) bool {
		return slices.ContainsFunc(national.PublicKeys(l.Keys), s.key.Public().Equal)
	}

	switch {
	case !draft.QuorumsOverlap(&prev.List):
		return trust.Refuse(trust.Contradiction,
			"a threshold of %d of %d keys is not a majority, so two groups could sign conflicting lists; sign using files instead",
			prev.Threshold, len(prev.Keys))
	case !isKeyIn(prev) && !isKeyIn(doc):
		return trust.Refuse(trust.UnknownKey, "key %s is not a key of national list %d",
			s.key.Public().ID().Short(), doc.Sequence)
	case !isKeyIn(prev) && s.FindWaitingList(doc.Digest) == nil:
		return trust.Refuse(trust.UnknownKey, "a key of the national list in force must sign first")
	}

	entries := slices.Clone(s.history.entries)
	for _, w := range s.WaitingLists { // a copy of the key may have a separate signing history
		if s.HasSigned(w) && !s.HasSignedOnlyAsFile(w.Document) {
			entries = append(entries, signedEntry{w.Document, true})
		}
	}

	for _, entry := range entries {
		switch {
		case entry.Previous != doc.Previous || entry.Digest == doc.Digest:
		case draft.Compare(doc, entry.Document) > 0 &&
			draft.CannotComplete(entry.Document, prev, s.WaitingLists, s.lostKeyIDs(prev)):
			if !s.AllowAbandon { // a stolen key could appear to give up that list, and then complete it anyway
				return trust.Refuse(trust.Equivocation,
					"this key has already signed a different national list %d, with digest %s, which the other keys have abandoned; if their owners confirm this by telephone, add --abandon",
					entry.Sequence, entry.Digest.Short())
			}
		case entry.sentToNode:
			return trust.Refuse(trust.Equivocation,
				"this key has already signed a different national list %d, with digest %s; signing this one too could fork the federation, so other signers must sign it",
				entry.Sequence, entry.Digest.Short())
		default:
			return newConflictingFileError(entry)
		}
	}

	return nil
}

// lostKeyIDs returns the keys of doc that s.LostKeyPrefixes names.
func (s *Session) lostKeyIDs(doc *national.Document) (ids []trust.KeyID) {
	const minPrefixLen = 8
	for _, k := range doc.Keys {
		if slices.ContainsFunc(s.LostKeyPrefixes, func(prefix string) bool {
			return len(prefix) >= minPrefixLen && strings.HasPrefix(k.Key.ID().String(), prefix)
		}) {
			ids = append(ids, k.Key.ID())
		}
	}

	return ids
}

// Sign signs the result of PlanSigning, and records it durably. It returns the lists with all known
// signatures, to be posted in this order.
func (s *Session) Sign(steps []Step) (signedLists []*draft.Draft, _ error) {
	for _, step := range steps {
		raw, err := signing.AddSignature(step.List.Raw, s.key)
		if err != nil {
			return nil, err
		}

		d, err := national.ReadTrusted(raw)
		if err != nil {
			return nil, err
		}

		s.history.putEntry(signedEntry{d, true})
	}

	s.refreshWaitingLists()
	for _, step := range steps {
		d := s.FindWaitingList(step.List.Digest)
		if d == nil {
			return nil, fmt.Errorf("national list %d is not a valid draft", step.List.Sequence)
		}

		signedLists = append(signedLists, d)
	}

	s.history.listInForce = s.ListInForce
	s.history.entries = slices.DeleteFunc(s.history.entries, s.isInForceOrVoid)
	return signedLists, s.history.save()
}

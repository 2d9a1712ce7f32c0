package province

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// JoinOptions holds what the operator declares about a national list.
type JoinOptions struct {
	// ConfirmedDigest, unless it is zero, is the digest that the coordinator has read out.
	ConfirmedDigest trust.Digest
	// Repin allows a list that replaces the pinned one, which the coordinator has discarded. A later
	// list under the same keys leaves the pin unchanged.
	Repin bool
}

// ImportNationalList is Join without options.
func (p *Province) ImportNationalList(nationalList []byte) (*national.Document, error) {
	return p.Join(nationalList, JoinOptions{})
}

// Join stores a national list from the coordinator. The first one becomes the list that the cluster
// starts from. Call it again for each newer list, and WriteBundles afterwards.
//
// It rejects a list that does not meet its own threshold, does not include this province, or has
// none of the province's keys. A later list needs the signatures of the stored list's keys, or else
// a confirmed digest (UnknownKey, DigestMismatch). Replacing the pinned list needs opts.Repin once
// bundles exist, and is impossible once a trust list has left the directory (NotPinned).
func (p *Province) Join(raw []byte, opts JoinOptions) (*national.Document, error) {
	doc, err := p.readNationalList(raw)
	if err != nil {
		return nil, err
	}

	isConfirmed := !opts.ConfirmedDigest.IsZero()
	if isConfirmed && doc.Digest != opts.ConfirmedDigest {
		return nil, errUnconfirmedList
	}

	if err := p.checkListHasProvinceKeys(doc); err != nil {
		return nil, err
	}

	if err := p.checkSuccession(doc, isConfirmed); err != nil {
		return nil, err
	}

	// A pinned forgery may have any number, so the genuine list need not conflict with it.
	replacesSigners := opts.Repin && !p.isSignedByKnownKeys(doc)
	needsNewPin := p.Pin.IsZero() || p.replacesPinnedList(doc) || replacesSigners || p.isOtherMembership(doc)
	if needsNewPin {
		if err := p.checkCanPin(doc, opts.Repin); err != nil {
			return nil, err
		}
	}

	if err := p.storeNationalList(doc, needsNewPin || doc.Digest == p.Pin); err != nil {
		return nil, err
	}

	return doc, nil
}

// errUnconfirmedList omits the file's digest, so that nobody copies it into the command.
var errUnconfirmedList = trust.Refuse(trust.DigestMismatch,
	"the national list does not have the digest that you specified; check the digest with the coordinator by telephone, and if it is right, ask for the file again")

// knownList returns the stored national list or, if that was deleted, the pinned one, or nil.
func (p *Province) knownList() *national.Document {
	if p.NationalList != nil || p.Pin.IsZero() {
		return p.NationalList
	}

	pinnedList, _ := keydir.ParseFile(p.path(pinnedListFile), national.Read) // Join also repairs this file
	return pinnedList
}

// isSignedByKnownKeys reports whether doc meets the threshold of the known list.
func (p *Province) isSignedByKnownKeys(doc *national.Document) bool {
	knownList := p.knownList()
	return knownList != nil && doc.CheckSignedAsSuccessor(knownList) == nil
}

// isOtherMembership reports whether doc admits the province at a different time than the pinned
// list. No successor of the pinned list can change that time.
func (p *Province) isOtherMembership(doc *national.Document) bool {
	pinnedList, err := keydir.ParseFile(p.path(pinnedListFile), p.readNationalList)
	if err != nil || pinnedList.Digest != p.Pin {
		return false // Join repairs this file
	}

	pinnedEntry, _ := pinnedList.Province(p.Code)
	entry, _ := doc.Province(p.Code)
	return entry.JoinedAt() != pinnedEntry.JoinedAt()
}

// checkSuccession checks that doc may replace the stored list.
func (p *Province) checkSuccession(doc *national.Document, isConfirmed bool) error {
	if p.Pin.IsZero() {
		return nil
	}

	if storedList := p.NationalList; storedList != nil && doc.Sequence < storedList.Sequence {
		// The stored list may be a forgery under other keys, whose number must not veto genuine lists.
		hasSameSigners := haveSameKeys(doc.Keys, storedList.Keys) && doc.Threshold == storedList.Threshold
		if hasSameSigners {
			return trust.Refuse(trust.Rollback, "national list %d is older than list %d in the key directory",
				doc.Sequence, storedList.Sequence)
		}
	} else if doc.Digest == p.Pin || p.isSignedByKnownKeys(doc) {
		return nil
	}

	if p.isAcrossMove(doc) {
		return trust.Refuse(trust.NotPinned,
			"national list %d belongs to a different federation; to finish a move, run `hutong province move FILE --digest DIGEST` with the new coordinator's list",
			doc.Sequence)
	}

	if !isConfirmed {
		return trust.Refuse(trust.UnknownKey,
			"national list %d has different signers than the list in the key directory, and may be forged; if your coordinator has replaced its keys, ask for the digest by telephone and pass it with --digest. To take a pilot into another federation, use `hutong province move`",
			doc.Sequence)
	}

	return nil
}

// checkCanPin checks that doc may become the list that the cluster starts from. The pin is part of
// the identity of the nodes' data, and a node that has a trust list may have the only copy of a log.
func (p *Province) checkCanPin(doc *national.Document, allowRepin bool) error {
	mayHaveLog := p.TrustList.LastPublished() != nil || len(p.TrustList.SentListDigests()) > 0
	switch {
	case p.Serial == 0: // no bundle exists
		return nil
	case mayHaveLog:
		return trust.Refuse(trust.NotPinned,
			"national list %d conflicts with the list under which this province has published; to take a pilot and its revocations into another federation, use `hutong province move`. If no node has ever received a trust list, first run `hutong province discard --never-published`",
			doc.Sequence)
	case !allowRepin:
		return trust.Refuse(trust.NotPinned,
			"national list %d has digest %s, but the bundles pin %s, a conflicting list; if the coordinator dropped that list before any node had it, retry with --repin",
			doc.Sequence, doc.Digest.Short(), p.Pin.Short())
	}

	return nil
}

// storeNationalList writes doc to the key directory. province.json is written last.
func (p *Province) storeNationalList(doc *national.Document, shouldPin bool) error {
	if err := keydir.WriteFile(p.receivedListFile(doc.Sequence), doc.Raw); err != nil {
		return err
	}

	if err := p.saveNationalList(doc); err != nil {
		return err
	}

	if !shouldPin {
		return nil
	}

	return p.updateState(func(s *State) error {
		s.Pin = doc.Digest
		return keydir.WriteFile(p.path(pinnedListFile), doc.Raw)
	})
}

// haveSameKeys reports whether a and b, neither of which repeats a key, have the same keys.
func haveSameKeys(a, b []national.Key) bool {
	isMissing := func(k national.Key) bool { return !SharesKey(b, []national.Key{k}) }
	return len(a) == len(b) && !slices.ContainsFunc(a, isMissing)
}

// readPinnedList returns the national list that the cluster starts from.
func (p *Province) readPinnedList() (*national.Document, error) {
	if p.NationalList == nil || p.Pin.IsZero() {
		return nil, ErrNoNationalList
	}

	d, err := keydir.ParseFile(p.path(pinnedListFile), national.Read)
	if err != nil || d.Digest != p.Pin {
		return nil, fmt.Errorf("%s is not the national list %s that the cluster starts from; run `hutong province join` again with that list, or restore the file",
			p.path(pinnedListFile), p.Pin.Short())
	}

	return d, nil
}

func (p *Province) receivedListFile(sequence uint64) string {
	return p.path("received/" + config.LaterNationalFile(sequence))
}

// nationalListsAfter returns the imported national lists that follow pinnedList, keyed by their
// names in a bundle. A node verifies each list against the previous one, so the result stops at the
// first list that was not imported, or at the limits of a bundle. Other provinces offer the rest
// within five minutes.
func (p *Province) nationalListsAfter(pinnedList *national.Document) map[string][]byte {
	const maxLists = 500 // half the files of a bundle

	remainingBytes := 16 << 20
	if p.Placement.Kubernetes != "" {
		remainingBytes = 128<<10 - len(pinnedList.Raw) // kubectl apply keeps a Secret's base64 within 256 KiB
	}

	files := map[string][]byte{}
	for prev := pinnedList; prev.Sequence < p.NationalList.Sequence && len(files) < maxLists; {
		next, err := keydir.ParseFile(p.receivedListFile(prev.Sequence+1), national.ReadTrusted)
		if err != nil || next.Previous != prev.Digest || len(next.Raw) > remainingBytes {
			break
		}

		files[config.LaterNationalFile(next.Sequence)] = next.Raw
		remainingBytes -= len(next.Raw)
		prev = next
	}

	return files
}

// replacesPinnedList reports whether doc was signed instead of the pinned list, which means that no
// node received the pinned list.
func (p *Province) replacesPinnedList(doc *national.Document) bool {
	switch importedList := p.NationalList; {
	case doc.Digest == p.Pin:
		return false
	case doc.Sequence == 1:
		return true // no earlier list exists, and no later one has been imported
	case importedList == nil || importedList.Digest != p.Pin:
		return false
	default:
		return doc.Sequence <= importedList.Sequence ||
			(doc.Sequence == importedList.Sequence+1 && doc.Previous != importedList.Digest)
	}
}

package files

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A registryState describes a registry in the same way as a base. It is immutable, and shares
// unchanged data with the previous state.
type registryState struct {
	national  *nationalChain
	provinces []*provinceEntry // by ascending code

	// provinceViews holds the values from which the entries were built. The next call of
	// buildRegistryState clears it.
	provinceViews map[trust.Province]*registry.Province
}

// A nationalChain describes the national lists.
type nationalChain struct {
	mirrorfile.NationalChain
	rivalForks []registry.Fork // one for each of NationalChain.ConflictingLists
	forkCount  int             // number of forks in the view
}

// A provinceEntry describes one province.
type provinceEntry struct {
	mirrorfile.Province
	head                  *head.Document
	storedListChecksum    [sha256.Size]byte // of the compressed list from which TrustList was computed
	proofFile             []byte
	rawTruncatedDocuments [][]byte
	truncatedVersion      any // Store.TruncatedVersion
}

// errRegistryChanged is returned when the registry changes during a scan. That change triggers a
// new scan.
var errRegistryChanged = errors.New("the registry has changed")

// buildRegistryState returns the state of a registry. A province without complete data keeps its
// entry from the previous state.
func buildRegistryState(store Store, prev *registryState, now trust.Time) (*registryState, error) {
	view := store.View()
	if view.National == nil {
		return nil, errors.New("no national list has been accepted")
	}

	if err := view.CheckCanVouch(); err != nil {
		return nil, err
	}

	chain, err := buildNationalChain(store, view, prev.national)
	if err != nil {
		return nil, err
	}

	next := &registryState{national: chain, provinceViews: map[trust.Province]*registry.Province{}}
	for _, province := range view.ProvinceCodes() {
		provinceView := view.Provinces[province]
		entry := prev.entryFor(province)
		lastView := prev.provinceViews[province]
		if provinceView != lastView && hasCurrentHead(provinceView) && view.CheckLogComplete(province, now) == nil {
			switch newEntry, err := buildProvinceEntry(store, provinceView, lastView, entry); {
			case err == nil:
				entry = newEntry
				lastView = provinceView
			case !errors.Is(err, errRegistryChanged):
				return nil, fmt.Errorf("describing %s: %w", province, err)
			}
		}

		next.provinceViews[province] = lastView
		if entry != nil {
			next.provinces = append(next.provinces, entry)
		}
	}

	prev.provinceViews = nil // old states must not keep trust lists in memory
	return next, nil
}

// hasCurrentHead reports whether p has a head of its epoch.
func hasCurrentHead(p *registry.Province) bool {
	return p.Head != nil && p.List != nil && p.Head.Epoch == p.Entry.Epoch
}

func (s *registryState) entryFor(province trust.Province) *provinceEntry {
	if i := slices.IndexFunc(s.provinces, func(e *provinceEntry) bool { return e.Code == province }); i >= 0 {
		return s.provinces[i]
	}

	return nil
}

// buildNationalChain describes the national lists. It reads only those that are missing from prev,
// which may be nil.
func buildNationalChain(store Store, view *registry.View, prev *nationalChain) (*nationalChain, error) {
	chain := &nationalChain{
		forkCount:  len(view.Forks),
		rivalForks: view.Forks[max(0, len(view.Forks)-mirrorfile.MaxConflictingLists):],
	}
	if prev != nil {
		if prev.forkCount == chain.forkCount &&
			prev.PayloadDigests[len(prev.PayloadDigests)-1] == view.National.Digest {
			return prev, nil
		}

		chain.FirstSequence = prev.FirstSequence
		chain.Lists = slices.Clone(prev.Lists)
		chain.PayloadDigests = slices.Clone(prev.PayloadDigests)
	}

	for chain.FirstSequence+uint64(len(chain.Lists)) <= view.National.Sequence {
		raw, doc, err := readStoredNationalList(store, chain.FirstSequence+uint64(len(chain.Lists)))
		if err != nil {
			return nil, err
		}

		chain.Lists = append(chain.Lists, sm3.Sum(raw))
		chain.PayloadDigests = append(chain.PayloadDigests, doc.Digest)
		excess := max(0, len(chain.Lists)-mirrorfile.MaxNationalLists)
		chain.Lists = chain.Lists[excess:]
		chain.PayloadDigests = chain.PayloadDigests[excess:]
		chain.FirstSequence = doc.Sequence + 1 - uint64(len(chain.Lists))
	}

	for _, fork := range chain.rivalForks {
		raw, err := store.ConflictingListEnvelope(fork.Rival)
		if err != nil {
			return nil, err
		}

		chain.ConflictingLists = append(chain.ConflictingLists, sm3.Sum(raw))
	}

	return chain, nil
}

type nationalReader interface {
	NationalChain(firstSequence uint64, maxBytes int) ([][]byte, error)
}

// readStoredNationalList returns the first stored national list whose sequence is at least
// minSequence.
func readStoredNationalList(r nationalReader, minSequence uint64) ([]byte, *national.Document, error) {
	lists, err := r.NationalChain(minSequence, 1)
	if err != nil {
		return nil, nil, err
	}

	if len(lists) == 0 {
		return nil, nil, fmt.Errorf("national list %d is not stored", minSequence)
	}

	doc, err := national.ReadTrusted(lists[0])
	return lists[0], doc, err
}

// buildProvinceEntry returns the entry for current. It reuses parts of prevEntry, which is the
// entry for prev. Both prev and prevEntry may be nil.
func buildProvinceEntry(
	store Store,
	current, prev *registry.Province,
	prevEntry *provinceEntry,
) (*provinceEntry, error) {
	entry := new(provinceEntry)
	if prevEntry != nil {
		*entry = *prevEntry
	}

	isNew := prev == nil || prevEntry == nil
	entry.Code = current.Code
	entry.head = current.Head
	entry.Head = current.Head.MarshalCompact()
	for _, step := range []struct {
		isNeeded bool
		fill     func(Store, *registry.Province) error
	}{
		{isNew || current.List != prev.List || current.Head.TrustList != prev.Head.TrustList, entry.fillTrustList},
		{isNew || current.Head.Log != prev.Head.Log, entry.fillLogEdge},
		{isNew || current.Equivocation != prev.Equivocation, entry.fillEquivocationProof},
		{true, entry.fillTruncatedEvents},
	} {
		if !step.isNeeded {
			continue
		}

		if err := step.fill(store, current); err != nil {
			return nil, err
		}
	}

	if prevEntry != nil && entry.head.Digest == prevEntry.head.Digest &&
		slices.Equal(entry.DocumentDigests(), prevEntry.DocumentDigests()) {
		return prevEntry, nil
	}

	return entry, nil
}

func (e *provinceEntry) fillTrustList(s Store, p *registry.Province) error {
	compressed, err := s.CompressedList(p.Code, p.Head.TrustList.Digest)
	if err != nil {
		return err
	}

	// A change of roots gives every list new findings, but leaves its envelope as it is.
	checksum := sha256.Sum256(compressed)
	if checksum == e.storedListChecksum {
		return nil
	}

	raw, err := s.ListEnvelope(p.Code, p.Head.TrustList.Digest)
	if err != nil {
		return err
	}

	if raw == nil {
		return errRegistryChanged
	}

	e.TrustList = sm3.Sum(raw)
	e.storedListChecksum = checksum
	return nil
}

func (e *provinceEntry) fillLogEdge(s Store, p *registry.Province) error {
	e.Edge = nil
	for _, n := range mirrorfile.EdgeOf(p.Head.Log.Size) {
		root, err := s.SubtreeRoot(p.Code, n.Level, n.Index)
		if err != nil {
			return err
		}

		e.Edge = append(e.Edge, root)
	}

	if _, _, err := e.ParseHead(); err != nil {
		return errRegistryChanged
	}

	return nil
}

func (e *provinceEntry) fillEquivocationProof(_ Store, p *registry.Province) (err error) {
	e.EquivocationProof = nil
	e.proofFile = nil
	if p.Equivocation != nil {
		e.proofFile, err = (&evidence.File{
			Version: evidence.FormatVersion,
			Proofs:  []evidence.Proof{p.Equivocation.Proof()},
		}).Marshal()
		e.EquivocationProof = mirrorfile.Digests{sm3.Sum(e.proofFile)}
	}

	return err
}

func (e *provinceEntry) fillTruncatedEvents(s Store, p *registry.Province) error {
	version, err := s.TruncatedVersion(p.Code)
	if err != nil {
		return err
	}

	if version == e.truncatedVersion {
		return nil // the events have not changed
	}

	events, err := s.TruncatedEvents(p.Code, p.Head.Log.Size)
	if refusalCode(err) == trust.TooLarge {
		return errRegistryChanged // a head without its truncated events could make a revoked credential valid
	} else if err != nil {
		return err
	}

	e.TruncatedDocuments = nil
	e.rawTruncatedDocuments = mirrorfile.MarshalTruncatedEvents(events)
	e.truncatedVersion = version
	for _, document := range e.rawTruncatedDocuments {
		e.TruncatedDocuments = append(e.TruncatedDocuments, sm3.Sum(document))
	}

	return nil
}

// changeKind says how soon followers should learn of a change.
type changeKind uint8

const (
	changeNone changeKind = iota
	changeHeadsOnly
	changeUrgent
)

func (s *registryState) changeKindSince(prev *registryState) (kind changeKind) {
	if s.national != prev.national {
		return changeUrgent
	}

	for _, e := range s.provinces {
		switch old := prev.entryFor(e.Code); {
		case old == e:
		case old == nil ||
			old.head.Log != e.head.Log ||
			old.head.Epoch != e.head.Epoch ||
			!slices.Equal(old.DocumentDigests(), e.DocumentDigests()):
			return changeUrgent
		default:
			kind = changeHeadsOnly
		}
	}

	return kind
}

// deltaSince returns the content of the delta from prev to s.
func (s *registryState) deltaSince(
	store Store,
	prev *registryState,
) (chain *mirrorfile.NationalChain, provinces []mirrorfile.Province) {
	if s.national != prev.national {
		chain = &s.national.NationalChain
	}

	remainingBytes := mirrorfile.MaxInlineBytes
	for _, entry := range s.provinces {
		prevEntry := prev.entryFor(entry.Code)
		deltaEntry := entry.Province
		log := entry.head.Log
		if prevEntry == entry {
			continue
		}

		if prevEntry != nil && prevEntry.head.Epoch == entry.head.Epoch {
			deltaEntry.FirstNewLeaf = min(prevEntry.head.Log.Size, log.Size)
		}

		if count := log.Size - deltaEntry.FirstNewLeaf; count > 0 && count <= mirrorfile.MaxArrayElements {
			// After an error the followers fetch subtrees.
			leaves, _ := store.Leaves(entry.Code, deltaEntry.FirstNewLeaf, log.Size, remainingBytes)
			if size := mirrorfile.Leaves(leaves).TotalBytes(); uint64(len(leaves)) == count && size <= remainingBytes {
				deltaEntry.Leaves = leaves
				remainingBytes -= size
			}
		}

		provinces = append(provinces, deltaEntry)
	}

	return chain, provinces
}

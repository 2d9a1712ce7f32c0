package pack

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Pack is an offline pack whose signatures have been verified against its own national lists. It
// reads a trust list or a layer when a credential first needs it, and checks that part against the
// manifest at that point. It is safe for concurrent use.
type Pack struct {
	manifest            Manifest
	store               Store
	nationalList        *national.Document
	nationalListDigests []trust.Digest
	provinces           map[trust.Province]*provinceState

	view atomic.Pointer[registry.View]

	judgeMu sync.Mutex
	partErr error // from reading a part that the current judgement needed
}

// A provinceState holds the verified head of a province and those of its parts that have been read.
type provinceState struct {
	*Province
	head      *head.Document
	listIndex *listIndex

	loadedLayers []parsedLayer // guarded by Pack.judgeMu; nil until a judgement needs them
}

// Verify checks a signed manifest that has just arrived, with its lists and heads. For each trust
// list that is new to the store, it puts an index there. It needs no clock: times are compared with
// the pack's time of issue.
// The caller must get its first pack over an authenticated channel, and call CheckFollows on each
// later one.
//
// Refusals: TooLarge, Malformed, BadSignature, DigestMismatch, and those of lists and heads. The
// error may be a *PartError.
func Verify(signedManifest []byte, store Store) (*Pack, error) {
	return open(signedManifest, store, national.Read)
}

// Reopen is Verify for a manifest that this device has verified before. It skips the key proofs of
// the national lists, which are most of the remaining work.
func Reopen(signedManifest []byte, store Store) (*Pack, error) {
	return open(signedManifest, store, national.ReadTrusted)
}

func open(signedManifest []byte, store Store, readNational func([]byte) (*national.Document, error)) (*Pack, error) {
	envelope, manifest, err := readManifest(signedManifest)
	if err != nil {
		return nil, err
	}

	pack := &Pack{manifest: manifest, store: store, provinces: map[trust.Province]*provinceState{}}
	for _, ref := range manifest.NationalLists {
		if err := pack.addNationalList(ref, readNational); err != nil {
			return nil, err
		}
	}

	signer, isListed := pack.nationalList.Province(manifest.Signer)
	if !isListed || national.CheckThreshold(envelope, MediaType, signer.HeadKeys, 1, string(manifest.Signer)) != nil {
		return nil, trust.Refuse(
			trust.BadSignature,
			"offline pack: the manifest is not signed by a head key of %.20q",
			manifest.Signer,
		)
	}

	if signer.InCompromisedEpoch() {
		return nil, trust.Refuse(
			trust.BadSignature,
			"offline pack: the head keys of %s are compromised",
			manifest.Signer,
		)
	}

	for i, p := range manifest.Provinces {
		nationalEntry, isListed := pack.nationalList.Province(p.Code)
		if !isListed || (i > 0 && p.Code <= manifest.Provinces[i-1].Code) {
			return nil, trust.Refuse(trust.Malformed, "offline pack: province %.20q is unknown or out of order", p.Code)
		}

		if err := pack.addProvince(&manifest.Provinces[i], nationalEntry); err != nil {
			return nil, fmt.Errorf("checking %s: %w", p.Code, err)
		}
	}

	pack.view.Store(pack.newView())
	return pack, nil
}

func (p *Pack) addNationalList(ref PartRef, readNational func([]byte) (*national.Document, error)) error {
	nationalList, err := loadPart(p.store, ref, readNational)
	if err != nil {
		return err
	}

	if p.nationalList == nil {
		err = nationalList.CheckPinned(nationalList.Digest)
	} else {
		err = nationalList.CheckFollows(p.nationalList)
	}

	p.nationalList = nationalList
	p.nationalListDigests = append(p.nationalListDigests, nationalList.Digest)
	return err
}

func (p *Pack) addProvince(province *Province, nationalEntry *national.Province) error {
	headDoc, err := head.Read(province.Head)
	if err != nil {
		return err
	}

	if err := CheckHead(headDoc, nationalEntry, p.nationalList.Policy, p.manifest.IssuedAt); err != nil {
		return err
	}

	index, err := p.loadOrBuildIndex(province.TrustList, nationalEntry)
	if err != nil {
		return err
	}

	if index.Summary.Digest != headDoc.TrustList.Digest {
		return trust.Refuse(trust.DigestMismatch, "trust list digest mismatch: got %s, but the head pins %s",
			index.Summary.Digest.Short(), headDoc.TrustList.Digest.Short())
	}

	p.provinces[province.Code] = &provinceState{Province: province, head: headDoc, listIndex: index}
	return nil
}

// newView returns a view that has read no trust list yet. Provinces outside the pack are members
// without data.
func (p *Pack) newView() *registry.View {
	nationalList := p.nationalList
	issuedAt := p.manifest.IssuedAt
	provinces := map[trust.Province]*registry.Province{}
	for i := range nationalList.Provinces {
		province := &registry.Province{Code: nationalList.Provinces[i].Code, Entry: &nationalList.Provinces[i]}
		provinces[province.Code] = province
		state := p.provinces[province.Code]
		if state == nil {
			continue
		}

		province.Head = state.head
		province.List = p.lazyTrustList(state)
		log := state.head.Log
		province.Log = registry.LogInfo{Size: log.Size, Root: log.Root, HistoryFrom: issuedAt} // sets have no history
		if state.HasEquivocated {
			province.Equivocation = &registry.Evidence{Reason: "stated by the signer of the offline pack"}
		}
	}

	return registry.NewView(registry.View{
		National:          nationalList,
		IsContested:       p.manifest.IsContested,
		Provinces:         provinces,
		LatestCommandTime: issuedAt,
	})
}

// CheckHead checks that a pack issued at issuedAt may carry h. A head that a node accepted earlier
// fails the check if its key or epoch is no longer in force.
func CheckHead(h *head.Document, entry *national.Province, policy national.Policy, issuedAt trust.Time) error {
	if err := h.CheckSigned(entry); err != nil {
		return err
	}

	return h.CheckFollows(nil, entry, issuedAt, policy)
}

// View returns the verified lists and heads.
func (p *Pack) View() *registry.View { return p.view.Load() }

// NamesInUse returns the names of the pack's parts and indexes. The store may delete all other
// entries.
func (p *Pack) NamesInUse() []trust.Digest {
	names := digestsOf(p.manifest.PartRefs())
	for _, province := range p.manifest.Provinces {
		names = append(names, p.provinces[province.Code].listIndex.Name)
	}

	return names
}

// HasNationalList reports whether nationalList is in the pack's chain of national lists.
func (p *Pack) HasNationalList(nationalList *national.Document) bool {
	return slices.Contains(p.nationalListDigests, nationalList.Digest)
}

// CheckFollows checks that p may replace prev. Refusals: NotPinned (a different federation or
// signer, or an older national list) and Rollback.
func (p *Pack) CheckFollows(prev *Pack) error {
	manifest := &p.manifest
	prevManifest := &prev.manifest
	if manifest.Signer != prevManifest.Signer || !p.HasNationalList(prev.nationalList) {
		return trust.Refuse(trust.NotPinned, "offline pack: expected a pack from %s that continues national list %d",
			prevManifest.Signer, prev.nationalList.Sequence)
	}

	if manifest.IssuedAt < prevManifest.IssuedAt {
		return trust.Refuse(
			trust.Rollback,
			"offline pack issued at %s is older than the current pack, issued at %s",
			manifest.IssuedAt,
			prevManifest.IssuedAt,
		)
	}

	for province, state := range p.provinces {
		// In a compromised epoch, Verify accepts only the pinned head.
		if entry, _ := p.nationalList.Province(
			province,
		); prev.provinces[province] == nil ||
			entry.InCompromisedEpoch() {
			continue
		}

		newHead := state.head
		prevHead := prev.provinces[province].head
		if newHead.Epoch == prevHead.Epoch && newHead.Sequence < prevHead.Sequence {
			return trust.Refuse(trust.Rollback, "offline pack: head %d of %s is older than the current head %d",
				newHead.Sequence, province, prevHead.Sequence)
		}
	}

	return nil
}

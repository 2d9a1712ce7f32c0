// Package packs builds offline packs from a node's registry (docs/formats/offline-pack.md). A pack
// lets a device verify without a network. It has the signed lists and, in place of each province's
// status log, compact sets of the credentials that may no longer be in force.
//
// Anyone may request a pack, and the first sets of a province require reading its whole log. To
// bound that work, a Maker keeps what it has read and later reads only new batches, works in short
// steps with pauses between them, and compresses each trust list only once. A scan that one request
// does not finish continues in the background. Reused sets are always sent with a head whose log
// they cover, never with a newer one, so a pack cannot appear more recent than its content.
package packs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Source is the node's registry; see state.Source.
type Source interface {
	ReadTx() *state.ReadTx
	NationalChain(fromSequence uint64, maxBytes int) ([][]byte, error)
	ListEnvelope(province trust.Province, digest trust.Digest) ([]byte, error)
}

// Config holds the dependencies of a Maker.
type Config struct {
	LocalProvince trust.Province
	Source        Source
	// Packs are signed with the first of these keys that the national list names for LocalProvince.
	HeadKeys     []*sm2sig.PrivateKey
	Clock        func() time.Time
	ListCacheDir string // for the compressed trust lists, which are public; created when needed
	Logger       *slog.Logger
}

// A Maker makes packs, one at a time. It is safe for concurrent use.
type Maker struct {
	cfg    Config
	wakeCh chan struct{} // tells Run that a scan may be unfinished

	turnCh          chan struct{} // a semaphore; its holder owns the fields below
	scans           map[trust.Province]*logScan
	unfinishedScans []trust.Province // Run continues these in rotation
	listCache       map[trust.Province]cachedList
	stolenKeyCache  map[trust.Province]cachedStolenKeys
	requestBudget   *budget.Budget // of the current request
	partCollector   *partCollector // of the current request
}

// New returns a Maker. It does no work until the first request.
func New(cfg Config) *Maker {
	return &Maker{
		cfg:            cfg,
		turnCh:         make(chan struct{}, 1),
		scans:          map[trust.Province]*logScan{},
		wakeCh:         make(chan struct{}, 1),
		listCache:      map[trust.Province]cachedList{},
		stolenKeyCache: map[trust.Province]cachedStolenKeys{},
	}
}

// Make returns a response: a signed manifest, and the first of the parts that the client does not
// have. Each province must appear once in the request. Provinces without usable data are omitted.
// ctx bounds only the wait for other calls. Refusals: NotReady, UnknownProvince, TooLarge. After
// state.ErrBusy, the same call continues the work, and so does Run.
func (m *Maker) Make(ctx context.Context, req *api.PackRequest) ([]byte, error) {
	select {
	case m.turnCh <- struct{}{}:
		defer m.releaseTurnAfterPause(time.Now())
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: other offline packs are being made", state.ErrBusy)
	}

	m.requestBudget = budget.New(budget.Second, nil)
	m.partCollector = newPartCollector(req.Have)
	defer func() { m.partCollector = nil }()

	tx := m.cfg.Source.ReadTx()
	defer tx.Close()

	key, err := m.signingKey(tx.View)
	if err != nil {
		return nil, err
	}

	manifest, err := m.buildManifest(tx, req)
	if err != nil {
		return nil, err
	}

	signedManifest, err := manifest.Sign(key)
	if err != nil {
		return nil, err
	}

	return pack.MarshalResponse(signedManifest, m.partCollector.parts)
}

// buildManifest builds the manifest for a request, and passes each of its parts to m.partCollector.
func (m *Maker) buildManifest(tx *state.ReadTx, req *api.PackRequest) (*pack.Manifest, error) {
	manifest := &pack.Manifest{
		Version:     pack.FormatVersion,
		Signer:      m.cfg.LocalProvince,
		IsContested: tx.View.IsContested,
	}
	chain, err := m.nationalChain(req.NationalList, tx.View.National.Sequence)
	if err != nil {
		return nil, err
	}

	for _, raw := range chain {
		manifest.NationalLists = append(manifest.NationalLists, m.partCollector.addIfNeeded(newPartFromBytes(raw)))
	}

	var busyErr error
	byProvince := func(a, b api.PackChoice) int { return cmp.Compare(a.Province, b.Province) }
	for _, choice := range slices.SortedFunc(slices.Values(req.Provinces), byProvince) {
		packedProvince, err := m.buildProvinceEntry(tx, choice.Province, choice.Authorities)
		if errors.Is(err, state.ErrBusy) {
			busyErr = fmt.Errorf("packing %s: %w", choice.Province, err)
			continue // so that one request starts the scans of all its provinces
		}

		if err == nil {
			err = m.partCollector.err
		}

		if err != nil {
			return nil, fmt.Errorf("packing %s: %w", choice.Province, err)
		}

		if packedProvince != nil {
			manifest.Provinces = append(manifest.Provinces, *packedProvince)
		}
	}

	if busyErr != nil {
		return nil, busyErr
	}

	if err := m.addStolenKeys(tx.View, manifest.Provinces); err != nil {
		return nil, fmt.Errorf("packing the stolen keys that other provinces have declared: %w", err)
	}

	manifest.IssuedAt = m.now(tx.View) // after the scans, because the phone compares its clock with it
	return manifest, nil
}

// maxPause is well below the time for which a request waits.
const maxPause = 3 * time.Second

// releaseTurnAfterPause passes the turn on after three times as long as the work took, so that a
// flood of requests gets a quarter of one core.
func (m *Maker) releaseTurnAfterPause(startedAt time.Time) {
	time.AfterFunc(min(3*time.Since(startedAt), maxPause), func() { <-m.turnCh })
}

func (m *Maker) now(v *registry.View) trust.Time {
	return max(trust.TimeOf(m.cfg.Clock()), v.LatestCommandTime)
}

// signingKey returns the key that signs packs. It fails if the node has doubts about view that a
// pack cannot express.
func (m *Maker) signingKey(view *registry.View) (*sm2sig.PrivateKey, error) {
	entry, _, err := view.Member(m.cfg.LocalProvince)
	if err != nil {
		return nil, err
	}

	if err := view.CheckCanVouch(); err != nil {
		return nil, err
	}

	if stalePart := view.NationalAge(m.now(view)).Part; stalePart == registry.PartNewerNationalList {
		return nil, trust.Refuse(trust.NotReady, "this node cannot vouch for its registry: %s", stalePart)
	}

	if entry.InCompromisedEpoch() {
		return nil, trust.Refuse(trust.NotReady, "the head keys of %s are compromised", entry.Code)
	}

	for _, key := range m.cfg.HeadKeys {
		if slices.ContainsFunc(entry.HeadKeys, func(k national.Key) bool { return k.Key.ID() == key.Public().ID() }) {
			return key, nil
		}
	}

	return nil, trust.Refuse(trust.NotReady, "none of this node's head keys is in the national list")
}

// maxChainBytes limits the total size of the national lists in one pack.
const maxChainBytes = 16 << 20

func (m *Maker) nationalChain(firstSequence, lastSequence uint64) ([][]byte, error) {
	firstSequence = min(cmp.Or(firstSequence, lastSequence), lastSequence)
	chain, err := m.cfg.Source.NationalChain(firstSequence, maxChainBytes)
	if err != nil {
		return nil, err
	}

	if uint64(len(chain)) <= lastSequence-firstSequence {
		// The client will see that the pack does not continue its list, and can start again.
		firstSequence = lastSequence
		if chain, err = m.cfg.Source.NationalChain(lastSequence, 1); err != nil {
			return nil, err
		}
	}

	return chain[:min(uint64(len(chain)), lastSequence-firstSequence+1)], nil
}

// buildProvinceEntry returns a province's entry in the manifest. It returns nil if the node has no
// usable data for the province, or knows none of the selected authorities.
func (m *Maker) buildProvinceEntry(
	tx *state.ReadTx,
	province trust.Province,
	authorities []string,
) (*pack.Province, error) {
	entry, _, err := tx.View.Member(province)
	if err != nil {
		return nil, err
	}

	now := m.now(tx.View)
	publishedState := tx.PublishedView().Provinces[province]
	if !publishedState.HasUsableList() ||
		tx.View.Age(province, now).Freshness == registry.Unavailable ||
		pack.CheckHead(publishedState.Head, entry, tx.View.National.Policy, now) != nil {
		return nil, nil
	}

	if publishedState.SubjectKeyDropped { // a device would not know that revocations may be under that key
		return nil, nil
	}

	if publishedState.List.Digest != publishedState.Head.TrustList.Digest {
		return nil, trust.Refuse(trust.NotReady, "no head pins the new trust list yet")
	}

	if len(authorities) > 0 {
		if authorities = listedAuthorities(publishedState, authorities); len(authorities) == 0 {
			return nil, nil
		}
	}

	sets, err := m.prepareSets(tx, publishedState, now)
	if err != nil {
		return nil, err
	}

	trustListPart, err := m.listPart(province, publishedState.List.Digest)
	if err != nil {
		return nil, err
	}

	status := sets.unfilteredParts
	if len(authorities) > 0 {
		if status, err = buildStatusParts(sets.layers, sets.crls, authorities); err != nil {
			return nil, err
		}
	}

	packedProvince := &pack.Province{
		Code:           province,
		Head:           sets.rawHead,
		TrustList:      m.partCollector.addIfNeeded(trustListPart),
		HasEquivocated: publishedState.Equivocation != nil,
		Authorities:    authorities,
		SubjectCount:   uint64(status.subjectCount),
	}
	for _, layer := range status.parts {
		packedProvince.Layers = append(packedProvince.Layers, m.partCollector.addIfNeeded(layer))
	}

	return packedProvince, nil
}

// listedAuthorities returns those of the given authorities that are in p's trust list. The head key
// must not sign text that a client made up.
func listedAuthorities(p *registry.Province, authorities []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(authorities))), func(authority string) bool {
		return list.FindFirst(p.List.Select(list.ByAuthority(authority)).Entries(), func(a *list.Anchor) bool {
			return a.Authority == authority
		}) == nil
	})
}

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
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
	ListEnvelope(p trust.Province, digest trust.Digest) ([]byte, error)
}

// Config holds the dependencies of a Maker.
type Config struct {
	Own      trust.Province
	Source   Source
	HeadKeys []*sm2sig.PrivateKey // the first that the national list names for Own signs
	Clock    func() time.Time
	Dir      string // for the compressed trust lists, which are public; created when needed
	Logger   *slog.Logger
}

// A Maker makes packs, one at a time. It is safe for concurrent use.
type Maker struct {
	cfg  Config
	wake chan struct{} // tells Run that a scan may be unfinished

	turn          chan struct{} // its holder owns the other fields
	scans         map[trust.Province]*scan
	unfinished    []trust.Province // whose scans Run continues, in rotation
	listCache     map[trust.Province]cachedList
	stolen        map[trust.Province]stolenKeys
	budget        *budget.Budget // of the current request
	partCollector *partCollector // of the current request
}

// New returns a Maker. It does no work until the first request.
func New(cfg Config) *Maker {
	return &Maker{
		cfg:       cfg,
		turn:      make(chan struct{}, 1),
		scans:     map[trust.Province]*scan{},
		wake:      make(chan struct{}, 1),
		listCache: map[trust.Province]cachedList{},
		stolen:    map[trust.Province]stolenKeys{},
	}
}

// Make returns an answer: a signed manifest, and the first parts that the client lacks. Each
// province must appear once in the request. Provinces without usable data are omitted. ctx bounds
// only the wait for other calls. Refusals: NotReady, UnknownProvince, TooLarge. After
// state.ErrBusy, the same call continues the work, and so does Run.
func (m *Maker) Make(ctx context.Context, in *api.PackRequest) ([]byte, error) {
	select {
	case m.turn <- struct{}{}:
		defer m.pause(time.Now())
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: other offline packs are being made", state.ErrBusy)
	}

	m.budget = budget.New(budget.Second, nil)
	m.partCollector = newPartCollector(in.Have)
	defer func() { m.partCollector = nil }()

	r := m.cfg.Source.ReadTx()
	defer r.Close()

	key, err := m.signingKey(r.View)
	if err != nil {
		return nil, err
	}

	manifest, err := m.manifest(r, in)
	if err != nil {
		return nil, err
	}

	signed, err := manifest.Sign(key)
	if err != nil {
		return nil, err
	}

	return pack.MarshalResponse(signed, m.partCollector.parts)
}

// manifest offers each of its parts to m.parcel.
func (m *Maker) manifest(r *state.ReadTx, in *api.PackRequest) (*pack.Manifest, error) {
	out := &pack.Manifest{Version: pack.FormatVersion, Signer: m.cfg.Own, IsContested: r.View.IsContested}
	chain, err := m.chain(in.NationalList, r.View.National.Sequence)
	if err != nil {
		return nil, err
	}

	for _, raw := range chain {
		out.NationalLists = append(out.NationalLists, m.partCollector.offer(partOf(raw)))
	}

	var busy error
	byCode := func(a, b api.PackChoice) int { return cmp.Compare(a.Province, b.Province) }
	for _, choice := range slices.SortedFunc(slices.Values(in.Provinces), byCode) {
		p, err := m.province(r, choice.Province, choice.Authorities)
		if errors.Is(err, state.ErrBusy) {
			busy = fmt.Errorf("packing %s: %w", choice.Province, err)
			continue // so that one request starts the scans of all its provinces
		}

		if err == nil {
			err = m.partCollector.err
		}

		if err != nil {
			return nil, fmt.Errorf("packing %s: %w", choice.Province, err)
		}

		if p != nil {
			out.Provinces = append(out.Provinces, *p)
		}
	}

	if busy != nil {
		return nil, busy
	}

	if err := m.addThefts(r.View, out.Provinces); err != nil {
		return nil, fmt.Errorf("packing the thefts that other provinces state: %w", err)
	}

	out.IssuedAt = m.now(r.View) // after the scans, because the phone compares its clock with it
	return out, nil
}

// maxPause is well below the time for which a request waits.
const maxPause = 3 * time.Second

// pause passes the turn on after three times as long as the work took, so that a flood of requests
// gets a quarter of one core.
func (m *Maker) pause(started time.Time) {
	time.AfterFunc(min(3*time.Since(started), maxPause), func() { <-m.turn })
}

func (m *Maker) now(v *registry.View) trust.Time {
	return max(trust.TimeOf(m.cfg.Clock()), v.LatestCommandTime)
}

// signingKey fails if the node has doubts about v that a pack cannot express.
func (m *Maker) signingKey(v *registry.View) (*sm2sig.PrivateKey, error) {
	entry, _, err := v.Member(m.cfg.Own)
	if err != nil {
		return nil, err
	}

	if err := v.CheckState(); err != nil {
		return nil, err
	}

	if part := v.NationalAge(m.now(v)).Part; part == registry.PartNationalHead {
		return nil, trust.Refuse(trust.NotReady, "this node cannot vouch for its registry: %s", part)
	}

	if entry.InCompromisedEpoch() {
		return nil, trust.Refuse(trust.NotReady, "the head keys of %s are compromised", entry.Code)
	}

	for _, key := range m.cfg.HeadKeys {
		if slices.ContainsFunc(entry.HeadKeys, func(k national.Key) bool { return k.Key.ID() == key.Public().ID() }) {
			return key, nil
		}
	}

	return nil, trust.Refuse(trust.NotReady, "this node has no head key that the national list names")
}

// maxChain bounds the national lists of one pack, in bytes.
const maxChain = 16 << 20

func (m *Maker) chain(from, last uint64) ([][]byte, error) {
	from = min(cmp.Or(from, last), last)
	chain, err := m.cfg.Source.NationalChain(from, maxChain)
	if err != nil {
		return nil, err
	}

	if uint64(len(chain)) <= last-from {
		from = last // the client will see that the pack does not continue its list, and can start anew
		if chain, err = m.cfg.Source.NationalChain(last, 1); err != nil {
			return nil, err
		}
	}

	return chain[:min(uint64(len(chain)), last-from+1)], nil
}

// province returns nil if the node has no usable data of the province, or knows none of the chosen
// authorities.
func (m *Maker) province(r *state.ReadTx, code trust.Province, authorities []string) (*pack.Province, error) {
	entry, _, err := r.View.Member(code)
	if err != nil {
		return nil, err
	}

	now := m.now(r.View)
	p := r.PublishedView().Provinces[code]
	if !p.HasUsableList() ||
		r.View.Age(code, now).Freshness == registry.Unavailable ||
		pack.CheckHead(p.Head, entry, r.View.National.Policy, now) != nil {
		return nil, nil
	}

	if p.SubjectKeyDropped { // a device would not know that revocations may be under that key
		return nil, nil
	}

	if p.List.Digest != p.Head.TrustList.Digest {
		return nil, trust.Refuse(trust.NotReady, "no head pins the new trust list yet")
	}

	if len(authorities) > 0 {
		if authorities = listed(p, authorities); len(authorities) == 0 {
			return nil, nil
		}
	}

	s, err := m.setsOf(r, p, now)
	if err != nil {
		return nil, err
	}

	trustList, err := m.listPart(code, p.List.Digest)
	if err != nil {
		return nil, err
	}

	status := s.whole
	if len(authorities) > 0 {
		if status, err = layersOf(s.layers, s.crls, authorities); err != nil {
			return nil, err
		}
	}

	out := &pack.Province{
		Code:           code,
		Head:           s.head,
		TrustList:      m.partCollector.offer(trustList),
		HasEquivocated: p.Equivocation != nil,
		Authorities:    authorities,
		SubjectCount:   uint64(status.subjects),
	}
	for _, layer := range status.parts {
		out.Layers = append(out.Layers, m.partCollector.offer(layer))
	}

	return out, nil
}

// listed returns the chosen authorities that are in p's trust list. The head key must not sign text
// that a client made up.
func listed(p *registry.Province, chosen []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(chosen))), func(authority string) bool {
		return list.FindFirst(p.List.Select(list.ByAuthority(authority)).Entries(), func(a *list.Anchor) bool {
			return a.Authority == authority
		}) == nil
	})
}

// Package packs makes offline packs (package trust/offline/pack) from a node's registry.
//
// Anyone may ask for a pack, and making the sets of a province reads all its events. So a Maker reuses sets while the log is unchanged,
// rests after each scan, and spreads a long scan over several requests.
// Reused sets always travel with a head that they cover, so a pack never understates its age.
package packs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Source is the node's registry; see state.Source.
type Source interface {
	Reading() *state.Reading
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
	StatusListRaw(p trust.Province, address string) ([]byte, trust.Digest, error)
}

// Config holds the dependencies of a Maker.
type Config struct {
	Own      trust.Province
	Source   Source
	HeadKeys []*sm2sig.PrivateKey // the first that the national list names for Own signs
	Clock    func() time.Time
}

// A Maker makes packs, one at a time. It is safe for concurrent use.
type Maker struct {
	cfg Config

	turn              chan struct{} // its holder owns the other fields
	scans, unfinished map[trust.Province]*scan
	budget            *budget.Budget // of the current request
}

// New returns a Maker. It does no work until the first request.
func New(cfg Config) *Maker {
	return &Maker{
		cfg: cfg, turn: make(chan struct{}, 1),
		scans: map[trust.Province]*scan{}, unfinished: map[trust.Province]*scan{},
	}
}

// Make returns a signed pack. chosen maps provinces to authorities, where none means all. The national lists start at sequence from;
// 0 means the list in force. Provinces without usable data are omitted. ctx bounds only the wait for other calls.
// Refusals: NotReady, UnknownProvince, TooLarge. After state.ErrBusy, the same call continues the work.
func (m *Maker) Make(ctx context.Context, chosen map[trust.Province][]string, from uint64) ([]byte, error) {
	select {
	case m.turn <- struct{}{}:
		defer m.pause(time.Now())
	case <-ctx.Done():
		return nil, trust.Refuse(trust.NotReady, "other offline packs are being made")
	}
	m.budget = budget.New(budget.Second, nil)
	r := m.cfg.Source.Reading()
	defer r.Close()
	key, err := m.signingKey(r.View)
	if err != nil {
		return nil, err
	}
	p := pack.Pack{Version: pack.FormatVersion, Signer: m.cfg.Own, Contested: r.View.Contested}
	if p.National, err = m.chain(from, r.View.National.Sequence); err != nil {
		return nil, err
	}
	for code, authorities := range chosen {
		part, err := m.province(r, code, authorities)
		if err != nil {
			return nil, fmt.Errorf("packing %s: %w", code, err)
		}
		if part != nil {
			p.Provinces = append(p.Provinces, *part)
		}
	}
	slices.SortFunc(p.Provinces, func(a, b pack.Province) int { return cmp.Compare(a.Code, b.Code) })
	p.Issued = m.now(r.View) // after the scans, because the phone compares its clock with it
	return p.Sign(key)
}

// maxPause is well below the time for which a request waits.
const maxPause = 3 * time.Second

// pause passes the turn on after three times as long as the work took, so that a flood of requests gets a quarter of one core.
func (m *Maker) pause(started time.Time) {
	time.AfterFunc(min(3*time.Since(started), maxPause), func() { <-m.turn })
}

func (m *Maker) now(v *registry.View) trust.Time { return max(trust.TimeOf(m.cfg.Clock()), v.Newest) }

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
	if entry.InCompromisedSession() {
		return nil, trust.Refuse(trust.NotReady, "the head keys of %s are compromised", entry.Code)
	}
	for _, key := range m.cfg.HeadKeys {
		if slices.ContainsFunc(entry.HeadKeys, func(k national.Key) bool { return k.Key.ID() == key.Public().ID() }) {
			return key, nil
		}
	}
	return nil, trust.Refuse(trust.NotReady, "this node has no head key that the national list names")
}

func (m *Maker) chain(from, last uint64) ([][]byte, error) {
	from = min(cmp.Or(from, last), last)
	chain, err := m.cfg.Source.NationalChain(from, pack.MaxBytes/2)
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

// province returns nil if the node has no usable data of the province, or knows none of the chosen authorities.
func (m *Maker) province(r *state.Reading, code trust.Province, authorities []string) (*pack.Province, error) {
	entry, _, err := r.View.Member(code)
	if err != nil {
		return nil, err
	}
	now, p := m.now(r.View), r.Published().Provinces[code]
	if !p.Counts() || r.View.Age(code, now).Freshness == registry.Unavailable || pack.CheckHead(p.Head, entry, r.View.National.Policy, now) != nil {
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
	s, err := m.scanned(r, p, now)
	if err != nil {
		return nil, err
	}
	part := &pack.Province{Code: code, Head: s.head, List: p.List.Raw(), Equivocating: p.Equivocation != nil, Authorities: authorities, CRLs: s.crls}
	wanted := func(authority string) bool { return len(authorities) == 0 || slices.Contains(authorities, authority) }
	for _, set := range s.sets {
		if set.Kind != statuslog.KindCredential || wanted(set.Authority) { // CRLs and seal makers concern all authorities
			part.Sets = append(part.Sets, set)
		}
	}
	part.StatusLists, err = m.statusLists(p, wanted)
	return part, err
}

// listed returns the chosen authorities that are in p's trust list. The head key must not sign text that a client made up.
func listed(p *registry.Province, chosen []string) []string {
	known := map[string]bool{}
	for _, a := range p.List.Evaluated().List.Anchors {
		known[a.Authority] = true
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(chosen))), func(authority string) bool { return !known[authority] })
}

// statusLists returns the stored Status List Tokens of the wanted authorities.
func (m *Maker) statusLists(p *registry.Province, wanted func(authority string) bool) (tokens [][]byte, _ error) {
	size := 0
	for _, address := range p.StatusLists() {
		if !slices.ContainsFunc(p.List.Evaluated().Anchors, func(a *list.Anchored) bool { return a.StatusListAt(address) != nil && wanted(a.Authority) }) {
			continue
		}
		raw, _, err := m.cfg.Source.StatusListRaw(p.Code, address)
		if err != nil {
			return nil, err
		}
		if size += len(raw); size > pack.MaxBytes {
			return nil, trust.Refuse(trust.TooLarge, "status lists of more than %d bytes; choose fewer authorities", pack.MaxBytes)
		}
		if raw != nil {
			tokens = append(tokens, raw)
		}
	}
	return tokens, nil
}

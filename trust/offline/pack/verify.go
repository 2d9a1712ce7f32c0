package pack

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Verified is a pack whose signatures are good under its own national lists. It is safe for concurrent use.
type Verified struct {
	signer trust.Province
	issued trust.Time
	chain  []trust.Digest // of the national lists
	view   *registry.View
	status statuses
}

// Verify parses a signed pack and checks all of it. It needs no clock: times are compared with the pack's time of issue.
// The caller must get its first pack over an authenticated channel, and call CheckFollows on each later one.
//
// Refusals: TooLarge, Malformed (also for a truncated pack), BadSignature, DigestMismatch, and those of lists and heads.
func Verify(raw []byte) (*Verified, error) {
	if len(raw) > MaxBytes {
		return nil, trust.Refuse(trust.TooLarge, "offline pack: %d bytes, want at most %d", len(raw), MaxBytes)
	}
	var e envelope
	var p Pack
	if err := decode(raw, &e); err != nil {
		return nil, err
	}
	if err := decode(e.Payload, &p); err != nil {
		return nil, err
	}
	if p.Version != FormatVersion || len(p.National) == 0 {
		return nil, trust.Refuse(trust.Malformed, "offline pack: version %d with %d national lists", p.Version, len(p.National))
	}
	n, chain, err := verifyChain(p.National)
	if err != nil {
		return nil, err
	}
	message := dsse.PAE(MediaType, e.Payload)
	signer, listed := n.Province(p.Signer)
	if !listed || !slices.ContainsFunc(signer.HeadKeys, func(k national.Key) bool { return k.Key.Verify(message, e.Signature) }) {
		return nil, trust.Refuse(trust.BadSignature, "offline pack: no head key of %.20q signed it", p.Signer)
	}
	if signer.InCompromisedSession() {
		return nil, trust.Refuse(trust.BadSignature, "offline pack: the head keys of %s are compromised", p.Signer)
	}
	v := &Verified{signer: p.Signer, issued: p.Issued, chain: chain, status: statuses{}}
	if v.view, err = p.view(n); err != nil {
		return nil, err
	}
	for _, part := range p.Provinces {
		if v.status[part.Code], err = readStatus(&part, v.view.Provinces[part.Code]); err != nil {
			return nil, fmt.Errorf("reading the sets of %s: %w", part.Code, err)
		}
	}
	return v, nil
}

func verifyChain(envelopes [][]byte) (last *national.Document, digests []trust.Digest, _ error) {
	for _, raw := range envelopes {
		d, err := national.Read(raw)
		if err != nil {
			return nil, nil, err
		}
		if last == nil {
			err = d.CheckPinned(d.Digest)
		} else {
			err = d.CheckFollows(last)
		}
		if err != nil {
			return nil, nil, err
		}
		last, digests = d, append(digests, d.Digest)
	}
	return last, digests, nil
}

// view verifies the heads and trust lists. Provinces outside the pack are members without data.
func (p *Pack) view(n *national.Document) (*registry.View, error) {
	provinces := map[trust.Province]*registry.Province{}
	for i, entry := range n.Provinces {
		provinces[entry.Code] = &registry.Province{Code: entry.Code, Entry: &n.Provinces[i]}
	}
	for i, part := range p.Provinces {
		if provinces[part.Code] == nil || i > 0 && part.Code <= p.Provinces[i-1].Code {
			return nil, trust.Refuse(trust.Malformed, "offline pack: province %.20q is unknown or out of order", part.Code)
		}
		if err := part.fill(provinces[part.Code], n, p.Issued); err != nil {
			return nil, fmt.Errorf("checking %s: %w", part.Code, err)
		}
	}
	return registry.New(registry.View{National: n, Contested: p.Contested, Provinces: provinces, Newest: p.Issued}), nil
}

func (p *Province) fill(into *registry.Province, n *national.Document, issued trust.Time) error {
	h, err := head.Read(p.Head)
	if err != nil {
		return err
	}
	l, err := list.Read(p.List)
	if err != nil {
		return err
	}
	if err := cmp.Or(CheckHead(h, into.Entry, n.Policy, issued), l.CheckSigned(into.Entry)); err != nil {
		return err
	}
	if l.Digest != h.TrustList.Digest {
		return trust.Refuse(trust.DigestMismatch, "trust list %s, but the head pins %s", l.Digest.Short(), h.TrustList.Digest.Short())
	}
	into.Head, into.List = h, list.Evaluate(l, into.Entry, n.Roots).Held()
	into.Log = registry.LogInfo{Generation: h.Log.Generation, Size: h.Log.Size, Root: h.Log.Root, HistoryFrom: issued} // sets have no history
	if p.Equivocating {
		into.Equivocation = &registry.Evidence{Why: "stated by the signer of the offline pack"}
	}
	return nil
}

// CheckHead checks that a pack of the given time may carry h. A head that a node adopted earlier fails if its key or session has ended.
func CheckHead(h *head.Document, entry *national.Province, policy national.Policy, issued trust.Time) error {
	return cmp.Or(h.CheckSigned(entry), h.CheckFollows(nil, entry, issued, policy))
}

// View returns the verified lists and heads.
func (v *Verified) View() *registry.View { return v.view }

// Continues reports whether n is in the pack's chain of national lists.
func (v *Verified) Continues(n *national.Document) bool { return slices.Contains(v.chain, n.Digest) }

// CheckFollows checks that v may replace prev. Refusals: NotPinned (another federation or signer, or an older national list) and
// Rollback.
func (v *Verified) CheckFollows(prev *Verified) error {
	if v.signer != prev.signer || !v.Continues(prev.view.National) {
		return trust.Refuse(trust.NotPinned, "offline pack: want one from %s that continues national list %d", prev.signer, prev.view.National.Sequence)
	}
	if v.issued < prev.issued {
		return trust.Refuse(trust.Rollback, "offline pack of %s after one of %s", v.issued, prev.issued)
	}
	for code := range v.status {
		if prev.status[code] == nil || v.view.Provinces[code].Entry.InCompromisedSession() { // Verify accepts only the pinned head
			continue
		}
		if h, old := v.view.Provinces[code].Head, prev.view.Provinces[code].Head; h.Session == old.Session && h.Sequence < old.Sequence {
			return trust.Refuse(trust.Rollback, "offline pack: head %d of %s after head %d", h.Sequence, code, old.Sequence)
		}
	}
	return nil
}

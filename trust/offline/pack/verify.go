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

// A Verified is a pack whose signatures are good under its own national lists. It reads a trust
// list or a layer when a credential first needs it, and checks it against the manifest then. It is
// safe for concurrent use.
type Verified struct {
	manifest Manifest
	store    Store
	national *national.Document
	chain    []trust.Digest // of the national lists
	held     map[trust.Province]*province

	view atomic.Pointer[registry.View]

	judging sync.Mutex
	failure error // of a layer that the running judgement needed
}

// A province is the verified head of a province, with what has been read of its parts.
type province struct {
	*Province
	head  *head.Document
	index *index

	layers []layer // under Verified.judging; nil until a judgement needs them
}

// Verify checks a signed manifest that has just arrived, with its lists and heads. For each trust
// list that is new to the store, it puts an index there. It needs no clock: times are compared with
// the pack's time of issue.
// The caller must get its first pack over an authenticated channel, and call CheckFollows on each
// later one.
//
// Refusals: TooLarge, Malformed, BadSignature, DigestMismatch, and those of lists and heads. The
// error may be a *PartError.
func Verify(signed []byte, store Store) (*Verified, error) { return open(signed, store, national.Read) }

// Reopen is Verify for a manifest that this device has verified before. It skips the key proofs of
// the national lists, which are most of the remaining work.
func Reopen(signed []byte, store Store) (*Verified, error) {
	return open(signed, store, national.ReadTrusted)
}

func open(signed []byte, store Store, readNational func([]byte) (*national.Document, error)) (*Verified, error) {
	e, m, err := readManifest(signed)
	if err != nil {
		return nil, err
	}

	v := &Verified{manifest: m, store: store, held: map[trust.Province]*province{}}
	for _, ref := range m.National {
		if err := v.addNational(ref, readNational); err != nil {
			return nil, err
		}
	}

	signer, listed := v.national.Province(m.Signer)
	if !listed || national.CheckThreshold(e, MediaType, signer.HeadKeys, 1, string(m.Signer)) != nil {
		return nil, trust.Refuse(trust.BadSignature, "offline pack: no head key of %.20q signed it", m.Signer)
	}

	if signer.InCompromisedEpoch() {
		return nil, trust.Refuse(trust.BadSignature, "offline pack: the head keys of %s are compromised", m.Signer)
	}

	for i, p := range m.Provinces {
		entry, listed := v.national.Province(p.Code)
		if !listed || (i > 0 && p.Code <= m.Provinces[i-1].Code) {
			return nil, trust.Refuse(trust.Malformed, "offline pack: province %.20q is unknown or out of order", p.Code)
		}

		if err := v.addProvince(&m.Provinces[i], entry); err != nil {
			return nil, fmt.Errorf("checking %s: %w", p.Code, err)
		}
	}

	v.view.Store(v.newView())
	return v, nil
}

func (v *Verified) addNational(ref Ref, readNational func([]byte) (*national.Document, error)) error {
	d, err := load(v.store, ref, readNational)
	if err != nil {
		return err
	}

	if v.national == nil {
		err = d.CheckPinned(d.Digest)
	} else {
		err = d.CheckFollows(v.national)
	}

	v.national = d
	v.chain = append(v.chain, d.Digest)
	return err
}

func (v *Verified) addProvince(p *Province, entry *national.Province) error {
	h, err := head.Read(p.Head)
	if err != nil {
		return err
	}

	if err := CheckHead(h, entry, v.national.Policy, v.manifest.Issued); err != nil {
		return err
	}

	x, err := v.indexOf(p.List, entry)
	if err != nil {
		return err
	}

	if x.Summary.Digest != h.TrustList.Digest {
		return trust.Refuse(trust.DigestMismatch, "trust list %s, but the head pins %s",
			x.Summary.Digest.Short(), h.TrustList.Digest.Short())
	}

	v.held[p.Code] = &province{Province: p, head: h, index: x}
	return nil
}

// newView returns a view that has read no trust list yet. Provinces outside the pack are members
// without data.
func (v *Verified) newView() *registry.View {
	n := v.national
	issued := v.manifest.Issued
	provinces := map[trust.Province]*registry.Province{}
	for i := range n.Provinces {
		into := &registry.Province{Code: n.Provinces[i].Code, Entry: &n.Provinces[i]}
		provinces[into.Code] = into
		p := v.held[into.Code]
		if p == nil {
			continue
		}

		into.Head = p.head
		into.List = v.hold(p)
		log := p.head.Log
		into.Log = registry.LogInfo{Size: log.Size, Root: log.Root, HistoryFrom: issued} // sets have no history
		if p.Equivocating {
			into.Equivocation = &registry.Evidence{Why: "stated by the signer of the offline pack"}
		}
	}

	return registry.New(registry.View{
		National:  n,
		Contested: v.manifest.Contested,
		Provinces: provinces,
		Newest:    issued,
	})
}

// CheckHead checks that a pack of the given time may carry h. A head that a node accepted earlier
// fails if its key or epoch has ended.
func CheckHead(h *head.Document, entry *national.Province, policy national.Policy, issued trust.Time) error {
	if err := h.CheckSigned(entry); err != nil {
		return err
	}

	return h.CheckFollows(nil, entry, issued, policy)
}

// View returns the verified lists and heads.
func (v *Verified) View() *registry.View { return v.view.Load() }

// Uses returns the names of the pack's parts and indexes. Its store may drop all others.
func (v *Verified) Uses() []trust.Digest {
	names := namesOf(v.manifest.Parts())
	for _, p := range v.manifest.Provinces {
		names = append(names, v.held[p.Code].index.Name)
	}

	return names
}

// Continues reports whether n is in the pack's chain of national lists.
func (v *Verified) Continues(n *national.Document) bool { return slices.Contains(v.chain, n.Digest) }

// CheckFollows checks that v may replace prev. Refusals: NotPinned (another federation or signer,
// or an older national list) and Rollback.
func (v *Verified) CheckFollows(prev *Verified) error {
	now := &v.manifest
	before := &prev.manifest
	if now.Signer != before.Signer || !v.Continues(prev.national) {
		return trust.Refuse(trust.NotPinned, "offline pack: want one from %s that continues national list %d",
			before.Signer, prev.national.Sequence)
	}

	if now.Issued < before.Issued {
		return trust.Refuse(trust.Rollback, "offline pack of %s after one of %s", now.Issued, before.Issued)
	}

	for code, p := range v.held {
		// Verify accepts only the pinned head
		if entry, _ := v.national.Province(code); prev.held[code] == nil || entry.InCompromisedEpoch() {
			continue
		}

		h := p.head
		old := prev.held[code].head
		if h.Epoch == old.Epoch && h.Sequence < old.Sequence {
			return trust.Refuse(trust.Rollback, "offline pack: head %d of %s after head %d",
				h.Sequence, code, old.Sequence)
		}
	}

	return nil
}

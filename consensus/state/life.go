package state

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// RecordLife stores an authority's sign of life in place of its previous one. A sign that is not newer has no effect.
type RecordLife struct {
	_    struct{} `cbor:",toarray"`
	Now  trust.Time
	Sign statuslog.SignOfLife
	Key  trust.KeyID // under which the leader verified it; zero: it came with the authority's access token alone
}

// lives has the signs of life of the own province's authorities. The digest of decisions covers them through the heads.
type lives struct {
	facts     *Facts              // of the trust list that signs belongs to; nil: none
	uncounted Digest              // tally.sum under that list
	signs     []registry.OwnSigns // one for each promise. Views share it, so it is never modified
	lost      bool                // the current entry may have removed batches from the log
}

// lifeRecord is the stored form of registry.OwnSigns.
type lifeRecord struct {
	_             struct{} `cbor:",toarray"`
	First, Latest trust.Time
	Epoch         uint64
}

func lifeKey(authority string) []byte { return store.MetaKey("life/" + authority) }

func putSigns(b *store.Batch, authority string, s registry.OwnSigns) {
	b.Set(lifeKey(authority), encode(lifeRecord{First: s.First, Latest: s.Latest, Epoch: s.Epoch}))
}

func (l *lives) promises() []list.Promise {
	if l.facts == nil {
		return nil
	}
	return l.facts.Summary.Promises
}

func (p *province) listFacts() *Facts {
	if p.list == nil {
		return nil
	}
	return p.list.facts
}

func (p *province) loadLives(r store.Reader) error {
	p.lives = lives{facts: p.listFacts(), uncounted: p.log.tally.sum}
	for _, promise := range p.lives.promises() {
		var s lifeRecord
		if err := loadInto(r, lifeKey(promise.Authority), &s); err != nil {
			return fmt.Errorf("reading the signs of life of %s: %w", promise.Authority, err)
		}
		p.lives.signs = append(p.lives.signs, registry.OwnSigns{Signs: head.Signs{First: s.First, Latest: s.Latest}, Epoch: s.Epoch})
	}
	return nil
}

func (m *Machine) recordLife(b *store.Batch, c *RecordLife) error {
	p, err := m.appendable()
	if err != nil {
		return err
	}
	sign := &c.Sign
	i, err := p.checkLife(c)
	if err != nil {
		return err
	}
	if sign.Time > c.Now.Add(m.national.skew()) {
		return trust.Refuse(trust.FromFuture, "time %s of the sign of life is later than %s, want at most %s ahead", sign.Time, c.Now, m.national.skew())
	}
	latest, s := min(sign.Time, c.Now), p.lives.signs[i]
	proposals, err := Proposals(b, sign.Authority)
	if err != nil {
		return err
	}
	// A program proposes what it has read from the source, so its open proposal is a change that the log lacks. A person's proposal does
	// not count, or one officer could silence the authority.
	for _, held := range proposals {
		if held.Proposer.Machine && held.open(c.Now) {
			if s.First.IsZero() {
				return nil // the first load is not complete
			}
			latest = min(latest, held.Proposed)
		}
	}
	if latest <= s.Latest {
		return nil
	}
	if s.Latest = latest; s.First.IsZero() {
		s.First = c.Now
	}
	putSigns(b, sign.Authority, s)
	p.lives.signs = slices.Clone(p.lives.signs)
	p.lives.signs[i], p.unseen = s, true
	return nil
}

// checkLife checks who sent a sign of life, and that it speaks of the log as it is. It returns the index of the authority's promise.
func (p *province) checkLife(c *RecordLife) (int, error) {
	sign := &c.Sign
	if sign.Province != p.code {
		return 0, trust.Refuse(trust.ForeignProvince, "sign of life of %s, this is the registry of %s", sign.Province, p.code)
	}
	counter, err := p.log.tally.counting()
	if err != nil {
		return 0, err
	}
	if c.Key != (trust.KeyID{}) {
		err = counter.CheckSigner(statuslog.LeafMeta{Position: p.log.nextPosition(), Province: p.code, Authority: sign.Authority, KeyID: c.Key})
	} else if !counter.Operated(sign.Authority) {
		err = trust.Refuse(trust.UnknownKey, "the operator does not sign for the authority %.40q, so its status key must sign a sign of life", sign.Authority)
	}
	i, promised := p.list.PromiseOf(sign.Authority)
	switch last := counter.Expected(sign.Authority) - 1; {
	case err != nil:
		return 0, err
	case !promised:
		return 0, trust.Refuse(Conflict, "the trust list has no interval for the authority %.40q", sign.Authority)
	case sign.Epoch != p.lives.signs[i].Epoch:
		return 0, trust.Refuse(Conflict, "the log may have lost changes of the authority; read the profile again, and compare the whole source with the log")
	case sign.Batch > last:
		return 0, trust.Refuse(Conflict, "the sign of life names batch %d, and the authority's last in the log is %d", sign.Batch, last)
	}
	return i, nil
}

// followLives runs after each entry. It gives a new promise its record and deletes that of a dropped one. If the log may have lost
// changes of an authority, its signs of life stop counting and a new epoch starts.
func (p *province) followLives(b *store.Batch, now trust.Time) error {
	old := p.lives
	p.lives = lives{facts: p.listFacts(), uncounted: p.log.tally.sum, signs: old.signs}
	if !old.lost && old.facts == p.lives.facts {
		return nil
	}
	var voided map[string]bool
	if old.uncounted != p.lives.uncounted && len(old.signs) > 0 && p.list != nil {
		var err error
		if voided, err = changedSigners(old.facts, p.lives.facts); err != nil {
			return err
		}
	}
	before := map[string]registry.OwnSigns{}
	for i, promise := range old.promises() {
		before[promise.Authority] = old.signs[i]
		b.Delete(lifeKey(promise.Authority))
	}
	p.lives.signs, p.unseen = nil, true
	for _, promise := range p.lives.promises() {
		s, kept := before[promise.Authority]
		if !kept || old.lost || voided[promise.Authority] {
			s.Latest, s.Epoch = 0, max(uint64(now), s.Epoch+1) // a restored cluster has forgotten its last epochs, but time has passed them
		}
		putSigns(b, promise.Authority, s)
		p.lives.signs = append(p.lives.signs, s)
	}
	return nil
}

// forgetSignsAfter forgets the times that a wrong clock has left. They would hide a silence.
func (p *province) forgetSignsAfter(b *store.Batch, now trust.Time) {
	p.lives.signs, p.unseen = slices.Clone(p.lives.signs), true
	for i, promise := range p.lives.promises() {
		s := &p.lives.signs[i]
		if s.Latest > now {
			s.Latest = 0
		}
		if s.First > now {
			s.Signs = head.Signs{}
		}
		putSigns(b, promise.Authority, *s)
	}
}

// changedSigners returns the promising authorities whose batches may count differently under two trust lists.
func changedSigners(old, next *Facts) (map[string]bool, error) {
	var keys [2]map[string][]byte
	for i, f := range []*Facts{old, next} {
		var s list.Signers
		if err := decode(f.Signers, &s); err != nil {
			return nil, fmt.Errorf("reading the status signers of %s: %w", f.Summary.Province, err)
		}
		keys[i] = map[string][]byte{}
		for _, a := range s.Authorities {
			if a.Operated {
				a.Keys = append(a.Keys, s.Operator...)
			}
			keys[i][a.Code] = encode(a.Keys)
		}
	}
	changed := map[string]bool{}
	for _, promise := range next.Summary.Promises {
		code := promise.Authority
		changed[code] = !bytes.Equal(keys[0][code], keys[1][code])
	}
	return changed, nil
}

// signsOfLife returns that field of the province's next head.
func (p *province) signsOfLife(issued trust.Time) []byte {
	all := make([]head.Signs, len(p.list.Promises))
	for i, s := range p.lives.signs {
		all[i] = s.Signs
	}
	return head.EncodeSigns(issued, all)
}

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

// RecordHeartbeat stores an authority's heartbeat in place of its previous one. A heartbeat that is
// not newer has no effect.
type RecordHeartbeat struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	Heartbeat statuslog.Heartbeat
	Key       trust.KeyID // under which the leader verified it; zero: it came with the authority's access token alone
}

// heartbeats has the issuer heartbeats of the own province's authorities. The digest of decisions
// covers them through the heads.
type heartbeats struct {
	facts     *Facts                   // of the trust list that times belongs to; nil: none
	uncounted Digest                   // leafCount.sum under that list
	times     []registry.OwnHeartbeats // one for each heartbeat interval. Views share it, so it is never modified
	lost      bool                     // the current entry may have removed batches from the log
}

// heartbeatRecord is the stored form of registry.OwnHeartbeats.
type heartbeatRecord struct {
	_             struct{} `cbor:",toarray"`
	First, Latest trust.Time
	Generation    uint64
}

func heartbeatKey(authority string) []byte { return store.MetaKey("heartbeat/" + authority) }

func putHeartbeats(b *store.Batch, authority string, s registry.OwnHeartbeats) {
	b.Set(heartbeatKey(authority), encode(heartbeatRecord{First: s.First, Latest: s.Latest, Generation: s.Generation}))
}

func (l *heartbeats) intervals() []list.HeartbeatInterval {
	if l.facts == nil {
		return nil
	}

	return l.facts.Summary.HeartbeatIntervals
}

func (p *province) listFacts() *Facts {
	if p.list == nil {
		return nil
	}

	return p.list.facts
}

func (p *province) loadHeartbeats(r store.Reader) error {
	p.heartbeats = heartbeats{facts: p.listFacts(), uncounted: p.log.leafCount.sum}
	for _, interval := range p.heartbeats.intervals() {
		var s heartbeatRecord
		if err := loadInto(r, heartbeatKey(interval.Authority), &s); err != nil {
			return fmt.Errorf("reading the issuer heartbeats of %s: %w", interval.Authority, err)
		}

		p.heartbeats.times = append(p.heartbeats.times, registry.OwnHeartbeats{
			HeartbeatTimes: head.HeartbeatTimes{First: s.First, Latest: s.Latest},
			Generation:     s.Generation,
		})
	}

	return nil
}

func (m *Machine) recordHeartbeat(b *store.Batch, c *RecordHeartbeat) error {
	p, err := m.appendable()
	if err != nil {
		return err
	}

	hb := &c.Heartbeat
	i, err := p.checkHeartbeat(c)
	if err != nil {
		return err
	}

	if hb.Time > c.Now.Add(m.national.skew()) {
		return trust.Refuse(trust.FromFuture, "time %s of the issuer heartbeat is later than %s, want at most %s ahead",
			hb.Time, c.Now, m.national.skew())
	}

	latest := min(hb.Time, c.Now)
	s := p.heartbeats.times[i]
	proposals, err := Proposals(b, hb.Authority)
	if err != nil {
		return err
	}

	// A program proposes what it has read from the source, so its open proposal is a change that
	// the log lacks. A person's proposal does not count, or one officer could make the authority's
	// heartbeat overdue.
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

	s.Latest = latest
	if s.First.IsZero() {
		s.First = c.Now
	}

	putHeartbeats(b, hb.Authority, s)
	p.heartbeats.times = slices.Clone(p.heartbeats.times)
	p.heartbeats.times[i] = s
	p.unseen = true
	return nil
}

// checkHeartbeat checks who sent an issuer heartbeat, and that it speaks of the log as it is. It
// returns the index of the authority's heartbeat interval.
func (p *province) checkHeartbeat(c *RecordHeartbeat) (int, error) {
	hb := &c.Heartbeat
	if hb.Province != p.code {
		return 0, trust.Refuse(trust.ForeignProvince, "issuer heartbeat of %s, this is the registry of %s",
			hb.Province, p.code)
	}

	counter, err := p.log.leafCount.counting()
	if err != nil {
		return 0, err
	}

	if c.Key != (trust.KeyID{}) {
		err = counter.CheckSigner(statuslog.LeafMeta{
			Position:  p.log.nextPosition(),
			Province:  p.code,
			Authority: hb.Authority,
			KeyID:     c.Key,
		})
	} else if !counter.Operated(hb.Authority) {
		err = trust.Refuse(
			trust.UnknownKey,
			"the operator does not sign for the authority %.40q, so its status key must sign an issuer heartbeat",
			hb.Authority,
		)
	}

	i, hasInterval := p.list.HeartbeatIndex(hb.Authority)
	switch last := counter.Expected(hb.Authority) - 1; {
	case err != nil:
		return 0, err
	case !hasInterval:
		return 0, trust.Refuse(Conflict, "the trust list has no interval for the authority %.40q", hb.Authority)
	case hb.Generation != p.heartbeats.times[i].Generation:
		return 0, trust.Refuse(
			Conflict,
			"the log may have lost changes of the authority; read the profile again, and compare the whole source with the log",
		)
	case hb.Batch > last:
		return 0, trust.Refuse(
			Conflict,
			"the issuer heartbeat names batch %d, and the authority's last in the log is %d",
			hb.Batch, last,
		)
	}

	return i, nil
}

// followHeartbeats runs after each entry. It gives a new heartbeat interval its record and deletes
// that of a dropped one. If the log may have lost changes of an authority, its heartbeats stop
// counting and a new generation starts.
func (p *province) followHeartbeats(b *store.Batch, now trust.Time) error {
	old := p.heartbeats
	p.heartbeats = heartbeats{facts: p.listFacts(), uncounted: p.log.leafCount.sum, times: old.times}
	if !old.lost && old.facts == p.heartbeats.facts {
		return nil
	}

	var voided map[string]bool
	if old.uncounted != p.heartbeats.uncounted && len(old.times) > 0 && p.list != nil {
		var err error
		if voided, err = changedSigners(old.facts, p.heartbeats.facts); err != nil {
			return err
		}
	}

	before := map[string]registry.OwnHeartbeats{}
	for i, interval := range old.intervals() {
		before[interval.Authority] = old.times[i]
		b.Delete(heartbeatKey(interval.Authority))
	}

	p.heartbeats.times = nil
	p.unseen = true
	for _, interval := range p.heartbeats.intervals() {
		s, kept := before[interval.Authority]
		if !kept || old.lost || voided[interval.Authority] {
			// a restored cluster has forgotten its last generations, but time has passed them
			s.Latest = 0
			s.Generation = max(uint64(now), s.Generation+1)
		}

		putHeartbeats(b, interval.Authority, s)
		p.heartbeats.times = append(p.heartbeats.times, s)
	}

	return nil
}

// forgetHeartbeatsAfter forgets the times that a wrong clock has left. They would hide that a
// heartbeat is overdue.
func (p *province) forgetHeartbeatsAfter(b *store.Batch, now trust.Time) {
	p.heartbeats.times = slices.Clone(p.heartbeats.times)
	p.unseen = true
	for i, interval := range p.heartbeats.intervals() {
		s := &p.heartbeats.times[i]
		if s.Latest > now {
			s.Latest = 0
		}

		if s.First > now {
			s.HeartbeatTimes = head.HeartbeatTimes{}
		}

		putHeartbeats(b, interval.Authority, *s)
	}
}

// changedSigners returns those authorities with a heartbeat interval whose batches may count
// differently under two trust lists.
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
	for _, interval := range next.Summary.HeartbeatIntervals {
		code := interval.Authority
		changed[code] = !bytes.Equal(keys[0][code], keys[1][code])
	}

	return changed, nil
}

// encodeHeartbeats returns the field Heartbeats of the province's next head.
func (p *province) encodeHeartbeats(issued trust.Time) []byte {
	all := make([]head.HeartbeatTimes, len(p.list.HeartbeatIntervals))
	for i, s := range p.heartbeats.times {
		all[i] = s.HeartbeatTimes
	}

	return head.EncodeHeartbeats(issued, all)
}

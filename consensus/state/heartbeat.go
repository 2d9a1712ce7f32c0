package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// RecordHeartbeat stores a source's heartbeat in place of its previous one, or announces or retires
// the source. A heartbeat that is not newer has no effect.
type RecordHeartbeat struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	Heartbeat statuslog.Heartbeat
	Key       trust.KeyID // under which the leader verified it; zero: it came with the authority's access token alone
}

// heartbeats has the issuer heartbeats of the own province's authorities. The digest of decisions
// covers them through the heads.
type heartbeats struct {
	facts     *Facts                     // of the trust list that times belongs to; nil: none
	uncounted Digest                     // leafCount.sum under that list
	times     []registry.LocalHeartbeats // one for each heartbeat interval. Views share it, so it is never modified
	lost      bool                       // the current entry may have removed batches from the log
}

// heartbeatRecord is the stored form of registry.OwnHeartbeats.
type heartbeatRecord struct {
	_             struct{} `cbor:",toarray"`
	First, Latest trust.Time
	Generation    uint64
	Sources       []sourceRecord
}

// sourceRecord is the stored form of registry.Source.
type sourceRecord struct {
	_             struct{} `cbor:",toarray"`
	Name          string
	Instance      uint64
	First, Latest trust.Time
}

func (r *heartbeatRecord) heartbeats() registry.LocalHeartbeats {
	own := registry.LocalHeartbeats{
		HeartbeatTimes: head.HeartbeatTimes{FirstAt: r.First, LatestAt: r.Latest},
		Generation:     r.Generation,
	}
	for _, s := range r.Sources {
		times := head.HeartbeatTimes{FirstAt: s.First, LatestAt: s.Latest}
		own.Sources = append(own.Sources, registry.HeartbeatSource{Name: s.Name, Instance: s.Instance, HeartbeatTimes: times})
	}

	return own
}

func heartbeatKey(authority string) []byte { return store.MetaKey("heartbeat/" + authority) }

func putHeartbeats(b *store.Batch, authority string, own registry.LocalHeartbeats) {
	record := heartbeatRecord{First: own.FirstAt, Latest: own.LatestAt, Generation: own.Generation}
	for _, s := range own.Sources {
		stored := sourceRecord{Name: s.Name, Instance: s.Instance, First: s.FirstAt, Latest: s.LatestAt}
		record.Sources = append(record.Sources, stored)
	}

	b.Set(heartbeatKey(authority), encode(record))
}

// setSources replaces an authority's sources, and derives its times from theirs.
func setSources(own *registry.LocalHeartbeats, sources []registry.HeartbeatSource) {
	own.Sources = sources
	own.LatestAt = 0
	for i, s := range sources {
		// Readers cannot tell which source has a licence, so only what holds for all sources counts.
		own.FirstAt = max(own.FirstAt, s.FirstAt)
		if i == 0 || s.LatestAt < own.LatestAt {
			own.LatestAt = s.LatestAt
		}
	}
}

// forgetTimes applies forget to the times of an authority and of each source. The sources stay, so
// the authority is overdue until each that has lost its time reports again.
func forgetTimes(own *registry.LocalHeartbeats, forget func(*head.HeartbeatTimes)) {
	sources := slices.Clone(own.Sources)
	for i := range sources {
		forget(&sources[i].HeartbeatTimes)
	}

	forget(&own.HeartbeatTimes)
	setSources(own, sources)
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

		p.heartbeats.times = append(p.heartbeats.times, s.heartbeats())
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

	own := p.heartbeats.times[i]
	sources, err := c.applyTo(b, slices.Clone(own.Sources))
	if err != nil || slices.Equal(sources, own.Sources) {
		return err
	}

	setSources(&own, sources)
	putHeartbeats(b, hb.Authority, own)
	p.heartbeats.times = slices.Clone(p.heartbeats.times)
	p.heartbeats.times[i] = own
	p.viewStale = true
	return nil
}

// applyTo returns the authority's sources after the heartbeat. It may modify its argument.
func (c *RecordHeartbeat) applyTo(r store.Reader, sources []registry.HeartbeatSource) ([]registry.HeartbeatSource, error) {
	hb := &c.Heartbeat
	i, known := slices.BinarySearchFunc(sources, hb.Source, func(s registry.HeartbeatSource, name string) int {
		return strings.Compare(s.Name, name)
	})

	retires := hb.Action == statuslog.RetireSource
	switch {
	case retires && !known: // a repeated request
		return sources, nil
	case retires && hb.Time < sources[i].LatestAt: // an old request must not retire a source that has returned
		return nil, trust.Refuse(
			Conflict,
			"the source %s has sent a later heartbeat; stop its connector first",
			hb.Source,
		)
	case retires:
		return slices.Delete(sources, i, i+1), nil
	case !known && len(sources) >= statuslog.MaxSources:
		return nil, trust.Refuse(trust.TooLarge,
			"an authority may have at most %d sources; retire one with `hutong issuer retire`", statuslog.MaxSources)
	case !known:
		sources = slices.Insert(sources, i, registry.HeartbeatSource{Name: hb.Source})
	}

	// A replacement keeps the times, so it has the rest of the interval for its first load.
	sources[i].Instance = max(sources[i].Instance, hb.Instance)
	if hb.Action == statuslog.AnnounceSource {
		return sources, nil
	}

	if hb.Instance < sources[i].Instance { // it would hide that its replacement has stopped
		return nil, trust.Refuse(Conflict, "a sender with a higher instance has taken over the source %s", hb.Source)
	}

	return sources, c.advance(r, &sources[i])
}

// advance moves the times of a source as far as the heartbeat shows the log to be complete.
func (c *RecordHeartbeat) advance(r store.Reader, s *registry.HeartbeatSource) error {
	latest := min(c.Heartbeat.Time, c.Now)
	proposals, err := Proposals(r, c.Heartbeat.Authority)
	if err != nil {
		return err
	}

	// A program proposes what it has read from the source, so its open proposal is a change that
	// the log lacks. A person's proposal does not count, or one officer could make the authority's
	// heartbeat overdue.
	for _, held := range proposals {
		if held.Proposer.Machine && held.open(c.Now) {
			if s.FirstAt.IsZero() {
				return nil // the first load is not complete
			}

			latest = min(latest, held.Proposed)
		}
	}

	s.LatestAt = max(s.LatestAt, latest)
	if s.FirstAt.IsZero() {
		s.FirstAt = c.Now
	}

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
	} else if !counter.CanOperatorSign(hb.Authority) {
		err = trust.Refuse(
			trust.UnknownKey,
			"the operator does not sign for the authority %.40q, so its status key must sign an issuer heartbeat",
			hb.Authority,
		)
	}

	if err != nil {
		return 0, err
	}

	i, hasInterval := p.list.HeartbeatIndex(hb.Authority)
	last := counter.NextNumber(hb.Authority) - 1
	switch {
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

// followHeartbeats runs after each entry. It gives a new heartbeat interval its record. If the log
// may have lost changes of an authority, its heartbeats stop counting and a new generation starts.
func (p *province) followHeartbeats(b *store.Batch, now trust.Time) error {
	old := p.heartbeats
	p.heartbeats = heartbeats{facts: p.listFacts(), uncounted: p.log.leafCount.sum, times: old.times}
	if !old.lost && old.facts == p.heartbeats.facts {
		return nil
	}

	var voided map[string]bool // by authority: some of its batches may have stopped counting
	countChanged := old.uncounted != p.heartbeats.uncounted
	if countChanged && len(old.times) > 0 && p.list != nil {
		var err error
		if voided, err = changedSigners(old.facts, p.heartbeats.facts); err != nil {
			return err
		}
	}

	before := map[string]registry.LocalHeartbeats{}
	for i, interval := range old.intervals() {
		before[interval.Authority] = old.times[i]
	}

	p.heartbeats.times = nil
	p.viewStale = true
	for _, interval := range p.heartbeats.intervals() {
		s, hadInterval := before[interval.Authority]
		if !hadInterval {
			// An authority that had an interval earlier still has the sources of that time.
			var earlier heartbeatRecord
			if _, err := loadOptional(b, heartbeatKey(interval.Authority), &earlier); err != nil {
				return fmt.Errorf("reading the issuer heartbeats of %s: %w", interval.Authority, err)
			}

			s = earlier.heartbeats()
			forgetTimes(&s, func(t *head.HeartbeatTimes) { *t = head.HeartbeatTimes{} })
		}

		mayLackChanges := !hadInterval || old.lost || voided[interval.Authority]
		if mayLackChanges {
			forgetTimes(&s, func(t *head.HeartbeatTimes) { t.LatestAt = 0 })

			// a restored cluster has forgotten its last generations, but time has passed them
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
	p.viewStale = true
	for i, interval := range p.heartbeats.intervals() {
		s := &p.heartbeats.times[i]
		forgetTimes(s, func(t *head.HeartbeatTimes) {
			if t.LatestAt > now {
				t.LatestAt = 0
			}

			if t.FirstAt > now {
				*t = head.HeartbeatTimes{}
			}
		})

		putHeartbeats(b, interval.Authority, *s)
	}
}

// changedSigners returns those authorities with a heartbeat interval whose batches may count
// differently under two trust lists.
func changedSigners(old, next *Facts) (map[string]bool, error) {
	before, err := keysByAuthority(old)
	if err != nil {
		return nil, err
	}

	after, err := keysByAuthority(next)
	if err != nil {
		return nil, err
	}

	changed := map[string]bool{}
	for _, interval := range next.Summary.HeartbeatIntervals {
		code := interval.Authority
		changed[code] = !bytes.Equal(before[code], after[code])
	}

	return changed, nil
}

// keysByAuthority returns the encoded spans of all keys that may sign for each authority.
func keysByAuthority(f *Facts) (map[string][]byte, error) {
	s, err := f.signers()
	if err != nil {
		return nil, err
	}

	keys := map[string][]byte{}
	for _, a := range s.Authorities {
		if a.OperatorMaySign {
			a.Keys = append(a.Keys, s.OperatorKeys...)
		}

		keys[a.Code] = encode(a.Keys)
	}

	return keys, nil
}

// encodeHeartbeats returns the field Heartbeats of the province's next head.
func (p *province) encodeHeartbeats(issued trust.Time) []byte {
	all := make([]head.HeartbeatTimes, len(p.list.HeartbeatIntervals))
	for i, s := range p.heartbeats.times {
		all[i] = s.HeartbeatTimes
	}

	return head.EncodeHeartbeats(issued, all)
}

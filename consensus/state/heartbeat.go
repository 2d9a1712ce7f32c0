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
	// KeyID is the key under which the leader verified the heartbeat. It is zero if the heartbeat
	// was authenticated only by the authority's access token.
	KeyID trust.KeyID
}

// heartbeatState holds the issuer heartbeats of the local province's authorities. The digest of
// decisions covers them through the heads.
type heartbeatState struct {
	facts         *ListFacts // of the trust list that perAuthority belongs to, or nil
	ignoredDigest Digest     // countingState.ignoredDigest under that list
	// perAuthority has one element for each heartbeat interval. Views share the slice and its
	// elements, so neither is ever modified. A heartbeat copies only the pointers.
	perAuthority       []*registry.LocalHeartbeats
	mayHaveLostBatches bool // the current entry may have removed batches from the log
}

// heartbeatRecord is the stored form of registry.LocalHeartbeats.
type heartbeatRecord struct {
	_                 struct{} `cbor:",toarray"`
	FirstAt, LatestAt trust.Time
	Generation        uint64
	Sources           []sourceRecord
}

// sourceRecord is the stored form of registry.HeartbeatSource.
type sourceRecord struct {
	_                 struct{} `cbor:",toarray"`
	Name              string
	Instance          uint64
	FirstAt, LatestAt trust.Time
}

func (r *heartbeatRecord) toHeartbeats() registry.LocalHeartbeats {
	heartbeats := registry.LocalHeartbeats{
		HeartbeatTimes: head.HeartbeatTimes{FirstAt: r.FirstAt, LatestAt: r.LatestAt},
		Generation:     r.Generation,
	}
	for _, s := range r.Sources {
		times := head.HeartbeatTimes{FirstAt: s.FirstAt, LatestAt: s.LatestAt}
		heartbeats.Sources = append(
			heartbeats.Sources,
			registry.HeartbeatSource{Name: s.Name, Instance: s.Instance, HeartbeatTimes: times},
		)
	}

	return heartbeats
}

func heartbeatKey(authority string) []byte { return store.MetaKey("heartbeat/" + authority) }

func putHeartbeats(b *store.Batch, authority string, heartbeats registry.LocalHeartbeats) {
	record := heartbeatRecord{
		FirstAt:    heartbeats.FirstAt,
		LatestAt:   heartbeats.LatestAt,
		Generation: heartbeats.Generation,
	}
	for _, s := range heartbeats.Sources {
		source := sourceRecord{Name: s.Name, Instance: s.Instance, FirstAt: s.FirstAt, LatestAt: s.LatestAt}
		record.Sources = append(record.Sources, source)
	}

	b.Set(heartbeatKey(authority), encode(record))
}

// setHeartbeatSources replaces an authority's sources, and derives the authority's times from those
// of the sources.
func setHeartbeatSources(heartbeats *registry.LocalHeartbeats, sources []registry.HeartbeatSource) {
	heartbeats.Sources = sources
	heartbeats.LatestAt = 0
	for i, s := range sources {
		// Readers cannot tell which source has a licence, so only what holds for all sources counts.
		heartbeats.FirstAt = max(heartbeats.FirstAt, s.FirstAt)
		if i == 0 || s.LatestAt < heartbeats.LatestAt {
			heartbeats.LatestAt = s.LatestAt
		}
	}
}

// resetHeartbeatTimes applies reset to the times of an authority and of each of its sources. The
// sources are kept, so the authority is overdue until every source whose time was reset has
// reported again.
func resetHeartbeatTimes(heartbeats *registry.LocalHeartbeats, reset func(*head.HeartbeatTimes)) {
	sources := slices.Clone(heartbeats.Sources)
	for i := range sources {
		reset(&sources[i].HeartbeatTimes)
	}

	reset(&heartbeats.HeartbeatTimes)
	setHeartbeatSources(heartbeats, sources)
}

func (s *heartbeatState) intervals() []list.HeartbeatInterval {
	if s.facts == nil {
		return nil
	}

	return s.facts.Summary.HeartbeatIntervals
}

func (p *province) listFacts() *ListFacts {
	if p.list == nil {
		return nil
	}

	return p.list.facts
}

func (p *province) loadHeartbeats(r store.Reader) error {
	p.heartbeats = heartbeatState{facts: p.listFacts(), ignoredDigest: p.log.counting.ignoredDigest}
	for _, interval := range p.heartbeats.intervals() {
		var record heartbeatRecord
		if err := loadRequired(r, heartbeatKey(interval.Authority), &record); err != nil {
			return fmt.Errorf("reading the issuer heartbeats of %s: %w", interval.Authority, err)
		}

		p.heartbeats.perAuthority = append(p.heartbeats.perAuthority, new(record.toHeartbeats()))
	}

	return nil
}

func (m *Machine) recordHeartbeat(b *store.Batch, cmd *RecordHeartbeat) error {
	p, err := m.writableLocalProvince()
	if err != nil {
		return err
	}

	heartbeat := &cmd.Heartbeat
	authorityIndex, err := p.checkHeartbeat(cmd)
	if err != nil {
		return err
	}

	if heartbeat.Time > cmd.Now.Add(m.nationalChain.maxSkew()) {
		return trust.Refuse(trust.FromFuture,
			"the issuer heartbeat's time %s is too far ahead of %s, must be at most %s ahead",
			heartbeat.Time, cmd.Now, m.nationalChain.maxSkew())
	}

	heartbeats := *p.heartbeats.perAuthority[authorityIndex]
	sources, err := cmd.applyTo(b, slices.Clone(heartbeats.Sources))
	if err != nil {
		return err
	}

	if slices.Equal(sources, heartbeats.Sources) {
		return nil // the heartbeat changes nothing
	}

	setHeartbeatSources(&heartbeats, sources)
	putHeartbeats(b, heartbeat.Authority, heartbeats)
	p.heartbeats.perAuthority = slices.Clone(p.heartbeats.perAuthority)
	p.heartbeats.perAuthority[authorityIndex] = &heartbeats
	p.viewStale = true
	return nil
}

// applyTo returns the authority's sources after the heartbeat. It may modify its argument.
func (h *RecordHeartbeat) applyTo(
	r store.Reader,
	sources []registry.HeartbeatSource,
) ([]registry.HeartbeatSource, error) {
	heartbeat := &h.Heartbeat
	i, isKnown := slices.BinarySearchFunc(sources, heartbeat.Source, func(s registry.HeartbeatSource, name string) int {
		return strings.Compare(s.Name, name)
	})

	isRetirement := heartbeat.Action == statuslog.RetireSource
	switch {
	case isRetirement && !isKnown: // a repeated request
		return sources, nil
	case isRetirement && heartbeat.Time < sources[i].LatestAt:
		// An old request must not retire a source that has returned.
		return nil, trust.Refuse(Conflict, "the source %s has sent a later heartbeat; stop its connector first",
			heartbeat.Source)
	case isRetirement:
		return slices.Delete(sources, i, i+1), nil
	case !isKnown && len(sources) >= statuslog.MaxSources:
		return nil, trust.Refuse(trust.TooLarge,
			"an authority may have at most %d sources; retire one with `hutong issuer retire`", statuslog.MaxSources)
	case !isKnown:
		sources = slices.Insert(sources, i, registry.HeartbeatSource{Name: heartbeat.Source})
	}

	// A replacement instance inherits the times, so it has the rest of the interval for its initial
	// load.
	sources[i].Instance = max(sources[i].Instance, heartbeat.Instance)
	if heartbeat.Action == statuslog.AnnounceSource {
		return sources, nil
	}

	// The old instance's heartbeats would hide that its replacement has stopped.
	if heartbeat.Instance < sources[i].Instance {
		return nil, trust.Refuse(Conflict, "a sender with a higher instance number has taken over the source %s",
			heartbeat.Source)
	}

	return sources, h.advanceSource(r, &sources[i])
}

// advanceSource advances the times of a source to the point up to which the heartbeat shows that
// the log is complete.
func (h *RecordHeartbeat) advanceSource(r store.Reader, source *registry.HeartbeatSource) error {
	completeUntil := min(h.Heartbeat.Time, h.Now)
	proposals, err := Proposals(r, h.Heartbeat.Authority)
	if err != nil {
		return err
	}

	// A program proposes what it has read from the source, so its open proposal is a change that is
	// missing from the log. A person's proposal is ignored, because otherwise a single officer
	// could make the authority's heartbeat overdue.
	for _, proposal := range proposals {
		if proposal.Proposer.IsMachine && proposal.IsOpen(h.Now) {
			if source.FirstAt.IsZero() {
				return nil // the first load is not complete
			}

			completeUntil = min(completeUntil, proposal.ProposedAt)
		}
	}

	source.LatestAt = max(source.LatestAt, completeUntil)
	if source.FirstAt.IsZero() {
		source.FirstAt = h.Now
	}

	return nil
}

// checkHeartbeat checks who sent an issuer heartbeat, and that the heartbeat refers to the current
// state of the log. It returns the index of the authority's heartbeat interval.
func (p *province) checkHeartbeat(cmd *RecordHeartbeat) (int, error) {
	heartbeat := &cmd.Heartbeat
	if heartbeat.Province != p.code {
		return 0, trust.Refuse(trust.ForeignProvince,
			"the issuer heartbeat belongs to %s, but this is the registry of %s", heartbeat.Province, p.code)
	}

	counter, err := p.log.counting.ensureCounter()
	if err != nil {
		return 0, err
	}

	if cmd.KeyID != (trust.KeyID{}) {
		err = counter.CheckSigner(statuslog.LeafMeta{
			Position:  p.log.nextPosition(),
			Province:  p.code,
			Authority: heartbeat.Authority,
			KeyID:     cmd.KeyID,
		})
	} else if !counter.CanOperatorSign(heartbeat.Authority) {
		err = trust.Refuse(trust.UnknownKey,
			"the operator does not sign for the authority %.40q, so issuer heartbeats must be signed with the authority's status key",
			heartbeat.Authority)
	}

	if err != nil {
		return 0, err
	}

	i, hasInterval := p.list.HeartbeatIndex(heartbeat.Authority)
	lastBatchNumber := counter.NextBatchNumber(heartbeat.Authority) - 1
	switch {
	case !hasInterval:
		return 0, trust.Refuse(Conflict, "the trust list has no heartbeat interval for the authority %.40q",
			heartbeat.Authority)
	case heartbeat.Generation != p.heartbeats.perAuthority[i].Generation:
		return 0, trust.Refuse(Conflict,
			"the log may have lost some of the authority's changes; read the profile again and compare the entire source with the log")
	case heartbeat.Batch > lastBatchNumber:
		return 0, trust.Refuse(Conflict,
			"the issuer heartbeat refers to batch %d, but the authority's last batch in the log is %d",
			heartbeat.Batch, lastBatchNumber)
	}

	return i, nil
}

// reconcileHeartbeats runs after each entry. It creates a record for each new heartbeat interval.
// If the log may have lost changes of an authority, that authority's heartbeats stop counting and a
// new generation starts.
func (p *province) reconcileHeartbeats(b *store.Batch, now trust.Time) error {
	oldState := p.heartbeats
	p.heartbeats = heartbeatState{
		facts:         p.listFacts(),
		ignoredDigest: p.log.counting.ignoredDigest,
		perAuthority:  oldState.perAuthority,
	}
	if !oldState.mayHaveLostBatches && oldState.facts == p.heartbeats.facts {
		return nil
	}

	var signersChanged map[string]bool // the authorities whose batches may have stopped counting
	ignoredLeavesChanged := oldState.ignoredDigest != p.heartbeats.ignoredDigest
	if ignoredLeavesChanged && len(oldState.perAuthority) > 0 && p.list != nil {
		var err error
		if signersChanged, err = authoritiesWithChangedSigners(oldState.facts, p.heartbeats.facts); err != nil {
			return err
		}
	}

	oldByAuthority := map[string]registry.LocalHeartbeats{}
	for i, interval := range oldState.intervals() {
		oldByAuthority[interval.Authority] = *oldState.perAuthority[i]
	}

	p.heartbeats.perAuthority = nil
	p.viewStale = true
	for _, interval := range p.heartbeats.intervals() {
		heartbeats, hadInterval := oldByAuthority[interval.Authority]
		if !hadInterval {
			// An authority that used to have an interval keeps the sources that it had then.
			var record heartbeatRecord
			if _, err := loadOptional(b, heartbeatKey(interval.Authority), &record); err != nil {
				return fmt.Errorf("reading the issuer heartbeats of %s: %w", interval.Authority, err)
			}

			heartbeats = record.toHeartbeats()
			resetHeartbeatTimes(&heartbeats, func(t *head.HeartbeatTimes) { *t = head.HeartbeatTimes{} })
		}

		mayHaveLostChanges := !hadInterval || oldState.mayHaveLostBatches || signersChanged[interval.Authority]
		if mayHaveLostChanges {
			resetHeartbeatTimes(&heartbeats, func(t *head.HeartbeatTimes) { t.LatestAt = 0 })

			// A restored cluster has lost its latest generation numbers, but the current time
			// exceeds them.
			heartbeats.Generation = max(uint64(now), heartbeats.Generation+1)
			putHeartbeats(b, interval.Authority, heartbeats)
		}

		p.heartbeats.perAuthority = append(p.heartbeats.perAuthority, &heartbeats)
	}

	return nil
}

// clearFutureHeartbeats clears the future times that a wrong clock has left behind. They would hide
// that a heartbeat is overdue.
func (p *province) clearFutureHeartbeats(b *store.Batch, now trust.Time) {
	p.heartbeats.perAuthority = slices.Clone(p.heartbeats.perAuthority)
	p.viewStale = true
	for i, interval := range p.heartbeats.intervals() {
		heartbeats := new(*p.heartbeats.perAuthority[i])
		p.heartbeats.perAuthority[i] = heartbeats
		resetHeartbeatTimes(heartbeats, func(t *head.HeartbeatTimes) {
			if t.LatestAt > now {
				t.LatestAt = 0
			}

			if t.FirstAt > now {
				*t = head.HeartbeatTimes{}
			}
		})

		putHeartbeats(b, interval.Authority, *heartbeats)
	}
}

// authoritiesWithChangedSigners returns those authorities with a heartbeat interval whose batches
// may count differently under two trust lists.
func authoritiesWithChangedSigners(old, next *ListFacts) (map[string]bool, error) {
	oldKeys, err := keysByAuthority(old)
	if err != nil {
		return nil, err
	}

	newKeys, err := keysByAuthority(next)
	if err != nil {
		return nil, err
	}

	changed := map[string]bool{}
	for _, interval := range next.Summary.HeartbeatIntervals {
		authority := interval.Authority
		changed[authority] = !bytes.Equal(oldKeys[authority], newKeys[authority])
	}

	return changed, nil
}

// keysByAuthority returns the encoded spans of all keys that may sign for each authority.
func keysByAuthority(f *ListFacts) (map[string][]byte, error) {
	signers, err := f.decodeSigners()
	if err != nil {
		return nil, err
	}

	keys := map[string][]byte{}
	for _, a := range signers.Authorities {
		if a.OperatorMaySign {
			a.Keys = append(a.Keys, signers.OperatorKeys...)
		}

		keys[a.Code] = encode(a.Keys)
	}

	return keys, nil
}

// encodeHeartbeats returns the field Heartbeats of the province's next head.
func (p *province) encodeHeartbeats(issuedAt trust.Time) []byte {
	runs, _ := registry.HeartbeatRunsAt(issuedAt, p.list.HeartbeatIntervals, p.heartbeats.perAuthority)
	return runs.Encode(issuedAt)
}

package summaries

import (
	"cmp"
	"weak"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Counts are the sums over some summaries.
type Counts struct {
	InForce    int // without the strays
	Ungranted  int // licences of types that the trust list does not grant to their authority
	Flawed     int // licences that a problem of their row keeps from passing
	Held       int
	Unreported int        // sources that have sent a heartbeat but no summary
	Oldest     trust.Time // when the oldest summary was received; zero if there is none
}

// TurnedAway returns how many of InForce would at least be turned away.
func (c Counts) TurnedAway() int { return c.Ungranted + c.Flawed }

func (c *Counts) add(other Counts) {
	c.InForce += other.InForce
	c.Ungranted += other.Ungranted
	c.Flawed += other.Flawed
	c.Held += other.Held
	c.Unreported += other.Unreported
	if !other.Oldest.IsZero() {
		c.Oldest = min(cmp.Or(c.Oldest, other.Oldest), other.Oldest)
	}
}

// AuthorityCounts are the Counts of one authority.
type AuthorityCounts struct {
	Authority string
	Counts
}

// A Tally compares the summaries of one authority, or of all, with a trust list.
type Tally struct {
	Counts
	Strays   int            // licences of no connected authority; only for all authorities
	Problems map[string]int // Flawed, by problem
	Types    map[string]int // Ungranted, by type code; only for one authority
	// Affected has the authorities with licences that are held or would be turned away, in no order.
	Affected []AuthorityCounts
}

// Authority returns the tally of one authority of the local province.
func (s *Service) Authority(view *registry.View, authority string) Tally {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.newCounter(view)
	c.Types = map[string]int{}
	sources, _ := sourcesOf(view, authority)
	c.addAuthority(authority, sources)
	return c.Tally
}

// Province returns the tally of all authorities of the local province. It loads no anchor, and takes
// a few milliseconds for 10,000 authorities.
func (s *Service) Province(view *registry.View) Tally {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.newCounter(view)
	if c.trustList == nil {
		return c.Tally
	}

	for i, heartbeats := range view.Provinces[view.LocalProvince].LocalHeartbeats {
		c.addAuthority(c.trustList.HeartbeatIntervals[i].Authority, heartbeats.Sources)
	}

	for _, key := range s.store.KeysWithSuffix(keyOf("", "")) {
		authority, _ := splitKey(key)
		if _, hasInterval := sourcesOf(view, authority); !hasInterval {
			c.addWithoutSources(authority)
		}
	}

	for _, r := range c.latestByStore {
		c.Strays += int(r.Strays)
	}

	return c.Tally
}

// A counter builds a Tally. Its user must hold Service.mu.
type counter struct {
	Tally
	service       *Service
	trustList     *list.Indexed // may be nil
	latestByStore map[name]*record
}

func (s *Service) newCounter(view *registry.View) *counter {
	c := &counter{Tally: Tally{Problems: map[string]int{}}, service: s, latestByStore: map[name]*record{}}
	if province := view.Provinces[view.LocalProvince]; province != nil {
		c.trustList = province.List
	}

	if current := weak.Make(c.trustList); current != s.comparedList || s.listVersion == 0 {
		s.comparedList = current
		s.listVersion++
	}

	return c
}

func (c *counter) addAuthority(authority string, sources []registry.HeartbeatSource) {
	if len(sources) == 0 { // a connector announces its source only once it has accepted the table
		c.addWithoutSources(authority)
		return
	}

	var counts Counts
	for i := range sources {
		if r := c.service.latest(authority, sources[i].Name); r != nil {
			counts.add(c.countRecord(authority, r))
		} else if !sources[i].LatestAt.IsZero() {
			counts.Unreported++
		}
	}

	c.addCounts(authority, counts)
}

// addWithoutSources counts the last summary of an authority of which the cluster knows no source.
func (c *counter) addWithoutSources(authority string) {
	if r, isFound := c.service.store.Lookup(keyOf(authority, "")); isFound {
		c.addCounts(authority, c.countRecord(authority, r))
	}
}

func (c *counter) addCounts(authority string, counts Counts) {
	c.add(counts)
	if counts.TurnedAway() > 0 || counts.Held > 0 {
		c.Affected = append(c.Affected, AuthorityCounts{authority, counts})
	}
}

func (c *counter) countRecord(authority string, r *record) Counts {
	if latest := c.latestByStore[r.Store]; latest == nil || r.IsNewerThan(latest) {
		c.latestByStore[r.Store] = r
	}

	counts := Counts{InForce: int(r.OtherTypes), Held: int(r.Held), Oldest: r.ReceivedAt()}
	for _, problem := range r.Problems {
		counts.InForce += int(problem.Count)
		if api.IsBlockingProblem(problem.Name.Value()) {
			counts.Flawed += int(problem.Count)
			c.Problems[problem.Name.Value()] += int(problem.Count)
		}
	}

	c.compareWithList(authority, r)
	for i, t := range r.Types {
		counts.InForce += int(t.Count)
		if r.ungrantedBits&(1<<i) == 0 {
			continue
		}

		counts.Ungranted += int(t.Count)
		if c.Types != nil {
			c.Types[t.Name.Value()] += int(t.Count)
		}
	}

	return counts
}

// compareWithList updates r.ungrantedBits. It reads only the list's index, whose rare false
// positives can hide a gap but never invent one.
func (c *counter) compareWithList(authority string, r *record) {
	if r.listVersion == c.service.listVersion {
		return
	}

	r.listVersion = c.service.listVersion
	r.ungrantedBits = 0
	anchors := c.trustList.Select(list.ByAuthority(authority))
	for i, t := range r.Types {
		if anchors.WithTerms(list.ByType(t.Name.Value())).CountAccepted() == 0 {
			r.ungrantedBits |= 1 << i
		}
	}
}

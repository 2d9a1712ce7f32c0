package home

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	guessWindowSeconds     = 3600
	defaultMissesPerPerson = 10
	// provincePersonFactor is a province's limit for one person as a multiple of an office's, so that
	// one office's mistakes do not lock the person out elsewhere.
	provincePersonFactor = 2
	// maxLimitedOffices bounds the limited offices that are remembered for each province.
	maxLimitedOffices = 20
	// failedCodeLimitFactor is the limit on failed codes as a multiple of the limit on misses. A
	// code has failed if the resolver reports it as expired or used, or returns an error for it.
	// Honest offices send such codes too, but some resolvers respond this way to every code that
	// they do not know.
	failedCodeLimitFactor = 10
	// An attempt in flight counts as a miss, which would limit the throughput of a busy office. A
	// requester with trustedMinHits hits in the current hour may therefore have
	// trustedExtraInFlight more attempts in flight, and can exceed its limit by that many. The
	// per-person limits are exact.
	trustedMinHits       = 256
	trustedExtraInFlight = 512
)

// opSearchWithName is a pseudo-operation that selects the counters for a search in which the store
// compares the holder's name. No real query has this operation.
const opSearchWithName query.Operation = "named-search"

// searchedNamePrefix, followed by the type, names the counters for the holder's name in such a search.
const searchedNamePrefix = "name/"

// guessLimiter keeps a requester from finding personal data by trial and error, for example by
// comparing one name with many identity numbers. It limits the misses in each clock hour. The
// counters are in the Raft state, so they hold across the nodes of the cluster, and only a miss
// costs a write. An attempt that is still running at this node counts as a miss, so that parallel
// attempts cannot all pass the check before the first has been counted.
type guessLimiter struct {
	cfg *Config

	mu             sync.Mutex
	windowEnd      trust.Time
	inFlightCounts map[state.TTLKey]int // running attempts, and misses that the Raft state failed to count
	hitCounts      map[state.TTLKey]int // kept only for counters that are not per person

	limitedOffices map[trust.Province]map[identifier.USCC]int // the limit that each had when it was refused
}

// An Office is a requester, together with the province that vouches for it.
type Office struct {
	Province  trust.Province  `json:"province"`
	Authority identifier.USCC `json:"authority"`
}

// A counterKind says which attempts a counter counts, in addition to misses.
type counterKind int

const (
	missCounter       counterKind = iota
	personCounter                 // also counts a store's refusals
	failedCodeCounter             // also counts failed codes
)

// A counter is one of the limits that apply to an attempt.
type counter struct {
	key   state.TTLKey
	kind  counterKind
	limit int
	// isOfficeTotal is true if services.requesters can raise the limit.
	isOfficeTotal bool
}

// targetsOf returns the group of counters that q uses, and the values that q guesses about by their
// kind. All spellings of a person share the counters.
func targetsOf(q *query.Query) (group string, targets map[string]string) {
	name := names.Key(q.Holder.Name)
	number := names.NumberKey(q.Holder.Number)
	targets = map[string]string{"name": name, "number": number, "identifier": q.Identifier}
	switch q.Operation {
	case query.OpConsent:
		return "consents", targets
	case query.OpCode:
		return "codes", targets
	case query.OpStatus, query.OpSearch: // a search compares the name in a separate attempt
		return "misses", nil
	case opSearchWithName:
		return "named-searches", map[string]string{q.Type: number, searchedNamePrefix + q.Type: name}
	}

	return "misses", targets
}

// countersOf returns the counters of q. There are at most eight, the maximum of one Raft command.
// Each requesting province has its own, so it cannot lock a person out in other provinces.
func (g *guessLimiter) countersOf(q *query.Query, windowEnd trust.Time) (counters []counter) {
	settings := g.cfg.Settings()
	office := names.NumberKey(string(q.Authority))
	group, targets := targetsOf(q)
	key := func(name, value string) state.TTLKey {
		return g.cfg.deriveTTLKey(state.NamespaceCounters, windowEnd, group, string(q.From), name, value)
	}

	addTotals := func(kind counterKind, officeName, provinceName string, factor int) {
		officeLimit := factor * settings.RequesterOf(q.From, q.Authority).Misses
		counters = append(counters,
			counter{key: key(officeName, office), kind: kind, limit: officeLimit, isOfficeTotal: true},
			counter{key: key(provinceName, ""), kind: kind, limit: factor * settings.MissesPerProvince()})
	}

	// Most people do not hold most types, so an office's empty searches are not suspicious.
	if q.Operation != query.OpSearch && q.Operation != opSearchWithName {
		addTotals(missCounter, "requester", "province", 1)
	}

	if q.Operation == query.OpCode {
		addTotals(failedCodeCounter, "requester's failures", "province's failures", failedCodeLimitFactor)
	}

	personLimit := cmp.Or(settings.MissesPerPerson, defaultMissesPerPerson)
	for name, value := range targets {
		provinceLimit := provincePersonFactor * personLimit
		if name == searchedNamePrefix+q.Type { // honest searches for namesakes are often empty
			provinceLimit = max(provinceLimit, settings.MissesPerProvince())
		}

		if value != "" {
			counters = append(counters,
				counter{key: key(name+"/"+office, value), kind: personCounter, limit: personLimit},
				counter{key: key(name, value), kind: personCounter, limit: provinceLimit})
		}
	}

	return counters
}

// run calls attempt unless a counter has reached its limit. A miss is counted before the answer is
// returned.
func (g *guessLimiter) run(
	ctx context.Context,
	q *query.Query,
	attempt operationFunc,
) (answer query.Answer, err error) {
	windowEnd := (g.cfg.Now()/guessWindowSeconds + 1) * guessWindowSeconds
	counters := g.countersOf(q, windowEnd)
	if err = g.checkLimits(q, counters, g.reserve(counters, windowEnd)); err == nil {
		answer, err = attempt(ctx)
	}

	var keysToIncrement []state.TTLKey
	for _, c := range counters {
		if isMiss(q, &answer, err) || c.kind.countsRefusal(err) {
			keysToIncrement = append(keysToIncrement, c.key)
		}
	}

	if len(keysToIncrement) > 0 {
		if err := g.cfg.RaftState.IncrementCounters(ctx, keysToIncrement); err != nil {
			return query.Answer{}, err // this error reveals the miss, so keep the reservation
		}
	}

	g.release(counters, err == nil && len(keysToIncrement) == 0)
	return answer, err
}

// isMiss reports whether an attempt was a wrong guess. Every consent request counts as one.
func isMiss(q *query.Query, answer *query.Answer, err error) bool {
	if err != nil {
		return errors.Is(err, refusal.ErrNotFound)
	}

	return q.Operation == query.OpConsent || (answer.Match != "" && answer.Match != query.Same)
}

// notConfiguredErrs lists the refusals that depend only on the home province's settings, and so
// reveal nothing about a person.
var notConfiguredErrs = []*refusal.Error{
	refusal.ErrNotOffered,
	refusal.ErrNoStore,
	refusal.ErrNoResolver,
	refusal.ErrUnsupportedByStore,
	refusal.ErrNoLocalNumbers,
	refusal.ErrNoSubjectKey,
}

// failedCodeErrs lists the refusals of a failed code; see failedCodeLimitFactor.
var failedCodeErrs = []*refusal.Error{
	refusal.ErrScannedCodeExpired,
	refusal.ErrScannedCodeUsed,
	refusal.ErrStoreRefused,
	refusal.ErrBadStoreAnswer,
}

// countsRefusal reports whether counters of this kind count err, which may be nil.
func (k counterKind) countsRefusal(err error) bool {
	r, isRefusal := errors.AsType[*refusal.Error](err)
	switch {
	case !isRefusal:
		return false
	case k == personCounter:
		// GB/T 36906 has no code for "different", so stores invent one. The totals do not count it,
		// because a broken store must not lock out the requester.
		return r.Outcome == query.NotProvided && !slices.Contains(notConfiguredErrs, r)
	case k == failedCodeCounter:
		return slices.Contains(failedCodeErrs, r)
	}

	return false
}

// checkLimits refuses q if a counter is full. inFlight has the running attempts of each counter.
func (g *guessLimiter) checkLimits(q *query.Query, counters []counter, inFlight []int) error {
	return g.cfg.RaftState.ReadStore(func(r store.Reader) (busyErr error) {
		for i, c := range counters {
			switch misses, err := state.LoadCounter(r, c.key); {
			case err != nil:
				return err
			case misses >= c.limit:
				if c.isOfficeTotal {
					g.rememberLimitedOffice(q)
				}

				return refusal.ErrTooManyGuesses
			case misses+inFlight[i] >= c.limit:
				busyErr = refusal.ErrUnavailable
			}
		}

		return busyErr
	})
}

// reserve adds an in-flight attempt to each counter and returns the previous counts.
func (g *guessLimiter) reserve(counters []counter, windowEnd trust.Time) []int {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.windowEnd != windowEnd {
		g.windowEnd = windowEnd
		g.hitCounts = map[state.TTLKey]int{}
		g.limitedOffices = map[trust.Province]map[identifier.USCC]int{}
		maps.DeleteFunc(g.inFlightCounts, func(key state.TTLKey, _ int) bool { return key.ExpiresAt < windowEnd })
	}

	prevCounts := make([]int, len(counters))
	for i, c := range counters {
		prevCounts[i] = g.inFlightCounts[c.key]
		if g.hitCounts[c.key] >= trustedMinHits {
			prevCounts[i] -= trustedExtraInFlight
		}

		g.inFlightCounts[c.key]++
	}

	return prevCounts
}

func (g *guessLimiter) release(counters []counter, isHit bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, c := range counters {
		if isHit && c.kind != personCounter {
			g.hitCounts[c.key]++
		}

		g.inFlightCounts[c.key]--
		if g.inFlightCounts[c.key] <= 0 {
			delete(g.inFlightCounts, c.key)
		}
	}
}

func (g *guessLimiter) rememberLimitedOffice(q *query.Query) {
	g.mu.Lock()
	defer g.mu.Unlock()

	limits := g.limitedOffices[q.From]
	if limits == nil {
		limits = map[identifier.USCC]int{}
		g.limitedOffices[q.From] = limits
	}

	if _, isKnown := limits[q.Authority]; isKnown || len(limits) < maxLimitedOffices {
		limits[q.Authority] = g.cfg.Settings().RequesterOf(q.From, q.Authority).Misses
	}
}

// LimitedOffices returns, in no particular order, the offices that this node has refused under
// missesPerRequester in the current hour. It omits those that have since been blocked or given a
// higher limit, and returns at most 20 for each province.
func (h *Home) LimitedOffices() (offices []Office) {
	g := &h.guessLimiter
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.cfg.Now() >= g.windowEnd {
		return nil
	}

	for province, limits := range g.limitedOffices {
		for authority, limit := range limits {
			requester := g.cfg.Settings().RequesterOf(province, authority)
			if !requester.Blocked && requester.Misses <= limit {
				offices = append(offices, Office{province, authority})
			}
		}
	}

	return offices
}

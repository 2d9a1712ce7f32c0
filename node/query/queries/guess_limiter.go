package queries

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	guessWindowSeconds        = 3600
	defaultMissesPerPerson    = 10
	defaultMissesPerRequester = 300
	// provinceLimitFactor is a province's limit as a multiple of a requester's limit. A province
	// needs its own limit because it could invent requesters.
	provinceLimitFactor = 100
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
}

// counterLimits returns the limit of each counter that q affects. It also returns the keys of the
// per-person counters and of the counters of failed codes. Each requesting province has its own
// counters, so it cannot lock a person out in other provinces.
func (g *guessLimiter) counterLimits(
	q *query.Query,
	windowEnd trust.Time,
) (limits map[state.TTLKey]int, personKeys, failedCodeKeys []state.TTLKey) {
	nameKey := names.Key(q.Holder.Name) // all spellings of a person share the counters
	counterGroup := "misses"
	targetsByKind := map[string]string{
		"name":       nameKey,
		"number":     names.NumberKey(q.Holder.Number),
		"identifier": q.Identifier,
	}
	switch q.Operation {
	case query.OpConsent:
		counterGroup = "consents"
	case query.OpCode:
		counterGroup = "codes"
	case query.OpStatus:
		targetsByKind = nil
	case query.OpSearch: // Most people do not hold most types, so only trying many numbers for one name is suspicious.
		counterGroup = "searches " + string(q.Authority)
		targetsByKind = map[string]string{q.Type: nameKey}
	case opSearchWithName: // Trying many names for one number is suspicious too.
		counterGroup = "named-searches"
		targetsByKind = map[string]string{q.Type: targetsByKind["number"]}
	}

	counterKey := func(kind, value string) state.TTLKey {
		return g.cfg.deriveTTLKey(state.NamespaceCounters, windowEnd, counterGroup, string(q.From), kind, value)
	}

	limits = map[state.TTLKey]int{}
	requester := names.NumberKey(string(q.Authority))
	for kind, value := range targetsByKind {
		if value != "" {
			limits[counterKey(kind, value)] = cmp.Or(g.cfg.Settings().MissesPerPerson, defaultMissesPerPerson)
		}
	}

	personKeys = slices.Collect(maps.Keys(limits))
	requesterLimit := cmp.Or(g.cfg.Settings().MissesPerRequester, defaultMissesPerRequester)
	if q.Operation != query.OpSearch && q.Operation != opSearchWithName {
		limits[counterKey("requester", requester)] = requesterLimit
		limits[counterKey("province", "")] = requesterLimit * provinceLimitFactor
		if q.Operation == query.OpCode {
			failedCodeKeys = []state.TTLKey{
				counterKey("requester's failures", requester),
				counterKey("province's failures", ""),
			}
			limits[failedCodeKeys[0]] = requesterLimit * failedCodeLimitFactor
			limits[failedCodeKeys[1]] = requesterLimit * failedCodeLimitFactor * provinceLimitFactor
		}
	}

	return limits, personKeys, failedCodeKeys
}

// run calls attempt unless a counter has reached its limit. A miss is counted before the answer is
// returned. Every consent request counts as a miss.
func (g *guessLimiter) run(
	ctx context.Context,
	q *query.Query,
	attempt operationFunc,
) (answer query.Answer, err error) {
	windowEnd := (g.cfg.Now()/guessWindowSeconds + 1) * guessWindowSeconds
	limits, personKeys, failedCodeKeys := g.counterLimits(q, windowEnd)
	allKeys := slices.Collect(maps.Keys(limits))
	if err = g.checkLimits(limits, g.reserve(allKeys, windowEnd)); err == nil {
		answer, err = attempt(ctx)
	}

	var keysToIncrement []state.TTLKey
	switch r, isRefusal := errors.AsType[*refusal](err); {
	case r == errNotFound,
		err == nil && (q.Operation == query.OpConsent || (answer.Match != "" && answer.Match != query.Same)):
		keysToIncrement = allKeys
	case isRefusal && r.outcome == query.NotProvided && !slices.Contains(notConfiguredErrs, r):
		// GB/T 36906 has no code for "different", so stores invent one. Only the per-person
		// counters are charged, because a broken store must not lock out the requester.
		keysToIncrement = personKeys
	}

	r, _ := errors.AsType[*refusal](err)
	if slices.Contains([]*refusal{errScannedCodeExpired, errScannedCodeUsed, errStoreRefused, errBadStoreAnswer}, r) {
		keysToIncrement = slices.Concat(keysToIncrement, failedCodeKeys)
	}

	if len(keysToIncrement) > 0 {
		if err := g.cfg.RaftState.IncrementCounters(ctx, keysToIncrement); err != nil {
			return query.Answer{}, err // this error reveals the miss, so keep the reservation
		}
	}

	g.release(allKeys, personKeys, err == nil && len(keysToIncrement) == 0)
	return answer, err
}

func (g *guessLimiter) checkLimits(limits, inFlight map[state.TTLKey]int) error {
	return g.cfg.RaftState.ReadStore(func(r store.Reader) (busyErr error) {
		for key, limit := range limits {
			switch misses, err := state.LoadCounter(r, key); {
			case err != nil:
				return err
			case misses >= limit:
				return errTooManyGuesses
			case misses+inFlight[key] >= limit:
				busyErr = errUnavailable
			}
		}

		return busyErr
	})
}

// reserve adds an in-flight attempt to each counter and returns the previous counts.
func (g *guessLimiter) reserve(keys []state.TTLKey, windowEnd trust.Time) map[state.TTLKey]int {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.windowEnd != windowEnd {
		g.windowEnd = windowEnd
		g.hitCounts = map[state.TTLKey]int{}
		maps.DeleteFunc(g.inFlightCounts, func(key state.TTLKey, _ int) bool { return key.ExpiresAt < windowEnd })
	}

	prevCounts := make(map[state.TTLKey]int, len(keys))
	for _, key := range keys {
		prevCounts[key] = g.inFlightCounts[key]
		if g.hitCounts[key] >= trustedMinHits {
			prevCounts[key] -= trustedExtraInFlight
		}

		g.inFlightCounts[key]++
	}

	return prevCounts
}

func (g *guessLimiter) release(keys, personKeys []state.TTLKey, isHit bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, key := range keys {
		if isHit && !slices.Contains(personKeys, key) {
			g.hitCounts[key]++
		}

		g.inFlightCounts[key]--
		if g.inFlightCounts[key] <= 0 {
			delete(g.inFlightCounts, key)
		}
	}
}

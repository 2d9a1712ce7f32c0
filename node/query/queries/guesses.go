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
	guessWindow         = 3600 // seconds
	defaultPerPerson    = 10
	defaultPerRequester = 300
	// requestersPerProvince multiplies the limit of a requester for its province, which could
	// invent requesters.
	requestersPerProvince = 100
	// failuresPerMiss multiplies the limits of misses for codes that a resolver calls expired or
	// used, or fails on. Honest offices send such codes, but some resolvers say that of every code
	// they do not know.
	failuresPerMiss = 10
	// An open attempt counts as a miss, which would bound a busy office's rate. So a requester with
	// provenHits in this hour may have provenOpen more attempts open, and can exceed its limit by
	// that many. The limits about a person are exact.
	provenHits = 256
	provenOpen = 512
)

// namedSearch names the counters of a search whose name the store compares. No query has this
// operation.
const namedSearch query.Operation = "named-search"

// guesses keeps a requester from finding personal data by trial, for example by comparing one name
// with many identity numbers. It limits the misses in each clock hour. The counters are in the Raft
// state, so they hold across the nodes of the cluster, and only a miss costs a write. An attempt
// that is still running at this node counts as a miss, so that parallel attempts cannot all pass
// the check before the first has been counted.
type guesses struct {
	cfg *Config

	mu     sync.Mutex
	window trust.Time
	open   map[state.NoteKey]int // running attempts, and misses that the Raft state failed to count
	hits   map[state.NoteKey]int // of the counters that are not about a person
}

// quotas returns the limit of each counter that q affects, and which of them are about a person or
// count failed codes. Each asking province has its own, so it cannot lock a person out elsewhere.
func (g *guesses) quotas(
	q *query.Query,
	window trust.Time,
) (all map[state.NoteKey]int, personal, failures []state.NoteKey) {
	name := names.Key(q.Holder.Name) // all spellings of a person share the counters
	group := "misses"
	about := map[string]string{"name": name, "number": names.NumberKey(q.Holder.Number), "identifier": q.Identifier}
	switch q.Operation {
	case query.Consent:
		group = "consents"
	case query.Code:
		group = "codes"
	case query.Status:
		about = nil
	case query.Search: // most people lack most types, so only many numbers for one name are suspect
		group = "searches " + string(q.Authority)
		about = map[string]string{q.Type: name}
	case namedSearch: // and many names for one number
		group = "named-searches"
		about = map[string]string{q.Type: about["number"]}
	}

	key := func(kind, value string) state.NoteKey {
		return g.cfg.noteKey(state.SpaceCounters, window, group, string(q.From), kind, value)
	}

	all = map[state.NoteKey]int{}
	requester := names.NumberKey(string(q.Authority))
	for kind, value := range about {
		if value != "" {
			all[key(kind, value)] = cmp.Or(g.cfg.Settings().MissesPerPerson, defaultPerPerson)
		}
	}

	personal = slices.Collect(maps.Keys(all))
	perRequester := cmp.Or(g.cfg.Settings().MissesPerRequester, defaultPerRequester)
	if q.Operation != query.Search && q.Operation != namedSearch {
		all[key("requester", requester)] = perRequester
		all[key("province", "")] = perRequester * requestersPerProvince
		if q.Operation == query.Code {
			failures = []state.NoteKey{key("requester's failures", requester), key("province's failures", "")}
			all[failures[0]] = perRequester * failuresPerMiss
			all[failures[1]] = perRequester * failuresPerMiss * requestersPerProvince
		}
	}

	return all, personal, failures
}

// limit runs attempt unless a quota is used up. It counts a miss before it returns the answer.
// Every request for consent counts.
func (g *guesses) limit(ctx context.Context, q *query.Query, attempt step) (a query.Answer, err error) {
	window := (g.cfg.Now()/guessWindow + 1) * guessWindow
	quotas, personal, failures := g.quotas(q, window)
	keys := slices.Collect(maps.Keys(quotas))
	if err = g.check(quotas, g.reserve(keys, window)); err == nil {
		a, err = attempt(ctx)
	}

	var missed []state.NoteKey
	switch r, refused := errors.AsType[*refusal](err); {
	case r == errNotFound, err == nil && (q.Operation == query.Consent || (a.Match != "" && a.Match != query.Same)):
		missed = keys
	case refused && r.outcome == query.NotProvided && !slices.Contains(notSetUp, r):
		// GB/T 36906 has no code for "different", so stores invent one; a broken store must not
		// lock out the requester
		missed = personal
	}

	r, _ := errors.AsType[*refusal](err)
	if slices.Contains([]*refusal{errCodeEnded, errCodeSpent, errStoreRefused, errStoreAnswer}, r) {
		missed = slices.Concat(missed, failures)
	}

	if len(missed) > 0 {
		if err := g.cfg.RaftState.CountNotes(ctx, missed); err != nil {
			return query.Answer{}, err // this failure reveals the miss, so the reservation stays
		}
	}

	g.release(keys, personal, err == nil && len(missed) == 0)
	return a, err
}

func (g *guesses) check(quotas, open map[state.NoteKey]int) error {
	return g.cfg.RaftState.ReadNotes(func(r store.Reader) (busy error) {
		for key, limit := range quotas {
			switch misses, err := state.LoadCounter(r, key); {
			case err != nil:
				return err
			case misses >= limit:
				return errGuesses
			case misses+open[key] >= limit:
				busy = errUnavailable
			}
		}

		return busy
	})
}

// reserve adds an open attempt to each counter and returns the previous numbers.
func (g *guesses) reserve(keys []state.NoteKey, window trust.Time) map[state.NoteKey]int {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.window != window {
		g.window = window
		g.hits = map[state.NoteKey]int{}
		maps.DeleteFunc(g.open, func(key state.NoteKey, _ int) bool { return key.ExpiresAt < window })
	}

	before := make(map[state.NoteKey]int, len(keys))
	for _, key := range keys {
		before[key] = g.open[key]
		if g.hits[key] >= provenHits {
			before[key] -= provenOpen
		}

		g.open[key]++
	}

	return before
}

func (g *guesses) release(keys, personal []state.NoteKey, hit bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, key := range keys {
		if hit && !slices.Contains(personal, key) {
			g.hits[key]++
		}

		g.open[key]--
		if g.open[key] <= 0 {
			delete(g.open, key)
		}
	}
}

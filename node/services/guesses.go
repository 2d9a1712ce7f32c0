package services

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
)

const (
	guessWindow      = 3600 // seconds
	defaultPerPerson = 10
	defaultPerAsker  = 300
	// askersPerProvince multiplies the limit of an asker for its province, which could invent askers.
	askersPerProvince = 100
)

// guesses limits the misses in each clock hour. The ledger counts them, so a hit costs no write.
type guesses struct {
	cfg *Config

	mu     sync.Mutex
	window trust.Time
	open   map[state.NoteKey]int // running attempts, and misses that the ledger failed to count
}

// quotas returns the limit of each counter that q affects. Each asking province has its own, so it cannot lock a person out elsewhere.
func (g *guesses) quotas(q *ask.Question, window trust.Time) map[state.NoteKey]int {
	group := "misses"
	if q.Operation == ask.Consent {
		group = "consents"
	}
	key := func(kind, value string) state.NoteKey {
		return g.cfg.noteKey(state.Counters, window, group, string(q.From), kind, folded(value))
	}
	perAsker := cmp.Or(g.cfg.Settings.MissesPerAsker, defaultPerAsker)
	all := map[state.NoteKey]int{key("asker", string(q.Authority)): perAsker, key("province", ""): perAsker * askersPerProvince}
	for kind, value := range map[string]string{"name": q.Holder.Name, "number": q.Holder.Number, "identifier": q.Identifier} {
		if value != "" && q.Operation != ask.Status {
			all[key(kind, value)] = cmp.Or(g.cfg.Settings.MissesPerPerson, defaultPerPerson)
		}
	}
	return all
}

// limit runs attempt unless a quota is used up. It counts a miss before it returns the answer. Every request for consent counts.
func (g *guesses) limit(ctx context.Context, q *ask.Question, attempt step) (a ask.Answer, err error) {
	window := (g.cfg.Now()/guessWindow + 1) * guessWindow
	quotas := g.quotas(q, window)
	keys := slices.Collect(maps.Keys(quotas))
	if err = g.check(quotas, g.reserve(keys, window)); err == nil {
		a, err = attempt(ctx)
	}
	if errors.Is(err, errNotFound) || err == nil && a.Match != ask.Same && q.Operation != ask.Status {
		if err := g.cfg.Ledger.CountNotes(ctx, keys); err != nil {
			return ask.Answer{}, err // this failure reveals the miss, so the reservation stays
		}
	}
	g.release(keys)
	return a, err
}

func (g *guesses) check(quotas, open map[state.NoteKey]int) error {
	return g.cfg.Ledger.ReadNotes(func(r store.Reader) (busy error) {
		for key, limit := range quotas {
			switch misses, err := state.Counter(r, key); {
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
		maps.DeleteFunc(g.open, func(key state.NoteKey, _ int) bool { return key.Expires < window })
	}
	before := make(map[state.NoteKey]int, len(keys))
	for _, key := range keys {
		before[key] = g.open[key]
		g.open[key]++
	}
	return before
}

func (g *guesses) release(keys []state.NoteKey) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, key := range keys {
		if g.open[key]--; g.open[key] <= 0 {
			delete(g.open, key)
		}
	}
}

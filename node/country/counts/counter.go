package counts

import (
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/services/records"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// Further rows of one day have only a home and a result. A share then fits into a call between nodes.
	maxDetailed, maxDetailedOfHome = 10_000, 4_000
	// rememberedUses is how many ids of records of use are kept at least, so that a repeated delivery counts once.
	rememberedUses = 32 * wire.MaxUses
)

// A tally is a table with a bounded number of rows.
type tally struct {
	counts   map[key]*uint64 // pointers, because assigning to a map would replace the copied key
	detailed map[string]int  // rows by home; the sum is under merged
}

func (t *tally) add(k key, n uint64) {
	count := t.counts[k]
	if count == nil {
		count = t.insert(k)
	}
	*count += n
}

// insert returns the counter for a key that may be hostile.
func (t *tally) insert(k key) *uint64 {
	k.Home = strings.Clone(k.Home) // a text may be part of a large request
	for _, text := range []*string{&k.Authority, &k.Type, &k.Reason} {
		if *text = strings.Clone(*text); !plainCode.MatchString(*text) {
			*text = merged
		}
	}
	if coarse := k.without(upToAuthority); k != coarse && t.counts[k] == nil {
		if t.detailed[merged] >= maxDetailed || t.detailed[k.Home] >= maxDetailedOfHome {
			k = coarse
		} else {
			t.detailed[merged]++
			t.detailed[k.Home]++
		}
	}
	if t.counts[k] == nil {
		t.counts[k] = new(uint64)
	}
	return t.counts[k]
}

func (t *tally) rows() []row {
	all := make(table, len(t.counts))
	for k, n := range t.counts {
		all[k] = *n
	}
	return all.rows()
}

// A Counter counts the verdicts and records of use of one node, in one file for each day. It is safe for concurrent use.
type Counter struct {
	dir string
	now func() trust.Time
	log *slog.Logger

	saving sync.Mutex // held while files are read or written

	mu          sync.Mutex
	days        map[Day]*tally    // what the files lack
	seen, older map[[16]byte]bool // ids of records of use
}

// OpenCounter returns the counter in dir, which it creates if necessary.
func OpenCounter(dir string, now func() trust.Time, log *slog.Logger) (*Counter, error) {
	c := &Counter{dir: dir, now: now, log: log, days: map[Day]*tally{}, seen: map[[16]byte]bool{}}
	return c, os.MkdirAll(dir, 0o700)
}

// day returns the unsaved counts of a day. The caller holds c.mu.
func (c *Counter) day(day Day) *tally {
	d := c.days[day]
	if d == nil {
		d = newTally()
		c.days[day] = d
	}
	return d
}

func newTally() *tally { return &tally{counts: map[key]*uint64{}, detailed: map[string]int{}} }

// Judged counts a verdict that was reached in view. It never waits for the disk.
//
// Anybody can forge input, so a row has an authority only if a signature proves it, and a type only if the authority may issue it.
func (c *Counter) Judged(view *registry.View, v *verdict.Verdict) {
	k := key{Kind: kindVerdict, Result: v.Result}
	switch {
	case v.Issuer != nil:
		k.Home, k.Authority = string(v.Issuer.Province), v.Issuer.Authority
		if v.Outcome(verdict.StepGrant) == verdict.Passed {
			k.Type = v.Credential.Type
		}
	case v.Home != nil && entryOf(view, v.Home.Province) != nil:
		k.Home = string(v.Home.Province)
	case v.Credential != nil && entryOf(view, v.Credential.Province) != nil:
		k.Home = string(v.Credential.Province)
	}
	if len(v.Reasons) > 0 {
		k.Reason = string(v.Reasons[0].Code)
	}
	c.mu.Lock()
	c.day(dayOf(v.EvaluatedAt)).add(k, 1)
	c.mu.Unlock()
}

var results = map[wire.UseResult]verdict.Result{
	wire.UseValid: verdict.Valid, wire.UseInvalid: verdict.Invalid, wire.UseIndeterminate: verdict.Indeterminate,
}

// Stored counts well-formed records of verdicts that this node has stored: its own, those of its mirrors, and those of other provinces.
// A mirror's record also counts as a verdict. Records from before yesterday are too late.
func (c *Counter) Stored(view *registry.View, uses []wire.Use) {
	today := dayOf(c.now())
	for i := range uses {
		u := &uses[i]
		home, day := entryOf(view, u.Home), dayOf(u.Time)
		if home == nil || day < today-1 || day > today+1 {
			continue
		}
		k := key{Kind: kindSent, Home: string(u.Home), Result: results[u.Result]}
		reason, mirrored := records.ByMirror(u)
		keys, repeatable := make([]key, 0, 2), mirrored
		if u.Verifier != view.Own {
			k.Kind, k.Verifier, mirrored, repeatable = kindReceived, u.Verifier, false, true
		}
		if k.Kind == kindReceived || home.Signer() != view.Own {
			keys = append(keys, k)
		}
		if mirrored {
			keys = append(keys, ofMirror(view, u, reason))
		}
		c.mu.Lock()
		if !repeatable || c.isNew(u.ID) {
			for _, k := range keys {
				c.day(day).add(k, 1)
			}
		}
		c.mu.Unlock()
	}
}

// ofMirror returns the key of a mirror's verdict. A record has no type.
func ofMirror(view *registry.View, u *wire.Use, reason string) key {
	k := key{Kind: kindVerdict, Home: string(u.Home), Result: results[u.Result], Authority: u.Authority, Type: merged, Reason: reason}
	if p := view.Provinces[u.Home]; !p.Counts() || !p.HasAuthority(u.Authority) {
		k.Authority = merged
	}
	if _, _, known := verdict.Message(verdict.Code(reason)); !known && reason != "" {
		k.Reason = merged
	}
	return k
}

// isNew remembers id. The caller holds c.mu.
func (c *Counter) isNew(id [16]byte) bool {
	if c.seen[id] || c.older[id] {
		return false
	}
	if len(c.seen) >= rememberedUses {
		c.older, c.seen = c.seen, map[[16]byte]bool{}
	}
	c.seen[id] = true
	return true
}

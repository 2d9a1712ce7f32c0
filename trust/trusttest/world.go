// Package trusttest builds everything that a federation signs, in memory, so that tests and
// measurements need no nodes and no key files.
//
// A World is the national coordinator. It admits Provinces, which sign trust lists and heads. A
// Province has Authorities, which sign credentials and status batches. All keys and signatures are
// real, so the code under test skips no check.
//
// Builders panic if they cannot sign, because that means that the test built a malformed value.
// Methods that change a World, Province or Authority must not run concurrently on the same value.
package trusttest

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Day is one day in the unit of trust.Time.
const Day trust.Time = 24 * 60 * 60

// Must returns v, or panics if err is not nil.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// English returns the English of each text.
func English(texts []phrase.Text) []string {
	all := make([]string, len(texts))
	for i, t := range texts {
		all[i] = t.String()
	}

	return all
}

// A Keyring generates keys on first use. The zero value is empty. It is safe for concurrent use.
type Keyring struct{ keys sync.Map }

// Key returns the key with the given name.
func (r *Keyring) Key(name string) *sm2sig.PrivateKey {
	key, ok := r.keys.Load(name)
	if !ok {
		key, _ = r.keys.LoadOrStore(name, NewKey())
	}

	return key.(*sm2sig.PrivateKey)
}

// NewKey generates a key.
func NewKey() *sm2sig.PrivateKey { return Must(sm2sig.Generate(nil)) }

// Config configures a World. The zero value is valid.
type Config struct {
	Time   trust.Time      // freezes the world's clock; 0 means the system clock
	Keys   *Keyring        // lets several worlds share keys; nil means new keys
	Policy national.Policy // zero means national.DefaultPolicy
	Roots  [][]byte        // DER of the national roots; nil means the world's own Root
}

// A World is a national coordinator and the provinces that it has admitted.
type World struct {
	Root         *CA
	NationalKeys []*sm2sig.PrivateKey // three keys; the first two sign
	Chain        []*national.Document // the national lists signed so far
	Provinces    map[trust.Province]*Province

	cfg      Config
	admitted []*Province // since the last national list
}

const nationalThreshold = 2

// NewWorld returns a world without provinces or lists. Call Admit, then NextNational.
func NewWorld(cfg Config) *World {
	cfg.Keys = cmp.Or(cfg.Keys, new(Keyring))
	cfg.Policy = cmp.Or(cfg.Policy, national.DefaultPolicy())
	w := &World{cfg: cfg, Provinces: map[trust.Province]*Province{}}
	w.Root = newRoot(cfg.Keys.Key("root"), w.Now())
	if cfg.Roots == nil {
		w.cfg.Roots = [][]byte{w.Root.Certificate.Raw}
	}

	for i := range 3 {
		w.NationalKeys = append(w.NationalKeys, cfg.Keys.Key(fmt.Sprint("national ", i)))
	}

	return w
}

// Now returns the world's time.
func (w *World) Now() trust.Time { return cmp.Or(w.cfg.Time, trust.TimeOf(time.Now())) }

// Admit adds a province that may grant all credential types. Its Entry becomes part of the next
// national list.
func (w *World) Admit(code trust.Province) *Province {
	p := &Province{Code: code, CA: w.Root, ListLifetime: 7 * Day, Tree: statuslog.NewTree(), world: w}
	zh, en, _ := identifier.ProvinceName(code)
	p.Entry = national.Province{
		Code:          code,
		NameZH:        cmp.Or(zh, string(code)),
		NameEN:        cmp.Or(en, string(code)),
		Status:        national.Admitted,
		Since:         w.Now() - 365*Day,
		ListKeys:      []national.Key{Must(national.NewKey(p.ListKey(), national.RoleList, code))},
		ListThreshold: 1,
		HeadKeys:      []national.Key{Must(national.NewKey(p.HeadKey(), national.RoleHead, code))},
		Epoch:         1,
		Algorithms:    []string{"SM2"},
		Types:         []string{"*"},
	}
	w.Provinces[code] = p
	w.admitted = append(w.admitted, p)
	return p
}

// National returns the latest national list.
func (w *World) National() *national.Document { return w.Chain[len(w.Chain)-1] }

// Raws returns the envelopes of all national lists.
func (w *World) Raws() (raws [][]byte) {
	for _, d := range w.Chain {
		raws = append(raws, d.Raw)
	}

	return raws
}

// NextNational signs the next national list and appends it to Chain. change, which may be nil,
// edits the list first. It may modify the elements of Provinces and Keys, but must replace other
// slices, because earlier lists share them.
func (w *World) NextNational(change func(*national.List)) *national.Document {
	var prev *national.Document
	if len(w.Chain) > 0 {
		prev = w.National()
	}

	return w.RecordNational(w.Successor(prev, change))
}

// RecordNational appends a signed draft to Chain, and returns it.
func (w *World) RecordNational(d *national.Document) *national.Document {
	w.Chain = append(w.Chain, d)
	w.admitted = nil
	return d
}

// Rival returns another validly signed list with the sequence number of the latest one. Chain must
// have at least two lists.
func (w *World) Rival(change func(*national.List)) *national.Document {
	return w.Successor(w.Chain[len(w.Chain)-2], change)
}

// Successor signs the national list that follows prev, or the first list if prev is nil. Unlike
// NextNational, it does not record the list.
func (w *World) Successor(prev *national.Document, change func(*national.List)) *national.Document {
	l := w.DraftNational(prev)
	if change != nil {
		change(l)
	}

	return Must(national.Read(Must(l.Sign(w.NationalKeys[:nationalThreshold]...))))
}

// DraftNational returns the list that Successor signs.
func (w *World) DraftNational(prev *national.Document) *national.List {
	l := national.List{
		Version:   national.FormatVersion,
		Operator:  "coordinator",
		Threshold: nationalThreshold,
		Roots:     w.cfg.Roots,
		Policy:    w.cfg.Policy,
	}
	if prev == nil {
		for _, key := range w.NationalKeys {
			l.Keys = append(l.Keys, Must(national.NewKey(key, national.RoleNational, "")))
		}
	} else {
		l = prev.List
		l.Previous = prev.Digest
		l.Provinces = slices.Clone(l.Provinces)
		l.Keys = slices.Clone(l.Keys)
	}

	l.Sequence++
	if now := w.Now(); now > l.Issued {
		l.Issued = now
		l.NextUpdate = now + 30*Day
	}

	for _, p := range w.admitted {
		l.Provinces = append(l.Provinces, p.Entry)
	}

	slices.SortFunc(l.Provinces, func(a, b national.Province) int { return cmp.Compare(a.Code, b.Code) })
	return &l
}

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

// English returns the English version of each text.
func English(texts []phrase.Text) []string {
	result := make([]string, len(texts))
	for i, t := range texts {
		result[i] = t.String()
	}

	return result
}

// A Keyring generates keys on first use. The zero value is empty. It is safe for concurrent use.
type Keyring struct{ keys sync.Map }

// Key returns the key with the given name.
func (k *Keyring) Key(name string) *sm2sig.PrivateKey {
	key, ok := k.keys.Load(name)
	if !ok {
		key, _ = k.keys.LoadOrStore(name, NewKey())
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
	Root          *CA
	NationalKeys  []*sm2sig.PrivateKey // three keys; the first two sign
	NationalLists []*national.Document // the national lists signed so far
	Provinces     map[trust.Province]*Province

	cfg              Config
	pendingProvinces []*Province // admitted since the last national list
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
	province := &Province{Code: code, CA: w.Root, ListLifetime: 7 * Day, Tree: statuslog.NewTree(), world: w}
	zh, en, _ := identifier.ProvinceName(code)
	province.Entry = national.Province{
		Code:          code,
		NameZH:        cmp.Or(zh, string(code)),
		NameEN:        cmp.Or(en, string(code)),
		Status:        national.Admitted,
		Since:         w.Now() - 365*Day,
		ListKeys:      []national.Key{Must(national.NewKey(province.ListKey(), national.RoleList, code))},
		ListThreshold: 1,
		HeadKeys:      []national.Key{Must(national.NewKey(province.HeadKey(), national.RoleHead, code))},
		Epoch:         1,
		Algorithms:    []string{"SM2"},
		Types:         []string{"*"},
	}
	w.Provinces[code] = province
	w.pendingProvinces = append(w.pendingProvinces, province)
	return province
}

// National returns the latest national list.
func (w *World) National() *national.Document { return w.NationalLists[len(w.NationalLists)-1] }

// RawNationalLists returns the envelopes of all national lists.
func (w *World) RawNationalLists() (envelopes [][]byte) {
	for _, d := range w.NationalLists {
		envelopes = append(envelopes, d.Raw)
	}

	return envelopes
}

// NextNational signs the next national list and appends it to NationalLists. change, which may be
// nil, edits the list first. It may modify the elements of Provinces and Keys, but must replace
// other slices, because earlier lists share them.
func (w *World) NextNational(change func(*national.List)) *national.Document {
	var prev *national.Document
	if len(w.NationalLists) > 0 {
		prev = w.National()
	}

	return w.RecordNational(w.SignSuccessor(prev, change))
}

// RecordNational appends a signed draft to NationalLists, and returns it.
func (w *World) RecordNational(d *national.Document) *national.Document {
	w.NationalLists = append(w.NationalLists, d)
	w.pendingProvinces = nil
	return d
}

// ConflictingNational returns a different, validly signed national list with the same sequence
// number as the latest list. Chain must have at least two lists.
func (w *World) ConflictingNational(change func(*national.List)) *national.Document {
	return w.SignSuccessor(w.NationalLists[len(w.NationalLists)-2], change)
}

// SignSuccessor signs the national list that follows prev, or the first list if prev is nil. Unlike
// NextNational, it does not record the list.
func (w *World) SignSuccessor(prev *national.Document, change func(*national.List)) *national.Document {
	l := w.DraftNational(prev)
	if change != nil {
		change(l)
	}

	return Must(national.Read(Must(l.Sign(w.NationalKeys[:nationalThreshold]...))))
}

// DraftNational returns the list that SignSuccessor signs.
func (w *World) DraftNational(prev *national.Document) *national.List {
	draft := national.List{
		Version:   national.FormatVersion,
		Operator:  "coordinator",
		Threshold: nationalThreshold,
		Roots:     w.cfg.Roots,
		Policy:    w.cfg.Policy,
	}
	if prev == nil {
		for _, key := range w.NationalKeys {
			draft.Keys = append(draft.Keys, Must(national.NewKey(key, national.RoleNational, "")))
		}
	} else {
		draft = prev.List
		draft.Previous = prev.Digest
		draft.Provinces = slices.Clone(draft.Provinces)
		draft.Keys = slices.Clone(draft.Keys)
	}

	draft.Sequence++
	if now := w.Now(); now > draft.Issued {
		draft.Issued = now
		draft.NextUpdate = now + 30*Day
	}

	for _, p := range w.pendingProvinces {
		draft.Provinces = append(draft.Provinces, p.Entry)
	}

	slices.SortFunc(draft.Provinces, func(a, b national.Province) int { return cmp.Compare(a.Code, b.Code) })
	return &draft
}

package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
)

// Facts are what a leader found out about a trust list before it proposed it. Applying believes them, as it believes that
// signatures were verified, and stores them beside the list; the audit of each node finds them out again.
type Facts struct {
	_        struct{} `cbor:",toarray"`
	Summary  list.Summary
	Signers  []byte // CBOR of list.Signers, read when the first leaf is to be counted
	Findings list.Findings
}

// NewFacts finds out what is to be known about d under a national list. It takes about a signature check an anchor.
func NewFacts(d *list.Document, entry *national.Province, roots []*certs.Certificate) *Facts {
	return FactsOf(d, list.Find(d, entry, roots))
}

// FactsOf returns the facts about a list whose findings are known.
func FactsOf(d *list.Document, f list.Findings) *Facts {
	return &Facts{Summary: *d.Summary(), Signers: encode(d.Signers()), Findings: f}
}

// NewList is what a leader adds to a trust list that it proposes.
type NewList struct {
	_       struct{} `cbor:",toarray"`
	Facts   Facts
	Before  trust.Digest // of the list in force that it was compared with; zero: none
	Forgets string       // what it forgot of that; empty: nothing. The own cluster takes no such list
	Shrunk  string       // what it forgot of Keeper, the last list that forgot nothing
	Keeper  trust.Digest // zero: with nothing forgotten
	Counted *Counted     // how the log counts under it; nil: applying counts it
}

// heldList is a trust list in force, with what counting leaves needs of it.
type heldList struct {
	*list.Held
	facts  *Facts
	packed []byte // see PackList
}

func hold(packed []byte, f *Facts, roots []*certs.Certificate) *heldList {
	read := func() (*list.Document, error) { return ReadList(packed) }
	return &heldList{list.Hold(read, &f.Summary, &f.Findings, roots), f, packed}
}

// put writes a list and its facts.
func (l *heldList) put(b *store.Batch) {
	b.Set(store.ListKey(l.Province, l.Digest), l.packed)
	l.putFacts(b)
}

func (l *heldList) putFacts(b *store.Batch) { b.Set(store.FactsKey(l.Province), encode(l.facts)) }

// under returns the list with what was found out about it anew.
func (l *heldList) under(f *list.Findings, roots []*certs.Certificate) *heldList {
	facts := *l.facts
	facts.Findings = *f
	return hold(l.packed, &facts, roots)
}

// StoredFacts returns what is stored about a province's trust list in force, or nil.
func StoredFacts(r store.Reader, p trust.Province) (*Facts, error) {
	raw, err := r.Load(store.FactsKey(p))
	if err != nil || raw == nil {
		return nil, err
	}
	f := new(Facts)
	if err := decode(raw, f); err != nil {
		return nil, fmt.Errorf("reading what is known of the trust list of %s: %w", p, err)
	}
	return f, nil
}

// CheckFacts compares facts that are stored with those that were found out again. Texts for people are not compared: another
// build may word them differently.
func CheckFacts(stored, again *Facts) error {
	if string(encode(stored.Summary)) != string(encode(again.Summary)) || string(stored.Signers) != string(again.Signers) {
		return fmt.Errorf("what is stored of it is not what the list says")
	}
	if stored.Findings.Grounds != again.Findings.Grounds {
		return fmt.Errorf("it was evaluated under another national list")
	}
	return stored.Findings.Check(&again.Findings)
}

// Keeper returns the last list of a province that forgot nothing, as carried, where the one in force did.
func Keeper(v store.Reader, p trust.Province) ([]byte, error) {
	var r record
	if err := loadInto(v, store.ProvinceKey(p), &r); err != nil {
		return nil, err
	}
	return ListRaw(v, p, r.Keeper)
}

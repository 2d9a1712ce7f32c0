package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Facts are the leader's evaluation of a trust list. Apply trusts them and stores them with the
// list. Each node's audit recomputes them.
type Facts struct {
	_        struct{} `cbor:",toarray"`
	Summary  list.Summary
	Signers  []byte // CBOR of list.Signers, decoded on first use
	Findings list.Findings
}

// NewFacts evaluates d under a national list. It costs about one signature check per anchor.
func NewFacts(d *list.Document, entry *national.Province, roots []*certs.Certificate) *Facts {
	return FactsOf(d, list.ComputeFindings(d, entry, roots))
}

// FactsOf returns the facts about a list whose findings are known.
func FactsOf(d *list.Document, f list.Findings) *Facts {
	return &Facts{Summary: *d.Summary(), Signers: encode(d.Signers()), Findings: f}
}

// NewList is the metadata that the leader proposes with a trust list.
type NewList struct {
	_            struct{} `cbor:",toarray"`
	Facts        Facts
	Before       trust.Digest // of the list in force that it was compared with; zero: none
	Forgets      string       // describes what it omits from Before; empty: nothing. A local list must omit nothing
	Shrunk       string       // describes what it omits from LastComplete
	LastComplete trust.Digest // the last list that omitted nothing; zero if Shrunk is empty
	KeyDropped   bool         // it omits a subject key of LastComplete
	Counted      *Counted     // the leaf count under the new list; nil: apply counts the log
}

// storedList is a trust list in force, with its facts.
type storedList struct {
	*list.Indexed
	facts      *Facts
	compressed []byte // see CompressList
}

func newStoredList(compressed []byte, f *Facts, roots []*certs.Certificate) *storedList {
	source := list.Source{Read: func() ([]byte, error) { return DecompressList(compressed) }, StorePayload: newBlocks}
	return &storedList{list.NewIndexed(source, &f.Summary, &f.Findings, roots), f, compressed}
}

// put writes a list and its facts.
func (l *storedList) put(b *store.Batch) {
	b.Set(store.ListKey(l.Province, l.Digest), l.compressed)
	l.putFacts(b)
}

func (l *storedList) putFacts(b *store.Batch) { b.Set(store.FactsKey(l.Province), encode(l.facts)) }

// under returns a copy of the list with new findings, which may lack the index.
func (l *storedList) under(f *list.Findings, roots []*certs.Certificate) *storedList {
	facts := *l.facts
	facts.Findings = f.WithIndexOf(&l.Findings)
	return newStoredList(l.compressed, &facts, roots)
}

// StoredFacts returns the facts about a province's trust list in force, or nil.
func StoredFacts(r store.Reader, p trust.Province) (*Facts, error) {
	raw, err := r.Load(store.FactsKey(p))
	if err != nil || raw == nil {
		return nil, err
	}

	f := new(Facts)
	if err := decode(raw, f); err != nil {
		return nil, fmt.Errorf("reading the facts about the trust list of %s: %w", p, err)
	}

	return f, nil
}

// CheckFacts compares stored facts with recomputed ones. It ignores messages, which may differ
// between builds.
func CheckFacts(stored, again *Facts) error {
	if string(encode(stored.Summary)) != string(encode(again.Summary)) ||
		string(stored.Signers) != string(again.Signers) {
		return fmt.Errorf("the stored facts do not match the list")
	}

	if stored.Findings.InputDigest != again.Findings.InputDigest {
		return fmt.Errorf("it was evaluated under another national list")
	}

	return stored.Findings.CheckEqual(&again.Findings)
}

// LastComplete returns the envelope of a province's last list that omitted nothing. It applies only
// if the list in force has shrunk.
func LastComplete(v store.Reader, p trust.Province) ([]byte, error) {
	var r record
	if err := loadInto(v, store.ProvinceKey(p), &r); err != nil {
		return nil, err
	}

	return ListRaw(v, p, r.LastComplete)
}

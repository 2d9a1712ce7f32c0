package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// record is the stored form of a province, without documents and leaves. See province and statusLog
// for the fields.
type record struct {
	_            struct{} `cbor:",toarray"`
	Epoch        uint64
	List         trust.Digest
	Tree         []byte // all leaves of the own province; the pinned leaves of a foreign one
	End          logEnd
	Staged       []byte // empty: nothing is staged
	StagedEnd    logEnd
	StagedList   trust.Digest
	Diverged     bool
	Given        uint64
	Shrunk       string
	LastComplete trust.Digest
	KeyDropped   bool
}

func (r *record) trees() (tree, staged *statuslog.Tree, err error) {
	if tree, err = statuslog.UnmarshalTree(r.Tree); err == nil && len(r.Staged) > 0 {
		staged, err = statuslog.UnmarshalTree(r.Staged)
	}

	return tree, staged, err
}

// A province is the in-memory state of one province: its trust list, heads and log. Views share the
// values behind its pointers, so these are replaced and never modified.
type province struct {
	code       trust.Province
	entry      *national.Province // nil: no longer in the national list
	local      bool               // it is the own province
	epoch      uint64
	log        statusLog
	heartbeats heartbeats // used only in the own province

	list         *storedList  // in force; nil: none yet
	keyDropped   bool         // list omits a subject key of lastComplete
	shrunk       string       // describes the entries of an earlier list that list omits; empty: none
	lastComplete trust.Digest // that earlier list

	head     *head.Document
	minHead  *head.Document // lower heads are rejected; may be nil
	pending  []byte         // payload of the agreed head that awaits its signature; may be nil
	evidence *registry.Evidence
	// The Raft entries that created the payloads of head and pending. After a restart, both are the
	// last applied entry.
	headEntry, pendingEntry uint64

	dirty     bool   // changed by the current entry; Machine.finish then saves the record and updates sum
	viewStale bool   // changed since the last view
	sum       Digest // of summary
	anchors   anchorsCache
}

func newProvince(code trust.Province) *province {
	return &province{code: code, log: statusLog{code: code, tree: statuslog.NewTree()}, dirty: true}
}

// checkWritable rejects a change of the own province that no head can ever publish. A suspended
// province may write: other provinces fetch its changes after the readmission.
func (p *province) checkWritable() error {
	if p.entry.Status == national.Withdrawn {
		return trust.Refuse(trust.WrongSuccession, "%s is withdrawn, so a change would count in no other province",
			p.code)
	}

	if p.entry.InCompromisedEpoch() {
		return trust.Refuse(trust.NotReady, "epoch %d of %s is compromised; changes count again in its next epoch",
			p.epoch, p.code)
	}

	return nil
}

func (p *province) save(b *store.Batch) {
	l := &p.log
	r := record{
		Epoch:        p.epoch,
		Shrunk:       p.shrunk,
		LastComplete: p.lastComplete,
		KeyDropped:   p.keyDropped,
		End:          l.end,
		StagedEnd:    l.stagedEnd,
		StagedList:   l.stagedList,
		Diverged:     l.diverged,
		Given:        l.given,
	}
	r.Tree, _ = l.tree.MarshalBinary() // never fails
	if l.staged != nil {
		r.Staged, _ = l.staged.MarshalBinary()
	}

	if p.list != nil {
		r.List = p.list.Digest
	}

	b.Set(store.ProvinceKey(p.code), encode(r))
}

// load fills a new province from its record and the database. n is the national list in force.
func (p *province) load(v *store.View, r *record, n *national.Document) (err error) {
	p.epoch = r.Epoch
	p.shrunk = r.Shrunk
	p.lastComplete = r.LastComplete
	p.keyDropped = r.KeyDropped
	p.log = statusLog{
		code:       p.code,
		end:        r.End,
		stagedEnd:  r.StagedEnd,
		stagedList: r.StagedList,
		diverged:   r.Diverged,
		given:      r.Given,
	}
	if p.log.tree, p.log.staged, err = r.trees(); err != nil {
		return err
	}

	if p.log.truncated, err = countTruncated(v, p.code); err != nil {
		return err
	}

	if !r.List.IsZero() {
		if err := p.loadList(v, r.List, n); err != nil {
			return err
		}
	}

	if err := p.loadHeads(v); err != nil {
		return err
	}

	return p.log.loadCount(v)
}

// loadList loads the list with its stored facts and does not evaluate it again.
func (p *province) loadList(v *store.View, digest trust.Digest, n *national.Document) error {
	raw, err := v.Load(store.ListKey(p.code, digest))
	if err != nil {
		return err
	}

	facts, err := StoredFacts(v, p.code)
	if err != nil {
		return err
	}

	hasFacts := facts != nil && facts.Summary.Digest == digest
	if raw == nil || !hasFacts || n == nil {
		return fmt.Errorf("the database lacks trust list %s or its facts", digest.Short())
	}

	p.list = newStoredList(raw, facts, n.Roots)
	p.log.leafCount.facts = facts
	return nil
}

func (p *province) loadHeads(v *store.View) (err error) {
	if p.head, err = loadDocument(v, store.HeadKey(p.code), head.Read); err != nil {
		return fmt.Errorf("reading the head: %w", err)
	}

	if p.minHead, err = loadDocument(v, store.MinHeadKey(p.code), head.Read); err != nil {
		return fmt.Errorf("reading the minimum head: %w", err)
	}

	if p.pending, err = Pending(v, p.code); err != nil {
		return fmt.Errorf("reading the pending head: %w", err)
	}

	var e proof
	if found, err := loadOptional(v, store.EvidenceKey(p.code), &e); err != nil || !found {
		return err
	}

	p.evidence, err = e.read()
	return err
}

package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// proofRecord is the stored form of two contradicting heads.
type proofRecord struct {
	_            struct{} `cbor:",toarray"`
	HeadA, HeadB []byte
	Fork         *forkRecord // nil if the heads alone contradict each other
}

// forkRecord is statuslog.Fork, as stored and proposed.
type forkRecord struct {
	_            struct{} `cbor:",toarray"`
	Index        uint64
	LeafA, LeafB []byte
	PathA, PathB []trust.Digest
}

func newForkRecord(f *statuslog.Fork) *forkRecord {
	if f == nil {
		return nil
	}

	return &forkRecord{Index: f.Index, LeafA: f.A.Leaf, LeafB: f.B.Leaf, PathA: f.A.Path, PathB: f.B.Path}
}

func (f *forkRecord) toFork() *statuslog.Fork {
	if f == nil {
		return nil
	}

	return &statuslog.Fork{
		Index: f.Index,
		A:     statuslog.Inclusion{Leaf: f.LeafA, Path: f.PathA},
		B:     statuslog.Inclusion{Leaf: f.LeafB, Path: f.PathB},
	}
}

func (r *proofRecord) toEvidence() (*registry.Evidence, error) {
	a, err := head.Read(r.HeadA)
	if err != nil {
		return nil, err
	}

	b, err := head.Read(r.HeadB)
	if err != nil {
		return nil, err
	}

	reason, err := evidence.DescribeContradiction(a, b, r.Fork.toFork())
	return &registry.Evidence{A: a, B: b, Fork: r.Fork.toFork(), Reason: reason}, err
}

func contradicts(a, b *head.Document) (reason string, ok bool) {
	if a == nil {
		return "", false
	}

	return head.Contradicts(a, b)
}

// recordEquivocation stores two contradicting heads. Until a new epoch, no further head is accepted
// and verdicts use the last accepted one.
func (p *province) recordEquivocation(b *store.Batch, c *RecordEquivocation) error {
	return p.storeProof(b, &proofRecord{HeadA: c.HeadA, HeadB: c.HeadB})
}

// recordProof is like recordEquivocation for any kind of proof. It requires an accepted head for
// verdicts to use.
func (p *province) recordProof(b *store.Batch, c *RecordProof) error {
	if p.head == nil {
		return trust.Refuse(trust.Incomplete, "no head of %s is stored", c.Province)
	}

	return p.storeProof(b, &proofRecord{HeadA: c.HeadA, HeadB: c.HeadB, Fork: c.Fork})
}

// storeProof stores a proof whose signatures the leader has verified (rule E3 of docs/spec.md).
func (p *province) storeProof(b *store.Batch, proof *proofRecord) error {
	equivocation, err := proof.toEvidence()
	switch {
	case err != nil:
		return err
	case equivocation.A.Province != p.code:
		return trust.Refuse(trust.Malformed, "the two heads do not prove that %s contradicted itself", p.code)
	case equivocation.A.Epoch != p.nationalEntry.Epoch:
		return trust.Refuse(trust.WrongEpoch, "the heads belong to epoch %d of %s, but the current epoch is %d",
			equivocation.A.Epoch, p.code, p.nationalEntry.Epoch)
	}

	p.setEvidence(b, equivocation)
	return nil
}

// setEvidence stores the first proof of an epoch twice: as the current evidence, and permanently
// under the epoch's key.
func (p *province) setEvidence(b *store.Batch, e *registry.Evidence) {
	if p.equivocation != nil {
		return
	}

	p.equivocation = e
	p.dirty = true
	encoded := encode(proofRecord{HeadA: e.A.Raw, HeadB: e.B.Raw, Fork: newForkRecord(e.Fork)})
	b.Set(store.EvidenceKey(p.code), encoded)
	b.Set(store.PastEvidenceKey(p.code, e.A.Epoch), encoded)
}

// loadProofs returns a province's proofs of equivocation, at most one per epoch, oldest first.
func loadProofs(v store.Reader, province trust.Province) ([]*registry.Evidence, error) {
	var proofs []*registry.Evidence
	lower, upper := store.PastEvidenceRange(province)
	err := scanRecords(v, lower, upper, func(_ []byte, record *proofRecord) error {
		e, err := record.toEvidence()
		proofs = append(proofs, e)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the proofs of contradiction of %s: %w", province, asFatal(err))
	}

	return proofs, nil
}

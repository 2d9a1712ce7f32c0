package main

import (
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// A province signs trust lists, heads and batches, and offers them to the reader.
type province struct {
	*trusttest.Province
	authority *trusttest.Authority // the authority of the default anchor, anchorID

	w               *world
	pendingList     *pendingList // pinned by the next head and sent with it
	readerLeafCount int          // how many of Leaves the reader has
}

type pendingList struct {
	document
	number uint64
}

// admitProvince adds a province with one authority to the next national list.
func (w *world) admitProvince(code trust.Province) *province {
	p := &province{Province: w.Admit(code), w: w}
	p.Entry = memoize("entry of "+string(code), func() national.Province { return p.Entry })
	p.authority = p.AddAuthority(trusttest.AuthorityConfig{ID: anchorID, Types: []string{credentialType}})
	p.authority.Certificate = memoize("certificate of "+string(code), func() *certs.Certificate {
		return p.authority.Certificate
	})

	p.NewAnchors[0].Certificate = p.authority.Certificate.Raw
	return p
}

// epoch returns the province's epoch in the national list in force.
func (p *province) epoch() uint64 {
	if entry, ok := p.w.National().Province(p.Code); ok {
		return entry.Epoch
	}

	return p.Entry.Epoch
}

// signList signs the next trust list, which the next head will pin. In a new epoch, the numbering
// restarts at 1.
func (p *province) signList(edits ...edit) document {
	l := p.DraftList()
	l.Issued = p.w.clock
	l.NextUpdate = p.w.clock + p.ListLifetime
	if l.Epoch != p.epoch() {
		l.Epoch = p.epoch()
		l.Number = 1
		l.Previous = trust.Digest{}
	}

	p.pendingList = &pendingList{
		signDocument(list.PayloadType, l, []*sm2sig.PrivateKey{p.ListKey()}, edits...),
		l.Number,
	}
	if parsed, err := list.Read(p.pendingList.raw); err == nil { // an edit may have changed the number
		p.pendingList.number = parsed.Number
	}

	return p.pendingList.document
}

// signHead signs the next head, which pins the newest trust list and all of Leaves. If the epoch
// has no trust list yet, signHead signs one first.
func (p *province) signHead(edits ...edit) document {
	if n := len(p.Lists); p.pendingList == nil && (n == 0 || p.Lists[n-1].Epoch != p.epoch()) {
		p.signList()
	}

	nationalList := p.w.National()
	h := head.Head{
		Version:      head.FormatVersion,
		Province:     p.Code,
		Epoch:        p.epoch(),
		Sequence:     1,
		Issued:       p.w.clock,
		Log:          p.logState(),
		NationalList: head.NationalRef{Sequence: nationalList.Sequence, Digest: nationalList.Digest},
	}
	if p.pendingList != nil {
		h.TrustList = head.ListRef{Number: p.pendingList.number, Digest: p.pendingList.digest}
	} else {
		h.TrustList = head.ListRef{Number: p.Lists[len(p.Lists)-1].Number, Digest: p.Lists[len(p.Lists)-1].Digest}
	}

	if n := len(p.Heads); n > 0 && p.Heads[n-1].Epoch == h.Epoch {
		h.Sequence = p.Heads[n-1].Sequence + 1
	}

	return signDocument(head.PayloadType, &h, []*sm2sig.PrivateKey{p.HeadKey()}, edits...)
}

func (p *province) logState() national.LogState {
	return national.LogState{Size: p.Tree.Size(), Root: p.Tree.Root()}
}

// offerHead signs the next head and offers it. expect is either accepted or a refusal code.
func (p *province) offerHead(expect trust.RefusalCode, edits ...edit) document {
	d := p.signHead(edits...)
	p.offerSignedHead(expect, d)
	return d
}

// offerSignedHead offers a head together with the pending trust list and the leaves that the reader
// does not have yet. The list is then no longer pending.
func (p *province) offerSignedHead(expect trust.RefusalCode, doc document) {
	input := vector.Input{Province: p.Code, Head: doc.raw}
	if p.pendingList != nil {
		input.TrustList = p.pendingList.raw
		p.pendingList = nil
	}

	if len(p.Leaves) > p.readerLeafCount {
		input.Leaves = slices.Clone(p.Leaves[p.readerLeafCount:])
	}

	p.w.offer(expect, input)
	if expect != accepted {
		return
	}

	if input.TrustList != nil {
		p.RecordList(input.TrustList)
	}

	p.Heads = append(p.Heads, must(head.Read(doc.raw)))
	p.readerLeafCount = len(p.Leaves)
}

// event returns a status event for the credential with the default handle.
func event(status statuslog.Status, effective trust.Time) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(defaultHandle[:]),
		Status:    status,
		Effective: effective,
	}
}

// draftBatch returns the first authority's next batch.
func (p *province) draftBatch(events ...statuslog.Event) *statuslog.Batch {
	p.authority.Number++
	b := p.authority.DraftBatch(p.authority.Number, events...)
	b.Time = p.w.clock
	return b
}

// log appends the first authority's next batch to the status log.
func (p *province) log(events ...statuslog.Event) {
	p.Append(p.w.clock, must(p.draftBatch(events...).Sign(p.StatusKey())))
}

// appendLeaf appends arbitrary bytes to the status log.
func (p *province) appendLeaf(leaf []byte) {
	p.Leaves = append(p.Leaves, leaf)
	p.Tree.Append(leaf)
}

// truncateLog keeps the first size leaves of the status log.
func (p *province) truncateLog(size int) {
	leaves := p.Leaves[:size]
	p.ResetLog()
	for _, leaf := range leaves {
		p.appendLeaf(leaf)
	}

	p.readerLeafCount = min(p.readerLeafCount, size)
}

// A batchDraft holds the parts of a status batch before it is signed. The maps use the keys that
// the specification defines.
type batchDraft struct {
	protected, unprotected, payload map[any]any
	externalAAD                     string
	rewrite                         func(payload []byte) []byte // edits the encoded payload; may be nil
}

// event returns the map of one of the batch's events.
func (b *batchDraft) event(i int) map[any]any { return b.payload[uint64(7)].([]any)[i].(map[any]any) }

// signBatch signs a well-formed batch after f has edited its parts. It validates nothing. Existing
// keys of the maps have the type uint64.
func signBatch(batch *statuslog.Batch, key *sm2sig.PrivateKey, f func(*batchDraft)) []byte {
	parts := decodeCBOR[cbor.Tag](must(batch.Sign(key))).Content.([]any)
	b := batchDraft{
		protected:   decodeCBOR[map[any]any](parts[0].([]byte)),
		unprotected: map[any]any{},
		payload:     decodeCBOR[map[any]any](parts[2].([]byte)),
		externalAAD: statuslog.PayloadType,
	}
	f(&b)
	protected := encodeCBOR(b.protected)
	payload := encodeCBOR(b.payload)
	if b.rewrite != nil {
		payload = b.rewrite(payload)
	}

	signature := must(key.SignRaw(encodeCBOR([]any{"Signature1", protected, []byte(b.externalAAD), payload})))
	return encodeCBOR(cbor.Tag{Number: 18, Content: []any{protected, b.unprotected, payload, signature}})
}

// encodeCBOR returns the deterministic encoding of v.
func encodeCBOR(v any) []byte { return must(must(cbor.CoreDetEncOptions().EncMode()).Marshal(v)) }

func decodeCBOR[T any](data []byte) (v T) {
	if err := cbor.Unmarshal(data, &v); err != nil {
		panic(err)
	}

	return v
}

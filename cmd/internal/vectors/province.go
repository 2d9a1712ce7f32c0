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
	authority *trusttest.Authority // of the anchor anchorID

	w       *world
	pending *pendingList // the next head pins and carries it
	stored  int          // how many of Leaves the reader has
}

type pendingList struct {
	document
	number uint64
}

// admit adds a province with one authority to the next national list.
func (w *world) admit(code trust.Province) *province {
	p := &province{Province: w.Admit(code), w: w}
	p.Entry = shared("entry of "+string(code), func() national.Province { return p.Entry })
	p.authority = p.AddAuthority(trusttest.AuthorityConfig{ID: anchorID, Types: []string{credentialType}})
	p.authority.Certificate = shared("certificate of "+string(code), func() *certs.Certificate {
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

// list signs the next trust list, for the next head. In a new epoch it is the first one.
func (p *province) list(edits ...edit) document {
	l := p.DraftList()
	l.Issued = p.w.clock
	l.NextUpdate = p.w.clock + p.ListLifetime
	if l.Epoch != p.epoch() {
		l.Epoch = p.epoch()
		l.Number = 1
		l.Previous = trust.Digest{}
	}

	p.pending = &pendingList{sign(list.PayloadType, l, []*sm2sig.PrivateKey{p.ListKey()}, edits...), l.Number}
	if read, err := list.Read(p.pending.raw); err == nil { // an edit may have changed the number
		p.pending.number = read.Number
	}

	return p.pending.document
}

// signHead signs the next head. It pins the newest trust list and all of Leaves. If the epoch has
// no trust list, it signs one first.
func (p *province) signHead(edits ...edit) document {
	if n := len(p.Lists); p.pending == nil && (n == 0 || p.Lists[n-1].Epoch != p.epoch()) {
		p.list()
	}

	n := p.w.National()
	h := head.Head{
		Version:      head.FormatVersion,
		Province:     p.Code,
		Epoch:        p.epoch(),
		Sequence:     1,
		Issued:       p.w.clock,
		Log:          p.logState(),
		NationalList: head.NationalRef{Sequence: n.Sequence, Digest: n.Digest},
	}
	if p.pending != nil {
		h.TrustList = head.ListRef{Number: p.pending.number, Digest: p.pending.digest}
	} else {
		h.TrustList = head.ListRef{Number: p.Lists[len(p.Lists)-1].Number, Digest: p.Lists[len(p.Lists)-1].Digest}
	}

	if n := len(p.Heads); n > 0 && p.Heads[n-1].Epoch == h.Epoch {
		h.Sequence = p.Heads[n-1].Sequence + 1
	}

	return sign(head.PayloadType, &h, []*sm2sig.PrivateKey{p.HeadKey()}, edits...)
}

func (p *province) logState() national.LogState {
	return national.LogState{Size: p.Tree.Size(), Root: p.Tree.Root()}
}

// head signs the next head and offers it. expect is accepted or a refusal code.
func (p *province) head(expect trust.RefusalCode, edits ...edit) document {
	d := p.signHead(edits...)
	p.offerHead(expect, d)
	return d
}

// offerHead offers a head with the pending trust list, which is then no longer pending, and with
// the leaves that the reader lacks.
func (p *province) offerHead(expect trust.RefusalCode, d document) {
	in := vector.Input{Province: p.Code, Head: d.raw}
	if p.pending != nil {
		in.TrustList = p.pending.raw
		p.pending = nil
	}

	if len(p.Leaves) > p.stored {
		in.Leaves = slices.Clone(p.Leaves[p.stored:])
	}

	p.w.offer(expect, in)
	if expect != accepted {
		return
	}

	if in.TrustList != nil {
		p.RecordList(in.TrustList)
	}

	p.Heads = append(p.Heads, must(head.Read(d.raw)))
	p.stored = len(p.Leaves)
}

// event returns a change of the credential with the usual handle.
func event(status statuslog.Status, effective trust.Time) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(handle[:]),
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

// appendLeaf appends any bytes to the status log.
func (p *province) appendLeaf(leaf []byte) {
	p.Leaves = append(p.Leaves, leaf)
	p.Tree.Append(leaf)
}

// truncate keeps the first size leaves of the status log.
func (p *province) truncate(size int) {
	kept := p.Leaves[:size]
	p.ResetLog()
	for _, leaf := range kept {
		p.appendLeaf(leaf)
	}

	p.stored = min(p.stored, size)
}

// A batchDraft is the parts of a status batch before it is signed. The maps have the keys of the
// specification.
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

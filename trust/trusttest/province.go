package trusttest

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Province signs trust lists and heads, and has a status log.
type Province struct {
	Code         trust.Province
	Entry        national.Province // may be edited until it is in a national list
	CA           *CA               // certifies new authorities; initially the world's root
	Authorities  []*Authority
	NewAnchors   []list.Anchor // will be added to the next trust list
	ListLifetime trust.Time    // from Issued to NextUpdate

	Lists  []*list.Document
	Heads  []*head.Document
	Leaves [][]byte
	Tree   *statuslog.Tree

	world *World
}

func (p *Province) key(name string) *sm2sig.PrivateKey {
	return p.world.cfg.Keys.Key(string(p.Code) + " " + name)
}

// ListKey returns the key that signs trust lists.
func (p *Province) ListKey() *sm2sig.PrivateKey { return p.key("list") }

// HeadKey returns the key that signs heads.
func (p *Province) HeadKey() *sm2sig.PrivateKey { return p.key("head") }

// OperatorKey returns the key that signs the batches of operated authorities.
func (p *Province) OperatorKey() *sm2sig.PrivateKey { return p.key("operator") }

// EncryptionKey returns a key for queries and responses. DraftList does not add it.
func (p *Province) EncryptionKey() *sm2sig.PrivateKey { return p.key("encryption") }

// StatusKey returns the status key of the first authority.
func (p *Province) StatusKey() *sm2sig.PrivateKey { return p.Authorities[0].StatusKey }

// SignBatch signs a batch of the first authority.
func (p *Province) SignBatch(number uint64, events ...statuslog.Event) []byte {
	return p.Authorities[0].SignBatch(number, events...)
}

// DraftList returns the next trust list, unsigned: the latest list with NewAnchors and the next number.
func (p *Province) DraftList() *list.List {
	draft := list.List{
		Version:            list.FormatVersion,
		Province:           p.Code,
		Epoch:              1,
		OperatorStatusKeys: []list.StatusKey{{Key: p.OperatorKey().Public()}},
	}
	if n := len(p.Lists); n > 0 {
		draft = p.Lists[n-1].List
		draft.Previous = p.Lists[n-1].Digest
	}

	draft.Number++
	if now := p.world.Now(); now > draft.Issued {
		draft.Issued = now
		draft.NextUpdate = now + p.ListLifetime
	}

	draft.Anchors = slices.Concat(draft.Anchors, p.NewAnchors)
	slices.SortFunc(draft.Anchors, func(a, b list.Anchor) int { return cmp.Compare(a.ID, b.ID) })
	return &draft
}

// NextList signs the draft and appends it to Lists. change, which may be nil, edits the draft
// first. It must keep the anchors sorted by ID.
func (p *Province) NextList(change func(*list.List)) *list.Document {
	l := p.DraftList()
	if change != nil {
		change(l)
	}

	return p.RecordList(Must(l.Sign(p.ListKey())))
}

// RecordList appends a signed draft to Lists.
func (p *Province) RecordList(envelope []byte) *list.Document {
	d := Must(list.Read(envelope))
	p.Lists = append(p.Lists, d)
	p.NewAnchors = nil
	return d
}

// Append adds a signed batch to the status log, as the province's cluster would.
func (p *Province) Append(recordedAt trust.Time, rawBatch []byte) {
	leaf := statuslog.Leaf{Position: p.Tree.Size(), Recorded: recordedAt, RawBatch: rawBatch}.Marshal()
	p.Leaves = append(p.Leaves, leaf)
	p.Tree.Append(leaf)
}

// NextHead signs the next head over the latest lists and the log, and appends it to Heads. change,
// which may be nil, edits the head first.
func (p *Province) NextHead(issuedAt trust.Time, change func(*head.Head)) *head.Document {
	trustList := p.Lists[len(p.Lists)-1]
	nationalList := p.world.National()
	entry, _ := nationalList.Province(p.Code)
	draft := head.Head{
		Version:      head.FormatVersion,
		Province:     p.Code,
		Epoch:        entry.Epoch,
		Sequence:     1,
		Issued:       issuedAt,
		TrustList:    head.ListRef{Number: trustList.Number, Digest: trustList.Digest},
		Log:          national.LogState{Size: p.Tree.Size(), Root: p.Tree.Root()},
		NationalList: head.NationalRef{Sequence: nationalList.Sequence, Digest: nationalList.Digest},
	}
	if n := len(p.Heads); n > 0 && p.Heads[n-1].Epoch == draft.Epoch {
		draft.Sequence = p.Heads[n-1].Sequence + 1
	}

	if change != nil {
		change(&draft)
	}

	d := Must(head.Read(Must(draft.Sign(p.HeadKey()))))
	p.Heads = append(p.Heads, d)
	return d
}

// ResetLog empties the status log, as if the cluster had lost its data. It keeps the lists and
// heads, and returns p.
func (p *Province) ResetLog() *Province {
	p.Leaves = nil
	p.Tree = statuslog.NewTree()
	return p
}

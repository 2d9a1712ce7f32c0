package changes

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const maxOfList = 5 // warnings of one kind from one list; the last one counts the rest

// An examination is one step of work on a member. It changes its own copy of the record.
type examination struct {
	*record
	view   *registry.View
	db     store.Reader
	member *registry.Province
	now    trust.Time
	news   bool // the record has a new entry or warning
}

// A finding is a warning before it is stored.
type finding struct {
	kind api.WarningKind
	text phrase.Text
}

func (x *examination) raise(w api.ChangeWarning, text phrase.Text) {
	w.Province = x.member.Code
	w.Time = x.now
	w.Text = oneLine(text)
	x.warn(w)
	x.news = true
}

// behind reports whether the member has a trust list or leaves that r does not cover.
func (r *record) behind(p *registry.Province) bool { return r.lacksList(p) || r.Log.lacksLeaves(p) }

func (r *record) lacksList(p *registry.Province) bool {
	h := p.Head
	return h != nil && (h.Epoch > r.Epoch || (h.Epoch == r.Epoch && h.TrustList.Number > r.List))
}

// nextList examines the trust list that followed the last examined one, even if others have
// replaced it since.
func (x *examination) nextList(ctx context.Context) error {
	if !x.lacksList(x.member) {
		return nil
	}

	before, h, err := state.NextListHead(x.db, x.member.Code, x.Epoch, x.List)
	if err != nil {
		return err
	}

	if h == nil { // a head that the coordinator has pinned is not among the remembered ones
		before = nil
		h = x.member.Head
	}

	old, err := x.read(x.predecessor(h))
	if err != nil {
		return err
	}

	next, err := x.read(h.TrustList.Digest)
	if err != nil {
		return err
	}

	e := api.HistoryEntry{
		Province: h.Province,
		Epoch:    h.Epoch,
		List:     h.TrustList.Number,
		Digest:   h.TrustList.Digest,
		Time:     h.Issued,
	}
	e.Skipped = e.List - 1
	if h.Epoch == x.Epoch {
		e.Skipped -= x.List
		if before != nil {
			e.Before = &api.RollbackPoint{
				Digest:   before.Digest,
				Epoch:    before.Epoch,
				Sequence: before.Sequence,
				Issued:   before.Issued,
				Leaves:   before.Log.Size,
			}
		}
	}

	found, err := x.inspect(ctx, old, next, h.Issued)
	if err != nil {
		return err
	}

	e.Title = oneLine(title(e, old))
	e.Warnings = len(found)
	e.Rows, e.Omitted = describe(review.Rows(old, next), x.view.Catalogue())
	x.raiseAll(found, e)
	x.add(e)
	x.Epoch = e.Epoch
	x.List = e.List
	x.Digest = e.Digest
	x.news = true
	return nil
}

// predecessor returns the digest of the list that the list of h replaces. After a theft that is the
// pinned list, not the thief's last.
func (x *examination) predecessor(h *head.Document) trust.Digest {
	if c := x.member.Entry.Compromised; c != nil && c.Head.Epoch == x.Epoch && h.Epoch > x.Epoch {
		return c.TrustList
	}

	return x.Digest
}

// read returns a stored list, or an empty one if the cluster does not have it. It bypasses the
// cache of anchors.
func (x *examination) read(digest trust.Digest) (*list.List, error) {
	raw, err := state.ListEnvelope(x.db, x.member.Code, digest)
	if err != nil || raw == nil {
		return new(list.List), err
	}

	d, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	return &d.List, nil
}

// inspect returns what looks wrong in a list that appeared at a time. A first list covers the
// licences of the past, so only its names count.
func (x *examination) inspect(ctx context.Context, old, next *list.List, appeared trust.Time) ([]finding, error) {
	found := foreignNames(x.member.Entry, old, next)
	if old.Number == 0 {
		return found, nil
	}

	found = append(found, changesOfThePast(old, next, appeared)...)

	lost, first, err := x.closedLeaves(ctx, newKeyChange(old.Signers(), next.Signers()))
	if lost > 0 {
		found = slices.Insert(found, 0, finding{api.WarnClosedKey, phrase.New(
			"status key %s of %s is closed from log position %d on; logged batches that no longer count: %d",
			first.KeyID.Short(), first.Authority, first.Position, lost,
		)})
	}

	return found, err
}

// closedLeaves returns the number of verified leaves that a change closes, and the first of them.
// It reads the log from the first position at which the lists differ.
func (x *examination) closedLeaves(ctx context.Context, c keyChange) (n int, first statuslog.LeafMeta, _ error) {
	if c.from == state.NoDifference {
		return 0, first, nil
	}

	from, err := searchLog(x.db, x.member, func(l statuslog.Leaf) bool { return l.Position >= c.from })
	if err != nil {
		return 0, first, err
	}

	count := func(_ uint64, m statuslog.LeafMeta, verified bool) error {
		if verified && c.closes(m) {
			n++
			if n == 1 {
				first = m
			}
		}

		return ctx.Err()
	}

	err = state.EachLeafMeta(x.db, x.member, from, x.member.Log.Size, count)
	return n, first, err
}

func (x *examination) raiseAll(found []finding, e api.HistoryEntry) {
	for _, kind := range kinds {
		same := slices.DeleteFunc(slices.Clone(found), func(f finding) bool { return f.kind != kind })
		for i, f := range same[:min(len(same), maxOfList)] {
			w := api.ChangeWarning{Kind: kind, List: e.List, Before: e.Before}
			if i == maxOfList-1 {
				w.More = len(same) - maxOfList
			}

			x.raise(w, f.text)
		}
	}
}

func title(e api.HistoryEntry, old *list.List) phrase.Text {
	switch {
	case old.Number == 0 && e.Skipped > 0:
		return phrase.New("trust list %d, the first that this cluster had", e.List)
	case old.Number == 0:
		return phrase.New("trust list %d, the first", e.List)
	case old.Epoch != e.Epoch:
		return phrase.New("trust list %d of the new epoch %d, compared with list %d of epoch %d",
			e.List, e.Epoch, old.Number, old.Epoch)
	case e.Skipped > 0:
		return phrase.New("trust list %d, compared with list %d; this cluster never had those between",
			e.List, old.Number)
	}

	return phrase.New("trust list %d", e.List)
}

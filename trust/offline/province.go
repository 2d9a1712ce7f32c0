package offline

import (
	"bytes"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// incoming is a partly read province. Its head and list are verified unless refused is set.
type incoming struct {
	entry   *national.Province
	head    *head.Document
	list    *list.Document
	rawList []byte
	leaves  [][]byte
	refused bool // further lines are rejected
	done    bool
}

// addUpdate verifies one line of a province: head, then list, then leaves. The first line selects the head. The province is adopted
// once all leaves of that head are present.
func (in *reader) addUpdate(u *bundle.Update) error {
	p := in.provinces[u.Province]
	if p == nil {
		var err error
		p, err = in.begin(u)
		if p != nil {
			in.provinces[u.Province] = p
		}
		if err != nil {
			return err
		}
	}
	err := in.extend(p, u)
	if err == nil && u.Last {
		err = in.adopt(p)
	}
	if err != nil {
		p.refused, p.leaves = true, nil
	}
	return err
}

// begin checks the head and the list of a province.
func (in *reader) begin(u *bundle.Update) (*incoming, error) {
	entry, ok := in.national.Province(u.Province)
	if !ok {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", u.Province, in.national.Sequence)
	}
	p := &incoming{entry: entry, rawList: u.List, refused: true}
	var err error
	if p.head, err = head.Read(u.Head); err != nil {
		return p, err
	}
	if err := p.head.CheckSigned(entry); err != nil {
		return p, err
	}
	policy := in.national.Policy
	if err := p.head.CheckFollows(nil, entry, in.now, policy); err != nil {
		return p, err
	}
	if p.list, err = list.Read(u.List); err != nil {
		return p, err
	}
	if want := p.head.TrustList; p.list.Digest != want.Digest || p.list.Number != want.Number {
		return p, trust.Refuse(trust.DigestMismatch, "trust list %d of %s (%s), its head pins %d (%s)", p.list.Number, u.Province, p.list.Digest.Short(), want.Number, want.Digest.Short())
	}
	if err := p.list.CheckSigned(entry); err != nil {
		return p, err
	}
	if err := p.list.CheckTime(in.now, policy.Skew); err != nil {
		return p, err
	}
	p.refused = false
	return p, nil
}

// extend appends the leaves of a line.
func (in *reader) extend(p *incoming, u *bundle.Update) error {
	have := uint64(len(p.leaves))
	switch {
	case p.refused:
		return trust.Refuse(trust.Incomplete, "more of %s, whose first line was refused", u.Province)
	case p.done:
		return trust.Refuse(trust.Equivocation, "a second head of %s", u.Province)
	case !bytes.Equal(u.Head, p.head.Raw) || !bytes.Equal(u.List, p.rawList):
		return trust.Refuse(trust.Malformed, "two lines of %s have different heads or lists", u.Province)
	case u.Generation != p.head.Log.Generation || u.From != have:
		return trust.Refuse(trust.Incomplete, "leaves of %s from %d of generation %d, want from %d of %d", u.Province, u.From, u.Generation, have, p.head.Log.Generation)
	case uint64(len(u.Leaves)) > p.head.Log.Size-have:
		return trust.Refuse(trust.RootMismatch, "%s has more leaves than the %d that its head pins", u.Province, p.head.Log.Size)
	}
	for _, leaf := range u.Leaves {
		if in.bytes += len(leaf); in.bytes > MaxLogBytes {
			return trust.Refuse(trust.TooLarge, "the logs have more than %d bytes; ask a node", MaxLogBytes)
		}
	}
	p.leaves = append(p.leaves, u.Leaves...)
	return nil
}

// adopt adds a province to the copy if its leaves match the head.
func (in *reader) adopt(p *incoming) error {
	h := p.head
	tree, err := statuslog.NewTree().Extend(p.leaves, h.Log.Size, h.Log.Root)
	if err != nil {
		return err
	}
	l, err := readLog(p.leaves, &p.list.List, h.Issued)
	if err != nil {
		return err
	}
	p.done = true
	code := p.entry.Code
	in.copy.logs[code] = l
	in.newest = max(in.newest, h.Issued)
	q := &registry.Province{
		Code: code, Entry: p.entry, Head: h, List: list.Evaluate(p.list, p.entry, in.national.Roots).Held(), NotCounting: l.notCounting,
		Log: registry.LogInfo{Generation: h.Log.Generation, Size: h.Log.Size, Root: tree.Root(), End: l.end},
	}
	if h.Log.Generation > 0 {
		// The leaves do not show what compaction dropped, so earlier history is unknown.
		q.Log.HistoryFrom = h.Issued
	}
	in.adopted[code] = q
	return nil
}

// verifySignatures reports for each batch whether its signature verifies under the listed key.
func verifySignatures(batches []*statuslog.SignedBatch, positions []uint64, counter *statuslog.Counter) []bool {
	good := make([]bool, len(batches))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, s := range batches {
		key, _ := counter.Key(s.Meta(positions[i]))
		if key == nil {
			continue
		}
		group.Go(func() error {
			good[i] = s.Verify(key)
			return nil
		})
	}
	_ = group.Wait() // no error is possible
	return good
}

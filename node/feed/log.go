package feed

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A Log is one province's status log in one snapshot.
type Log struct {
	province *registry.Province
	standing registry.Standing
	leaves   leaves
}

type leaves interface {
	leaf(index uint64) (*statuslog.Leaf, error)
	find(position uint64) (index uint64, _ *statuslog.Leaf, _ error) // the leaf is nil if the log lacks the position
	events(row) ([]statuslog.Entry, error)
}

// Of returns a province's log, which is usable until r is closed. Refusals: UnknownProvince, NotReady.
func Of(r *reading.Reading, code trust.Province, now trust.Time) (*Log, error) {
	v := r.View
	_, p, err := v.Member(code)
	if err != nil {
		return nil, err
	}
	// An incomplete log would make readers discard their revocations.
	if p == nil || v.Age(code, now).Freshness == registry.Unavailable || p.Diverged || p.Local && v.Recovering != nil ||
		v.Split != "" || v.UnreadFormat() != 0 {
		return nil, trust.Refuse(trust.NotReady, "this node has no usable status log of %s", code)
	}
	return &Log{province: p, standing: v.Standing(code, now), leaves: stored{r, p}}, nil
}

type stored struct {
	r *reading.Reading
	p *registry.Province
}

func (s stored) leaf(index uint64) (*statuslog.Leaf, error) {
	raw, err := state.Leaves(s.r.Store(), s.p.Code, s.p.Log.Generation, index, index+1, statuslog.MaxLeafBytes)
	if err != nil {
		return nil, err
	}
	if len(raw) == 0 {
		return nil, fmt.Errorf("reading leaf %d of %s: it is missing", index, s.p.Code)
	}
	leaf, err := statuslog.ReadLeaf(raw[0])
	return &leaf, err
}

func (s stored) find(position uint64) (uint64, *statuslog.Leaf, error) {
	return state.LeafAt(s.r.Store(), s.p, position)
}

func (s stored) events(of row) ([]statuslog.Entry, error) {
	return s.r.Events(s.p.Code, of.authority, of.kind, of.subject)
}

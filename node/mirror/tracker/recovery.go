package tracker

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A province may be cut off from the others before its cluster is lost. Its mirrors then have the
// only copy of its last heads, and the restored cluster would contradict them. So the answer to
// each report says how far a recovery has come, and a mirror that has more sends it. The mirror
// calls, because the nodes have neither a route to it nor a reason to trust its certificate.

// Registry takes the copies. The methods are those of consensus.Registry.
type Registry interface {
	View() *registry.View
	Linearize(context.Context) error
	AcceptNational(ctx context.Context, chain [][]byte) error
	AcceptUpdate(context.Context, registry.Update) error
	StageLeaves(context.Context, registry.Update) error
}

// recovered returns how far the recovery in v has come, or nil if there is none.
func recovered(v *registry.View) *api.Recovered {
	if v.Recovery == nil {
		return nil
	}

	r := &api.Recovered{Province: v.LocalProvince}
	if v.National != nil {
		r.NationalList = v.National.Sequence
	}

	entry, own, err := v.Member(v.LocalProvince)
	if err != nil {
		return r
	}

	r.Leaves = storedLog(own).Size
	if !entry.InCompromisedEpoch() {
		r.Epoch = entry.Epoch
	}

	if own.Head != nil && own.Head.Epoch == r.Epoch {
		r.Head = own.Head.Sequence
	}

	if own.List != nil {
		r.TrustList = own.List.Digest
	}

	if own.MissingLog != nil {
		r.Pinned = own.MissingLog.Size
	}

	return r
}

// storedLog returns the log of p with its staged leaves.
func storedLog(p *registry.Province) registry.LogInfo {
	if p.StagedLog.Size > 0 {
		return p.StagedLog
	}

	return p.Log
}

// Awaited implements consensus.Config.Mirrors. A mirror may have leaves beyond the log that a new
// epoch pins. The cluster cannot take those, so that mirror stays awaited, and the report names it.
func (t *Tracker) Awaited(v *registry.View) (names []string) {
	has := recovered(v)
	admitted := t.cfg.Admitted()
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, p := range admitted {
		r := t.last[p.Name]
		if r.Recovery != v.Recovery.StartedAt ||
			r.NationalList > has.NationalList ||
			has.NeedsHead(r.Own) ||
			r.Own.Leaves > has.Leaves {
			names = append(names, p.Name)
		}
	}

	return names
}

func (h handler) copy(c *route.Call) error {
	var in api.MirrorCopy
	if err := c.ReadJSON(h.ListBodies, list.MaxBytes, &in); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(c.R.Context(), route.ProposeTimeout)
	defer cancel()

	r := h.tracker.cfg.Registry
	if err := takeCopy(ctx, r, &in); err != nil {
		return err
	}

	if err := r.Linearize(ctx); err != nil { // a follower may not show the copy yet
		return err
	}

	return h.grant(c, r.View())
}

// takeCopy has the registry accept or stage a copy. It stages only leaves that provably continue
// the stored ones, so a mirror cannot obstruct the fetch from another source.
func takeCopy(ctx context.Context, r Registry, in *api.MirrorCopy) error {
	v := r.View()
	if v.Recovery == nil {
		return trust.Refuse(state.Conflict, "the cluster is not recovering")
	}

	if len(in.NationalList) > 0 {
		return r.AcceptNational(ctx, [][]byte{in.NationalList})
	}

	_, own, err := v.Member(v.LocalProvince)
	if err != nil {
		return err
	}

	u := registry.Update{Province: v.LocalProvince, Head: in.Head, List: in.TrustList}
	log := own.MissingLog
	if len(in.Head) > 0 || log == nil {
		h, err := head.Read(in.Head)
		if err != nil {
			return err
		}

		log = &h.Log
		u.FirstLeafIndex = h.Log.Size
		if len(in.Leaves) == 0 {
			return r.AcceptUpdate(ctx, u)
		}
	}

	s := statuslog.Subtree{
		Level:  uint(min(in.Level, statuslog.MaxLevel+1)),
		Index:  in.Index,
		Leaves: in.Leaves,
		Path:   in.Path,
	}
	before, err := s.Verify(log.Size, log.Root)
	if err != nil {
		return err
	}

	switch stored := storedLog(own); {
	case stored.Size != s.Start(): // another source was faster
		return nil
	case stored.Root != before.Root():
		return trust.Refuse(trust.RootMismatch, "the mirror's log of %s does not start with the %d stored leaves",
			v.LocalProvince, stored.Size)
	}

	u.FirstLeafIndex = s.Start()
	u.Leaves = s.Leaves
	if len(in.Head) > 0 && s.End() == log.Size {
		return r.AcceptUpdate(ctx, u)
	}

	return r.StageLeaves(ctx, u)
}

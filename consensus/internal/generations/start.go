package generations

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// Start calls submit, which must propose doc, and waits until its generation is in force or rejected. It returns an index at which
// the generation is in force.
func Start(ctx context.Context, source *state.Source, doc *compaction.Document, submit func() (state.Reply, error)) (index uint64, err error) {
	for {
		if _, err := awaitNext(ctx, source, doc, func(n *registry.NextGeneration) bool { return n != nil && n.InForce }); err != nil {
			return 0, err // the previous compaction must be swept first
		}
		reply, err := submit()
		if err == nil {
			err = source.WaitApplied(ctx, reply.Index)
		}
		if err != nil {
			return 0, err
		}
		now, err := awaitNext(ctx, source, doc, func(n *registry.NextGeneration) bool {
			return n != nil && n.Statement == doc.Digest && n.Refusal == nil
		})
		if err != nil {
			return 0, err
		}
		p := now.Provinces[doc.Province]
		switch {
		case p == nil:
			return 0, trust.Refuse(trust.UnknownProvince, "%s is no longer in the national list", doc.Province)
		case p.Compaction != nil && p.Compaction.Digest == doc.Digest:
			return now.Applied, nil
		case p.Next != nil && p.Next.Statement == doc.Digest && p.Next.Refusal != nil:
			return 0, p.Next.Refusal
		}
		// The log or the trust list changed during the build. Try again.
	}
}

// awaitNext waits until doc's generation is in force or waits returns false. It returns the last view.
func awaitNext(ctx context.Context, source *state.Source, doc *compaction.Document, waits func(*registry.NextGeneration) bool) (*registry.View, error) {
	var last *registry.View
	err := source.Wait(ctx, func(v *registry.View) bool {
		last = v
		p := v.Provinces[doc.Province]
		return p == nil || p.Compaction != nil && p.Compaction.Digest == doc.Digest || !waits(p.Next)
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: generation %d of the log of %s is still being built: %v", state.ErrBusy, doc.New.Generation, doc.Province, err)
	}
	return last, err
}

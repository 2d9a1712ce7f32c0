package lists

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// earlierStatements returns the compaction statements before the one that started generation, as many as are stored and fit in a line.
// A site that missed several compactions applies them in order.
func (h *Handler) earlierStatements(p trust.Province, generation uint64) (all [][]byte, err error) {
	for size := 0; generation > 1; {
		generation--
		raw, err := h.cfg.Bundles.Compaction(p, generation)
		if err != nil {
			return nil, err
		}
		if size += len(raw); raw == nil || size > bundle.MaxEarlierBytes {
			break
		}
		all = append([][]byte{raw}, all...)
	}
	return all, nil
}

// followCompactions advances the stored log of a province to the generation of l. Leaves missing from the stored generation appear in
// the newest one, at an index lowered by the number of dropped leaves; those in l are staged under their old index. It returns false if
// later lines are needed first.
func (h *Handler) followCompactions(ctx context.Context, l *bundle.Update, held *registry.Province) (followed bool, err error) {
	next, err := statementsAfter(l, held)
	if err != nil {
		return false, err
	}
	for u := l.Registry(); len(next) > 0; next = next[1:] {
		u.Compaction = next[0].Raw
		err := h.cfg.Bundles.AdoptCompaction(ctx, u)
		if refusal, refused := trust.AsRefusal(err); refused && refusal.Code == trust.Incomplete {
			if last := next[len(next)-1]; len(next) > 1 && held.Head != nil && held.Head.Issued <= last.HistoryFrom {
				u.Compaction = last.Raw // offline for longer than the retention time: the missing leaves may have been dropped
				return true, h.cfg.Bundles.AdoptCompaction(ctx, u)
			}
			var all bool
			if all, err = h.stageOld(ctx, u, held, next, err); err != nil || !all {
				return false, err
			}
			err = h.cfg.Bundles.AdoptCompaction(ctx, u)
		}
		if err != nil {
			return false, err
		}
		held = h.Source.View().Provinces[l.Province]
	}
	return true, nil
}

// statementsAfter returns the statements of l that follow the stored generation. If no leaves are stored, it returns only the last.
func statementsAfter(l *bundle.Update, held *registry.Province) (next []*compaction.Document, err error) {
	for _, raw := range append(l.Earlier[:len(l.Earlier):len(l.Earlier)], l.Compaction) {
		d, err := compaction.Read(raw)
		if err != nil {
			return nil, err
		}
		if d.New.Generation > held.Log.Generation {
			next = append(next, d)
		}
	}
	if n := len(next); n > 1 && max(held.Log.Size, held.Staged.Size) == 0 {
		next = next[n-1:]
	}
	return next, nil
}

// stageOld stages the leaves of u that fill the gap between the stored log and the log that next[0] compacted. It reports whether the
// gap is closed. If u cannot fill it, the error wraps lacking.
func (h *Handler) stageOld(ctx context.Context, u registry.Update, held *registry.Province, next []*compaction.Document, lacking error) (all bool, err error) {
	have, want, dropped := max(held.Log.Size, held.Staged.Size), next[0].Old.Size, uint64(0)
	for _, d := range next {
		dropped += d.Leaves()
	}
	from := u.From + dropped
	if have >= want || dropped > have || from > have {
		return false, fmt.Errorf("following the log of %s from leaf %d on: %w", u.Province, have, lacking)
	}
	end := min(from+uint64(len(u.Leaves)), want)
	if end <= have {
		return false, nil
	}
	u.Compaction, u.Generation, u.From, u.Leaves = nil, held.Log.Generation, have, u.Leaves[have-from:end-from]
	return end == want, h.cfg.Bundles.StageLeaves(ctx, u)
}

package consensus

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/adopt"
	"github.com/hutong-project/hutong/consensus/internal/generations"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// PlanCompaction returns a statement that drops all eligible leaves from the published part of this province's log, or nil if there are
// none. It reads the whole log. retention is in seconds. Refusals: NotReady, and Malformed for a bad retention.
func (r *Registry) PlanCompaction(retention uint64) (*compaction.Statement, error) {
	d := r.Reading()
	defer d.Close()
	_, p, err := d.View.Member(r.cfg.Own)
	if err != nil {
		return nil, err
	}
	if p.Head == nil || p.List == nil || p.Head.Session != p.Entry.Session || p.Head.Log.Generation != p.Log.Generation {
		return nil, trust.Refuse(trust.NotReady, "%s has not signed a head of session %d and generation %d", p.Code, p.Entry.Session, p.Log.Generation)
	}
	s, err := compaction.Compact(state.StoredLog(d.Store(), p), &p.List.Evaluated().List, p.Head.Log, r.cfg.Now(), retention)
	if err != nil {
		return nil, fmt.Errorf("planning a compaction: %w", err)
	}
	return s, nil
}

// Compact starts the next generation of this province's log from a signed statement, and returns a Raft index at which it is in force.
// Every node checks the statement and builds the generation in the background. A repeated call continues to wait. The same payload with
// other signatures replaces the stored envelope. Refusals: those of package compaction, ForeignProvince and NotReady.
func (r *Registry) Compact(ctx context.Context, raw []byte) (index uint64, err error) {
	doc, err := compaction.Read(raw)
	if err != nil {
		return 0, err
	}
	if index, err = r.startGeneration(ctx, doc, adopt.Compaction{Raw: raw}); err != nil {
		return 0, fmt.Errorf("compacting the log of %s: %w", doc.Province, err)
	}
	return index, nil
}

// AdoptCompaction follows another province into the next generation of its log. u contains the statement, a head of that or a later
// generation, and the pinned list unless it is stored. The stored and staged leaves must cover the compacted part; they are checked and
// rewritten. A cluster without any leaves skips this check. The head itself needs a later AdoptUpdate. The call is idempotent.
// Refusals: those of AdoptUpdate and of package compaction, and Incomplete if leaves of the old generation are missing.
func (r *Registry) AdoptCompaction(ctx context.Context, u registry.Update) error {
	doc, err := compaction.Read(u.Compaction)
	if err == nil && doc.Province != u.Province {
		err = trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", doc.Province, u.Province)
	}
	if err == nil {
		_, err = r.startGeneration(ctx, doc, adopt.ForeignCompaction(adopt.UpdateOf(u)))
	}
	if err != nil {
		return fmt.Errorf("following %s into another generation of its log: %w", u.Province, err)
	}
	return nil
}

// startGeneration submits a request with a statement and waits until its generation is in force or rejected.
func (r *Registry) startGeneration(ctx context.Context, doc *compaction.Document, request any) (index uint64, err error) {
	return generations.Start(ctx, r.Source, doc, func() (state.Reply, error) { return r.submit(ctx, request) })
}

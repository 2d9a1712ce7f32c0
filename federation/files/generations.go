package files

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// followGenerations adopts compaction statements until the held log is in the generation that the head pins.
func (j *job) followGenerations(ctx context.Context) error {
	held, target := j.held(), j.head.Log.Generation
	if target == 0 || held.Compaction != nil && held.Log.Generation == target {
		return nil
	}
	if held.Log.Size == 0 && held.Staged.Size > 0 { // a first download was interrupted, and its next leaves may have been dropped
		if err := j.cfg.Registry.StageLeaves(ctx, j.update); err != nil {
			return err
		}
	}
	last, err := j.statement(ctx, target)
	if err != nil {
		return err
	}
	// The last statement suffices without leaves, and after an absence longer than the retention time.
	first := min(held.Log.Generation+1, target)
	if held.Log.Size == 0 || held.Head != nil && held.Head.Issued <= last.HistoryFrom {
		first = target
	}
	var next []*compaction.Document
	for generation := first; generation < target; generation++ {
		doc, err := j.statement(ctx, generation)
		if err != nil {
			return err
		}
		next = append(next, doc)
	}
	for next = append(next, last); len(next) > 0; next = next[1:] {
		update := j.update
		update.Compaction = next[0].Raw
		err := j.cfg.Registry.AdoptCompaction(ctx, update)
		if refusalCode(err) == trust.Incomplete {
			if err = j.stageOld(ctx, j.held(), next); err == nil {
				err = j.cfg.Registry.AdoptCompaction(ctx, update)
			}
		}
		if err != nil {
			return fmt.Errorf("following the log into generation %d: %w", next[0].New.Generation, err)
		}
	}
	return nil
}

// statement returns the signed statement that started a generation up to the head's.
func (j *job) statement(ctx context.Context, generation uint64) (*compaction.Document, error) {
	back := j.head.Log.Generation - generation
	if back >= uint64(len(j.Statements)) {
		return nil, trust.Refuse(trust.Incomplete, "the upstream lacks the statement that started generation %d of the log", generation)
	}
	raw, err := fetchDocument(ctx, j, j.Statements[len(j.Statements)-1-int(back)])
	if err != nil {
		return nil, err
	}
	doc, err := compaction.Read(raw)
	if err != nil {
		return nil, err
	}
	if doc.New.Generation != generation {
		return nil, trust.Refuse(trust.DigestMismatch, "compaction into generation %d, want %d", doc.New.Generation, generation)
	}
	return doc, doc.CheckSigned(j.held().Entry)
}

// stageOld stages the leaves that the held generation lacks, up to the size that next[0] compacted. A compaction drops only older
// leaves, so the head's log has them, at indexes that are lower by the number of dropped leaves.
func (j *job) stageOld(ctx context.Context, held *registry.Province, next []*compaction.Document) error {
	have, want, dropped := max(held.Log.Size, held.Staged.Size), next[0].Old.Size, uint64(0)
	for _, s := range next {
		dropped += s.Leaves()
	}
	if have >= want || dropped > have || want-dropped > j.head.Log.Size {
		return trust.Refuse(trust.Incomplete, "the log is held up to %d, %d leaves were compacted", have, want)
	}
	run := j.update
	run.Generation, run.From = held.Log.Generation, have
	if err := j.download(ctx, j.remote(), &run, have-dropped, want-dropped); err != nil {
		return err
	}
	return j.stage(ctx, &run)
}

// renewStatement adopts another copy of the held statement, which new list keys may have signed. The followers of this registry need it.
// A failure does not hold up the head.
func (j *job) renewStatement(ctx context.Context) {
	held := j.held().Compaction
	if held == nil || len(j.Statements) == 0 || !j.due(j.Statements[len(j.Statements)-1]) {
		return
	}
	offered := j.Statements[len(j.Statements)-1]
	j.noteChecked(offered)
	if offered == sm3.Sum(held.Raw) || held.CheckSigned(j.held().Entry) == nil {
		return
	}
	doc, err := j.statement(ctx, j.head.Log.Generation)
	if err == nil && doc.Digest == held.Digest {
		update := j.update
		update.Compaction = doc.Raw
		err = j.cfg.Registry.AdoptCompaction(ctx, update)
	}
	if err != nil {
		j.cfg.Logger.Info("the current list keys have not signed the held compaction statement", "province", j.code, "error", err)
	}
}

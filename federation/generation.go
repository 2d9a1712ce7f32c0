package federation

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// maxGenerations bounds the generations that one fetch follows. Each requires a signature of the list keys and a day of retention.
const maxGenerations = 64

// followGenerations adopts compaction statements until the held log is in the generation that c pins. A compaction drops only leaves
// older than the retention time, so missing leaves of an old generation are fetched from the newest one and staged at their old
// indexes.
func (f *fetcher) followGenerations(ctx context.Context, c *candidate, update registry.Update, entry *national.Province) error {
	target := c.doc.Log.Generation
	var next []*compaction.Document // from the statement that ends the held generation to the target's
	for range maxGenerations {
		_, held := lookup(f.registry, entry.Code)
		if target == 0 || held != nil && held.Compaction != nil && held.Log.Generation == target {
			return nil
		}
		first := target // one statement suffices if no leaves are held
		if held != nil && max(held.Log.Size, held.Staged.Size) > 0 {
			first = held.Log.Generation + 1
		}
		if first > target {
			return nil // the head's checks report the error
		}
		if len(next) == 0 && first < target && held.Head != nil {
			// After an absence longer than the retention time the newest statement suffices. It may be the only one under current keys.
			last, err := f.fetchCompaction(ctx, c, entry, target)
			if err != nil {
				return err
			}
			if held.Head.Issued <= last.HistoryFrom {
				first, next = target, []*compaction.Document{last}
			}
		}
		var err error
		if next, err = f.statements(ctx, c, entry, next, first, target); err != nil {
			return err
		}
		update.Compaction = next[0].Raw
		err = f.registry.AdoptCompaction(ctx, update)
		switch last := next[len(next)-1]; {
		case refusalCode(err) != trust.Incomplete || held == nil:
		case len(next) > 1 && held.Head != nil && held.Head.Issued <= last.HistoryFrom:
			// After an absence longer than the retention time the missing leaves may have been dropped.
			update.Compaction = last.Raw
			err = f.registry.AdoptCompaction(ctx, update)
		default:
			if err = f.stageOld(ctx, c, update, entry, held, next); err == nil {
				err = f.registry.AdoptCompaction(ctx, update)
			}
		}
		if err != nil {
			return fmt.Errorf("following %s into generation %d of its log: %w", entry.Code, next[0].New.Generation, err)
		}
		f.log.Info("followed a province into another generation of its log", "province", entry.Code,
			"generation", next[0].New.Generation, "dropped", next[0].Leaves(), "of", next[0].Old.Size, "history_from", next[0].HistoryFrom)
	}
	return fmt.Errorf("following %s into generation %d of its log: more than %d generations", entry.Code, target, maxGenerations)
}

// A signedStatement is a statement that has enough signatures under a national entry.
type signedStatement struct {
	doc   *compaction.Document
	entry *national.Province
}

// renewStatement replaces the held statement if the province has replaced the list keys that signed it. A province that has lost its data
// gets the statement back only from its peers, and files for mirrors contain it. The head is adopted even if its source has no better copy.
func (f *fetcher) renewStatement(ctx context.Context, c *candidate, update registry.Update, entry *national.Province) {
	_, held := lookup(f.registry, entry.Code)
	if held == nil || held.Compaction == nil {
		return
	}
	quota, have := f.quota(entry.Code), signedStatement{held.Compaction, entry}
	if quota.signed == have || update.List == nil && time.Now().Before(quota.nextStatement) {
		return
	}
	if have.doc.CheckSigned(entry) == nil {
		quota.signed = have
		return
	}
	quota.nextStatement = time.Now().Add(copyInterval)
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	doc, err := f.statementFrom(ctx, c.source, entry, have.doc.New.Generation)
	if err == nil && doc.Digest == have.doc.Digest {
		update.Compaction = doc.Raw
		err = f.registry.AdoptCompaction(ctx, update)
	}
	if err != nil {
		f.log.Info("the current list keys have not signed the held compaction statement", "province", entry.Code, "error", err)
	}
}

// statements returns the statements that start the generations first to last. It fetches those that are not in have.
func (f *fetcher) statements(ctx context.Context, c *candidate, entry *national.Province, have []*compaction.Document, first, last uint64) ([]*compaction.Document, error) {
	for len(have) > 0 && have[0].New.Generation < first {
		have = have[1:]
	}
	if last-first >= maxGenerations {
		return nil, fmt.Errorf("following %s from generation %d to %d of its log: want at most %d steps", entry.Code, first, last, maxGenerations)
	}
	for generation := first + uint64(len(have)); generation <= last; generation++ {
		doc, err := f.fetchCompaction(ctx, c, entry, generation)
		if err != nil {
			return nil, err
		}
		have = append(have, doc)
	}
	return have, nil
}

// fetchCompaction returns the first valid statement that a source has.
func (f *fetcher) fetchCompaction(ctx context.Context, c *candidate, entry *national.Province, generation uint64) (*compaction.Document, error) {
	return firstValid(ctx, f, "compaction statement", c, entry, func(source peer.ID) (*compaction.Document, error) {
		return f.statementFrom(ctx, source, entry, generation)
	})
}

func (f *fetcher) statementFrom(ctx context.Context, source peer.ID, entry *national.Province, generation uint64) (*compaction.Document, error) {
	request := &wire.CompactionRequest{Province: entry.Code, Generation: generation}
	var reply wire.CompactionResponse
	if err := f.net.Request(ctx, source, wire.CompactionProtocol, request, &reply); err != nil {
		return nil, err
	}
	if len(reply.Statement) == 0 {
		return nil, fmt.Errorf("asking %s for a compaction: %w", source, ErrNotHeld)
	}
	f.report.fetched("compaction", len(reply.Statement))
	return checkCompaction(reply.Statement, entry, generation)
}

func checkCompaction(raw []byte, entry *national.Province, generation uint64) (*compaction.Document, error) {
	doc, err := compaction.Read(raw)
	if err != nil {
		return nil, err
	}
	if doc.New.Generation != generation {
		return nil, trust.Refuse(trust.DigestMismatch, "compaction into generation %d of the log of %s, want %d", doc.New.Generation, entry.Code, generation)
	}
	return doc, doc.CheckSigned(entry)
}

// stageOld fetches and stages the missing leaves of the held generation, up to the size that next[0] compacted. Their indexes in the
// newest log are lower by the number of dropped leaves.
func (f *fetcher) stageOld(ctx context.Context, c *candidate, update registry.Update, entry *national.Province, held *registry.Province, next []*compaction.Document) error {
	have, want := max(held.Log.Size, held.Staged.Size), next[0].Old.Size
	dropped := uint64(0)
	for _, s := range next {
		dropped += s.Leaves()
	}
	if have >= want || dropped > have || want-dropped > c.doc.Log.Size {
		return trust.Refuse(trust.Incomplete, "the log of %s is held up to %d, %d leaves were compacted", entry.Code, have, want)
	}
	update.Compaction, update.Generation = nil, held.Log.Generation
	job := &catchUp{fetcher: f, update: update, log: c.doc.Log, held: registry.LogInfo{Size: have - dropped}, until: want - dropped, shift: dropped}
	_, err := job.run(ctx, f.net.Sources(entry, c.source))
	return err
}

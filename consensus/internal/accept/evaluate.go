package accept

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// listEvaluator evaluates one trust list at a time, to leave the other cores free. It caches the
// findings, because several nodes forward the same list and commands are retried.
type listEvaluator struct {
	sem        chan struct{}                 // full while a list is being evaluated
	cache      map[findingsKey]list.Findings // guarded by sem
	cacheOrder []findingsKey                 // keys of cache, oldest first
}

// A findingsKey identifies a list and the inputs of its evaluation.
type findingsKey struct{ listDigest, inputDigest trust.Digest }

// maxCachedFindings is the size of the cache. It exceeds the number of provinces.
const maxCachedFindings = 64

// evaluate returns the findings for a trust list under a national list.
func (e *listEvaluator) evaluate(
	ctx context.Context,
	doc *list.Document,
	entry *national.Province,
	nationalList *national.Document,
) (list.Findings, error) {
	select {
	case e.sem <- struct{}{}:
		defer func() { <-e.sem }()
	case <-ctx.Done():
		return list.Findings{}, fmt.Errorf("%w: another trust list is being evaluated: %v", state.ErrBusy, ctx.Err())
	}

	key := findingsKey{doc.Digest, list.InputDigest(entry, nationalList.Roots)}
	if findings, ok := e.cache[key]; ok {
		findings.ListKeysRevoked = doc.CheckSignersListed(entry) != nil // copies of one list differ in their signatures
		return findings, nil
	}

	findings := list.ComputeFindings(doc, entry, nationalList.Roots)
	if len(e.cacheOrder) == maxCachedFindings {
		delete(e.cache, e.cacheOrder[0])
		e.cacheOrder = e.cacheOrder[1:]
	}

	e.cache[key] = findings
	e.cacheOrder = append(e.cacheOrder, key)
	return findings, nil
}

// EvaluateNewList computes everything that the state machine needs to know about a trust list.
// verifiedIndexes holds the indexes of the stored leaves that verify under the list's new keys. A
// hostile list can take seconds here, but does not delay other writes. After
// state.ErrCountInProgress, repeating the call resumes the work.
func (v *Verifier) EvaluateNewList(
	ctx context.Context,
	tx *state.ReadTx,
	province *registry.Province,
	doc *list.Document,
	verifiedIndexes []uint64,
) (*state.ListMetadata, error) {
	findings, err := v.listEvaluator.evaluate(ctx, doc, province.Entry, tx.View.National)
	if err != nil {
		return nil, err
	}

	metadata := &state.ListMetadata{Facts: *state.NewListFacts(doc, findings)}
	if province.List != nil {
		metadata.PreviousDigest = province.List.Digest
		if metadata.PreviousDigest == doc.Digest {
			return metadata, nil
		}

		if err := recordOmissions(tx, province, doc, metadata); err != nil {
			return nil, err
		}

		// The state machine refuses a list that does not follow the stored one. Anybody can replay
		// such a list, and counting under it would discard the progress made for the real
		// successor.
		isSuccessor := metadata.Facts.Summary.CheckFollows(&province.List.Summary) == nil
		if !isSuccessor {
			return metadata, nil
		}
	}

	progress, _ := v.countProgressByProvince.LoadOrStore(province.Code, new(state.CountProgress))
	metadata.LeafCount, err = progress.(*state.CountProgress).Count(
		tx.StoreReader(),
		province,
		&metadata.Facts,
		verifiedIndexes,
	)
	if err != nil {
		return nil, fmt.Errorf("counting the log of %s under trust list %d: %w", province.Code, doc.Number, err)
	}

	// counting the leaves in the state machine would block all writes
	if metadata.LeafCount == nil && province.Log.Size > 0 && !province.IsLocal {
		return nil, trust.Refuse(
			trust.TooCostly,
			"too many leaves of the log of %s would not count under its trust list %d",
			province.Code, doc.Number,
		)
	}

	return metadata, nil
}

// RetryWhileCounting retries a request that carries a trust list until the log is counted under
// that list or ctx is done. Each attempt has its own time limits and reads the newest state.
func RetryWhileCounting(ctx context.Context, attempt func() (state.Reply, error)) error {
	for {
		_, err := attempt()
		if !errors.Is(err, state.ErrCountInProgress) || ctx.Err() != nil {
			return err
		}
	}
}

// recordOmissions records in metadata what doc omits from the list in force, and from the last list
// that omitted nothing.
func recordOmissions(
	tx *state.ReadTx,
	province *registry.Province,
	doc *list.Document,
	metadata *state.ListMetadata,
) error {
	storedList, err := list.Read(province.List.ReadRaw())
	if err != nil {
		if corruptionErr := province.List.CorruptionErr(); corruptionErr != nil {
			err = corruptionErr
		}

		return fmt.Errorf("reading the trust list of %s: %v", province.Code, err)
	}

	if refusal, hasOmissions := trust.AsRefusal(doc.CheckKeepsHistory(storedList)); hasOmissions {
		metadata.OmittedFromPrevious = refusal.Detail
	}

	lastCompleteList := storedList
	if province.DroppedEntries != "" {
		raw, err := state.LastCompleteList(tx.StoreReader(), province.Code)
		if err != nil {
			return err
		}

		if lastCompleteList, err = list.Read(raw); err != nil {
			return fmt.Errorf("reading an earlier trust list of %s: %v", province.Code, err)
		}
	}

	if refusal, hasOmissions := trust.AsRefusal(doc.CheckKeepsHistory(lastCompleteList)); hasOmissions {
		metadata.OmittedFromComplete = fmt.Sprintf(
			"trust list %d against %d: %s",
			doc.Number,
			lastCompleteList.Number,
			refusal.Detail,
		)
		metadata.LastCompleteList = lastCompleteList.Digest
		metadata.SubjectKeyDropped = doc.CheckKeepsSubjectKeys(&lastCompleteList.List) != nil
	}

	return nil
}

// reevaluateLists re-evaluates the trust lists that nationalList affects or puts back in force.
func (v *Verifier) reevaluateLists(
	ctx context.Context,
	tx *state.ReadTx,
	nationalList *national.Document,
) (results []state.UpdatedFindings, err error) {
	for _, province := range tx.View.ProvinceCodes() {
		storedList := tx.View.Provinces[province].List
		var doc *list.Document
		entry, isListed := nationalList.Province(province)
		switch {
		case !isListed:
		case entry.InCompromisedEpoch():
			if doc, err = state.PinnedList(tx.StoreReader(), entry); err != nil {
				return nil, err
			}
		case storedList != nil && storedList.InputDigest != list.InputDigest(entry, nationalList.Roots):
			if doc, err = list.Read(storedList.ReadRaw()); err != nil {
				if corruptionErr := storedList.CorruptionErr(); corruptionErr != nil {
					err = corruptionErr
				}

				return nil, fmt.Errorf("reading the trust list of %s: %v", province, err)
			}
		}

		if doc == nil {
			continue
		}

		findings, err := v.listEvaluator.evaluate(ctx, doc, entry, nationalList)
		if err != nil {
			return nil, err
		}

		// The indexes of all lists would not fit into a command.
		if storedList != nil && storedList.Digest == doc.Digest {
			findings = findings.WithoutIndex()
		}

		results = append(results, state.UpdatedFindings{Province: province, ListDigest: doc.Digest, Findings: findings})
	}

	return results, nil
}

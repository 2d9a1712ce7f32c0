package home

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/base/slots"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/relay"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statement"
)

const (
	// maxFilesInMemory limits the files that a Home is fetching or checking, or that wait for the
	// network link. Each can have query.MaxFileBytes.
	maxFilesInMemory = 64
	// codeSpendingTime is the time that a file must leave for spending the holder's code.
	codeSpendingTime = 500 * time.Millisecond
)

var (
	// storeFileLimits is one store's part of maxFilesInMemory. The rest remains for the other stores
	// if that store hangs.
	storeFileLimits = slots.Limits{SharedSlots: 40, MaxSlots: 40, MaxWaiters: 512, MaxWait: 4 * time.Second}
	// transitLimits bounds the bytes of the files that are on their way to each province. Without it,
	// files would share a slow link equally, and all time out.
	transitLimits = slots.Limits{SharedSlots: 128 << 20, MaxSlots: 2 << 20, MaxWaiters: 64, MaxWait: 5 * time.Second}
)

// answerCopy fetches and checks a licence's file, and then waits for room on the network link. The
// caller spends the holder's code only afterwards, so no refusal wastes the code.
func (r *responder) answerCopy(ctx context.Context) (query.Answer, error) {
	if r.home.bytesInTransit.IsOverloaded(r.lane()) { // spares the store
		return query.Answer{}, refusal.ErrHomeBusy
	}

	cred, err := r.loadRequestedCredential(ctx)
	if err != nil {
		return query.Answer{}, err
	}

	store := r.storeOf(cred)
	switch {
	case r.query.Until <= r.cfg.Now():
		return query.Answer{}, refusal.ErrCopyExpiryPassed
	case cred.isNotInForce():
		return query.Answer{}, refusal.ErrNotInForce
	case cred.storeRecordErr != nil && cred.LocalNumber() != "": // only the record has such a licence's status
		return query.Answer{}, cred.storeRecordErr
	case store == nil:
		return query.Answer{}, refusal.ErrNoStore
	case cred.Status == query.StatusUnknown:
		r.logRefusedFile(cred, fmt.Errorf("the licence's status is unknown (%s)", cmp.Or(cred.Reason, "stale")))
		return query.Answer{}, refusal.ErrStatusUnclear
	}

	release := store.fileSlots.Acquire(ctx, r.lane())
	if release == nil {
		return query.Answer{}, refusal.ErrHomeBusy
	}

	defer release()

	if r.home.filesInMemory.Acquire(ctx, 1) != nil {
		return query.Answer{}, refusal.ErrHomeBusy
	}

	defer r.home.filesInMemory.Release(1)

	answer, err := r.fetchFile(ctx, cred)
	r.reportFileCheck(cred, err)
	if err != nil {
		return query.Answer{}, err
	}

	return answer, r.waitForLink(ctx, len(answer.File))
}

// fetchFile returns the answer with the file of cred, if the requester may have that file.
func (r *responder) fetchFile(ctx context.Context, cred credentialWithStatus) (query.Answer, error) {
	if cred.LocalNumber() != "" && !r.mayHaveOriginal {
		return query.Answer{}, originalNotAllowed(errors.New("a licence without an identifier has no copies"))
	}

	q := r.query
	answer, err := r.askStore(ctx, cred, query.Query{Operation: query.OpCopy, Format: q.Format, Until: q.Until})
	if err != nil {
		return query.Answer{}, err
	}

	licenceNames := query.SearchResult{Identifier: cred.Text()}
	if cred.storeRecord != nil {
		licenceNames.LocalName = cred.storeRecord.LocalName()
	}

	answer = query.Answer{Outcome: query.Answered, File: answer.File, Found: []query.SearchResult{licenceNames}}
	file, err := r.home.fileChecker.Check(ctx, q, &answer)
	if err != nil {
		return query.Answer{}, err
	}

	answer.Found = r.namesForRequester(licenceNames, file)
	if file.IsOriginal() {
		err = r.checkOriginal(ctx, cred, file)
	}

	return answer, err
}

// namesForRequester returns those of a licence's names that the requesting node needs to check file.
func (r *responder) namesForRequester(licenceNames query.SearchResult, file *copies.File) []query.SearchResult {
	isAskedByLocalName := r.requestedName.LocalNumber() != ""
	switch {
	case isAskedByLocalName && file.HasLocalNumber():
		// In a query by local name, the requester compares the file only with Identifier.
		return []query.SearchResult{{Identifier: licenceNames.LocalName}}
	case isAskedByLocalName:
		return []query.SearchResult{{Identifier: licenceNames.Identifier}}
	case file.HasLocalNumber():
		return []query.SearchResult{licenceNames}
	}

	return nil
}

func originalNotAllowed(notCopyErr error) error {
	return refusal.ErrOriginalNotAllowed.ForFile(fmt.Errorf("the permission for originals is missing: %w", notCopyErr))
}

// checkOriginal makes the checks of an original that only the home province can make.
func (r *responder) checkOriginal(ctx context.Context, cred credentialWithStatus, file *copies.File) error {
	if !r.mayHaveOriginal {
		return originalNotAllowed(file.NotCopyErr)
	}

	// A file that names no licence stays valid after its licence is revoked, so the record decides.
	record, err := r.fetchFields(ctx, cred)
	switch {
	case err != nil:
		return err
	case query.IsNotInForce(record.Status):
		return refusal.ErrNotInForce
	case record.Status != query.StatusActive:
		return refusal.ErrStatusUnclear.ForFile(errors.New("the store does not report the licence as active"))
	}

	if err := file.CompareWithRecord(cred.holders(record.Fields), record.Fields[dialect.FieldNumber]); err != nil {
		return refusal.ErrWrongFile.ForFile(err)
	}

	return r.checkLink(cred, file.LinkedLicence)
}

// checkLink refuses a file that its authority has linked to a different licence. link may be nil. A
// connector's licence key contradicts nothing, because only the connector knows what it stands for.
func (r *responder) checkLink(cred credentialWithStatus, link *trust.Subject) error {
	if link == nil || statement.IsLicenceKey(link) {
		return nil
	}

	subjects, err := r.cfg.credentialSubjects(r.cfg.Registry.View().Provinces[r.cfg.LocalProvince], cred.Text())
	if err != nil {
		return err
	}

	if !slices.Contains(subjects, *link) {
		return refusal.ErrWrongFile.ForFile(errors.New("the status log links the file to a different licence"))
	}

	return nil
}

// waitForLink reserves room on the network link to the requesting province, until the answer has
// arrived there.
func (r *responder) waitForLink(ctx context.Context, fileBytes int) error {
	if r.query.From == r.cfg.LocalProvince {
		return nil
	}

	if deadline, ok := ctx.Deadline(); ok {
		var cancel func()
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-codeSpendingTime))
		defer cancel()
	}

	if ctx.Err() != nil {
		return refusal.ErrHomeBusy
	}

	release := r.home.bytesInTransit.AcquireN(ctx, r.lane(), fileBytes)
	if release == nil {
		return refusal.ErrHomeBusy
	}

	relay.AfterDelivery(ctx, release)
	return nil
}

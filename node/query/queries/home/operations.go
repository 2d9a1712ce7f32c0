package home

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Limits on a holder's credentials of one type.
const (
	maxCredentialsFound    = 256
	maxCredentialsCompared = 8 // each comparison costs a call to the store
)

func (r *responder) answerStatus(ctx context.Context) (query.Answer, error) {
	cred, err := r.loadRequestedCredential(ctx)
	if err != nil {
		return query.Answer{}, err
	}

	status, err := r.fetchStatus(ctx, cred)
	return query.Answer{Outcome: query.Answered, Status: status}, err
}

// fetchStatus returns the status of a credential according to both the log and its store.
func (r *responder) fetchStatus(ctx context.Context, cred credentialWithStatus) (string, error) {
	if cred.isNotInForce() {
		return cred.Status, nil
	}

	a, err := r.askStore(ctx, cred, query.Query{Operation: query.OpStatus})
	if err == nil {
		cred, err = r.lookupStatusWithFields(ctx, cred, a.Fields)
	}

	return cred.MergeStoreStatus(a.Status), err
}

// lookupStatusWithFields looks c up again using the fields, if any, that a store speaking a dialect
// has returned. The fields supply the credential's dates.
func (r *responder) lookupStatusWithFields(
	ctx context.Context,
	c credentialWithStatus,
	fields map[string]string,
) (credentialWithStatus, error) {
	switch {
	case !c.needsStoreCall() || len(fields) == 0:
		return c, nil
	case fields[dialect.FieldIdentifier] != c.Text():
		return c, r.rejectAnswer(r.storeOf(c), "the fields belong to a different licence")
	}

	return r.lookupStatus(ctx, verdict.StoreRecord{Fields: fields}, c.Text())
}

// fetchFields returns all fields of a credential, after checking that they belong to that
// credential.
func (r *responder) fetchFields(ctx context.Context, cred credentialWithStatus) (query.Answer, error) {
	answer, err := r.askStore(ctx, cred, query.Query{Operation: query.OpInfo})
	if err == nil {
		if cred, err = r.lookupStatusWithFields(ctx, cred, answer.Fields); err != nil {
			return query.Answer{}, err
		}
	}

	if errors.Is(err, refusal.ErrNotFound) && cred.isNotInForce() { // some stores deny that a revoked licence exists
		err = nil
	}

	status := cred.MergeStoreStatus(answer.Status)
	mayBeOutOfForce := cred.Status == query.StatusUnknown || query.IsNotInForce(answer.Status)
	if err == nil && status == query.StatusUnknown && mayBeOutOfForce {
		// Existing clients do not see the status, and assume that a credential is in force if they
		// get its fields.
		err = refusal.ErrStatusUnclear
	}

	if err == nil && len(answer.Fields) == 0 && !query.IsNotInForce(status) {
		err = r.rejectAnswer(r.storeOf(cred), "the licence has no fields")
	}

	fields := maps.Clone(answer.Fields)
	delete(fields, query.PhotoField) // A photo is sent only in answer to a Code query, where both ends check it.
	return query.Answer{Outcome: query.Answered, Status: status, Fields: fields}, err
}

func (r *responder) answerInfo(ctx context.Context) (query.Answer, error) {
	cred, err := r.loadRequestedCredential(ctx)
	if err != nil {
		return query.Answer{}, err
	}

	a, err := r.fetchFields(ctx, cred)
	if len(r.query.Wanted) > 0 {
		maps.DeleteFunc(a.Fields, func(name, _ string) bool { return !slices.Contains(r.query.Wanted, name) })
	}

	return a, err
}

func (r *responder) answerCompare(ctx context.Context) (query.Answer, error) {
	return r.bestMatch(ctx, r.query.Type, func(cred credentialWithStatus) (query.Match, string, error) {
		if r.query.Type != "" && r.query.Type != cred.Type {
			return query.Different, "", nil
		}

		answer, err := r.askStore(ctx, cred, query.Query{
			Operation: query.OpCompare,
			Type:      cred.Type,
			Holder:    r.query.Holder,
			Fields:    r.query.Fields,
		})
		if errors.Is(err, refusal.ErrNotFound) {
			answer.Match = query.NoRecord
			err = nil
		}

		switch {
		case err != nil:
			return "", "", err
		case answer.Match == "":
			return "", "", r.rejectAnswer(r.storeOf(cred), "the comparison has no result")
		case answer.Match == query.Same:
			cred, err = r.lookupStatusWithFields(ctx, cred, answer.Fields)
			return answer.Match, cred.MergeStoreStatus(answer.Status), err
		case cred.isNotInForce() && answer.Match != query.Different && r.query.Identifier != "":
			// Some stores deny that a revoked licence exists.
			return query.CannotTell, cred.Status, nil
		}

		return answer.Match, "", nil
	})
}

// answerIdentity compares the name in the node, because the GB/T 36906 operation verifyinfo has no
// result for "different".
func (r *responder) answerIdentity(ctx context.Context) (query.Answer, error) {
	return r.bestMatch(ctx, r.cfg.Settings().IdentityType, func(c credentialWithStatus) (query.Match, string, error) {
		a, err := r.fetchFields(ctx, c)
		switch {
		case errors.Is(err, refusal.ErrStatusUnclear), errors.Is(err, refusal.ErrNotFound):
			return query.CannotTell, "", nil // the search did find the number
		case err != nil:
			return "", "", err
		case query.IsNotInForce(a.Status):
			return query.CannotTell, "", nil
		}

		holders := c.holders(a.Fields)
		if names.MatchHolder(query.Holder{Number: r.query.Holder.Number}, holders) == query.Different {
			return "", "", r.rejectAnswer(r.storeOf(c), "the licence belongs to a different holder")
		}

		return names.MatchHolder(r.query.Holder, holders), "", nil
	})
}

// bestMatch compares the credential that the query names or, if it names none, each of the holder's
// credentials of a type, and returns the best match. The compare function returns a match and a
// status.
func (r *responder) bestMatch(
	ctx context.Context,
	credentialType string,
	compare func(credentialWithStatus) (query.Match, string, error),
) (query.Answer, error) {
	best := query.Answer{Outcome: query.Answered, Match: query.NoRecord}
	candidates, err := r.findCandidates(ctx, credentialType)
	if errors.Is(err, refusal.ErrNotInForce) {
		best.Match = query.CannotTell
	} else if err != nil && !errors.Is(err, refusal.ErrNotFound) {
		return best, err
	}

	worstToBest := []query.Match{query.NoRecord, query.CannotTell, query.Different, query.Same}
	for i, c := range candidates {
		if i == maxCredentialsCompared {
			return query.Answer{Outcome: query.Answered, Match: query.CannotTell}, nil
		}

		match, status, err := compare(c)
		if err != nil && i > 0 { // a failure here reveals that the first credential differs, so it must count as a miss
			return query.Answer{Outcome: query.Answered, Match: query.CannotTell}, nil
		} else if err != nil {
			return best, err
		}

		if slices.Index(worstToBest, match) >= slices.Index(worstToBest, best.Match) {
			best.Match = match
			best.Status = status
		}

		if match == query.Same && !query.IsNotInForce(status) {
			break
		}
	}

	return best, nil
}

// findCandidates returns the credential that the query names or, if it names none, the holder's
// credentials of a type.
func (r *responder) findCandidates(ctx context.Context, credentialType string) ([]credentialWithStatus, error) {
	if r.query.Identifier == "" {
		holder := query.Holder{Number: r.query.Holder.Number, NumberType: r.query.Holder.NumberType}
		creds, err := r.findByHolder(ctx, credentialType, holder)
		r.recordUsageOf(creds...)
		return creds, err
	}

	cred, err := r.loadRequestedCredential(ctx)
	if err != nil {
		return nil, err
	}

	return []credentialWithStatus{cred}, nil
}

// explainMiss replaces a miss with a refusal if a defect in the query explains the miss. This
// happens only after the store has been asked, because some offices have issued numbers with a
// wrong check character.
func explainMiss(q *query.Query, a query.Answer, err error) (query.Answer, error) {
	switch isNotFound := errors.Is(err, refusal.ErrNotFound) || a.Match == query.NoRecord; {
	case (isNotFound || a.Match == query.Different) && names.HasInvalidNumber(q.Holder):
		return query.Answer{}, refusal.ErrBadIdentityNumber
	case isNotFound && q.Operation == query.OpSearch && names.IsAmbiguous(q.Holder.Name):
		return query.Answer{}, refusal.ErrNameUnclear
	}

	return a, err
}

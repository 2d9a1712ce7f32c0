package home

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// answerSearch lists a holder's credentials of one type. The holder's name is compared in the node,
// because CertShare cannot carry a name and other stores compare names byte for byte.
func (r *responder) answerSearch(ctx context.Context) (answer query.Answer, err error) {
	holder := r.query.Holder
	creds, err := r.findByHolder(ctx, r.query.Type, query.Holder{Number: holder.Number, NumberType: holder.NumberType})
	if holder.Name != "" && mayRequireName(err) {
		creds, err = r.findByNameAndNumber(ctx)
	}

	r.recordUsageOf(creds...) // the holder also sees an attempt under a wrong name
	if err == nil && holder.Name != "" {
		creds, answer.Match, err = r.filterByName(ctx, creds)
	}

	if err != nil {
		return query.Answer{}, err
	}

	r.recordUsageOf(creds...)

	var inForce, unclear, notInForce []query.SearchResult
	for i, cred := range creds {
		canCallStore := len(creds) > 1 && i < maxCredentialsCompared
		switch status := r.statusForSorting(ctx, cred, canCallStore); {
		case query.IsNotInForce(status):
			notInForce = append(notInForce, cred.searchResult)
		case status == query.StatusUnknown:
			unclear = append(unclear, cred.searchResult)
		default:
			inForce = append(inForce, cred.searchResult)
		}
	}

	answer.Outcome = query.Answered
	answer.Found = slices.Concat(inForce, unclear, notInForce) // some clients read only the first result
	return answer, nil
}

// statusForSorting returns the status of a credential that a search found, or "" if nothing is known
// against it. A dialect's search reports no status, so that costs a call to the store.
func (r *responder) statusForSorting(ctx context.Context, cred credentialWithStatus, canCallStore bool) string {
	if cred.needsStoreCall() && !canCallStore {
		return cred.Status
	}

	status, err := r.fetchStatus(ctx, cred)
	if err != nil { // the search itself has succeeded
		return query.StatusUnknown
	}

	return status
}

// mayRequireName reports whether a store may have refused a search because the name was missing.
func mayRequireName(err error) bool {
	r, isRefusal := errors.AsType[*refusal.Error](err)
	return isRefusal && (*r == *refusal.ErrStoreRefused || r.Outcome == query.Malformed)
}

// findByNameAndNumber searches a store that requires the holder's name. A "not found" from that
// store may mean that the name is wrong, so misses are limited per number and per name.
func (r *responder) findByNameAndNumber(ctx context.Context) (creds []credentialWithStatus, _ error) {
	limiterQuery := query.Query{
		Operation: opSearchWithName,
		From:      r.query.From,
		Authority: r.query.Authority,
		Type:      r.query.Type,
		Holder:    r.query.Holder,
	}
	_, err := r.home.guessLimiter.run(
		ctx,
		&limiterQuery,
		func(ctx context.Context) (_ query.Answer, err error) {
			creds, err = r.findByHolder(ctx, r.query.Type, r.query.Holder)
			return query.Answer{}, err
		},
	)

	return creds, err
}

// filterByName returns the candidates that are not held under a different name, or else
// refusal.ErrNotFound. The match is CannotTell if the name on a remaining credential could not
// be compared, and is empty otherwise. The name amounts to a guess about the number, so the limits
// on comparisons apply.
func (r *responder) filterByName(
	ctx context.Context,
	candidates []credentialWithStatus,
) (matchingCreds []credentialWithStatus, match query.Match, _ error) {
	limiterQuery := query.Query{
		Operation: query.OpCompare,
		From:      r.query.From,
		Authority: r.query.Authority,
		Holder:    r.query.Holder,
	}
	_, err := r.home.guessLimiter.run(ctx, &limiterQuery, func(ctx context.Context) (a query.Answer, _ error) {
		for i, cred := range candidates {
			holderMatch, err := r.compareHolder(ctx, cred, i < maxCredentialsCompared)
			if err != nil {
				return a, err
			}

			// A withheld name tells the requester nothing, so it is not a miss.
			if holderMatch != "" && a.Match != query.Same {
				a.Match = holderMatch
			}

			if holderMatch == "" || names.IsSearchHit(r.query.Holder.Name, holderMatch) {
				matchingCreds = append(matchingCreds, cred)
				if holderMatch != query.Same {
					match = query.CannotTell
				}
			}
		}

		return a, nil
	})

	switch {
	case err != nil:
		return nil, "", err
	case len(matchingCreds) == 0:
		return nil, "", refusal.ErrNotFound
	}

	return matchingCreds, match, nil
}

// compareHolder compares the query's holder with the holders of a credential that was found by
// number. The match is empty if the store withholds the name, or if getting the name requires a
// call to the store and canCallStore is false.
func (r *responder) compareHolder(
	ctx context.Context,
	cred credentialWithStatus,
	canCallStore bool,
) (query.Match, error) {
	if cred.needsStoreCall() && !canCallStore {
		return "", nil
	}

	a, err := r.fetchFields(ctx, cred)
	switch name := a.Fields[dialect.FieldHolderName]; {
	case err != nil && !refusal.IsFinal(err):
		return "", err
	case err != nil && !errors.Is(err, refusal.ErrStatusUnclear), name == "", names.IsMasked(name):
		return "", nil
	}

	return r.clientOf(r.storeOf(cred)).matchFoundHolder(cred.holders(a.Fields)), nil
}

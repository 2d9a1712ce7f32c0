package queries

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// findByHolder searches all stores for a holder's credentials of one type and adds them to the
// responder's credentials. It returns errNotFound if there are none, and errNotInForce if a store
// withholds them because of their status. It fails if any store fails, because a partial result
// would be mistaken for a complete one.
func (r *responder) findByHolder(
	ctx context.Context,
	credentialType string,
	holder query.Holder,
) (results []query.SearchResult, err error) {
	noResultsErr := errNoStore
	for _, s := range r.home.storesForType(credentialType) {
		storeResults, err := r.findInStore(ctx, s, credentialType, holder)
		results = append(results, storeResults...)
		switch {
		case errors.Is(err, errNotInForce):
			noResultsErr = errNotInForce
		case err != nil && !errors.Is(err, errNotFound):
			return nil, err
		case len(results) > maxCredentialsFound:
			return nil, r.rejectAnswer(s, "the search has too many results")
		case noResultsErr == errNoStore:
			noResultsErr = errNotFound
		}
	}

	if len(results) == 0 {
		return nil, noResultsErr
	}

	return results, nil
}

// findInStore searches under each form of the holder's number, because a store may keep one licence
// under the old number and another under the new number.
func (r *responder) findInStore(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (results []query.SearchResult, withheldErr error) {
	find := r.findViaDialect
	if s.Adapter != nil {
		find = r.findViaAdapter
	}

	initialCredCount := len(r.credentials)
	for i, spelling := range names.HolderSpellings(holder) {
		spellingResults, err := find(ctx, s, credentialType, spelling)
		switch {
		case err == nil, errors.Is(err, errNotFound):
		case errors.Is(err, errNotInForce):
			withheldErr = err
		case i > 0 && isFinalRefusal(err) && len(r.credentials) == initialCredCount+len(results):
			// Some stores accept only one form of the number.
		default:
			return nil, err
		}

		// The identity card that is in force has the newest number.
		if results = append(results, spellingResults...); len(results) > 0 && r.query.Operation == query.OpIdentity {
			break
		}
	}

	return results, withheldErr
}

// hasCredential reports whether the credential was already found under another form of the number.
func (r *responder) hasCredential(id string) bool {
	return slices.ContainsFunc(r.credentials, func(c credentialWithStatus) bool { return c.Text() == id })
}

func (r *responder) findViaDialect(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (results []query.SearchResult, _ error) {
	a, err := r.askDialect(ctx, s, query.Query{Operation: query.OpSearch, Type: credentialType, Holder: holder})
	if len(a.Found) == 0 && query.IsNotInForce(a.Status) {
		return nil, errNotInForce
	}

	for i, f := range a.Found {
		l, _, err := identifier.ParseLicence(f.Identifier)
		if err != nil || l.Type != credentialType {
			return nil, r.rejectAnswer(s, "a search result has a malformed identifier or a different type")
		}

		if i == maxCredentialsFound {
			return nil, r.rejectAnswer(s, "the search has too many results")
		}

		if r.home.storeForLicence(l.Type, l.Issuer) != s || r.hasCredential(l.Text()) {
			continue
		}

		if err := r.addCredential(ctx, f.Identifier); err != nil {
			return nil, err
		}

		results = append(results, f)
	}

	return results, err
}

func (r *responder) findViaAdapter(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (results []query.SearchResult, _ error) {
	licences, err := r.askAdapter(ctx, s, adapter.FindRequest{Type: credentialType, Holder: holder})
	for _, licence := range licences {
		if !names.IsSearchHit(holder.Name, licence.MatchHolder(holder)) || r.hasCredential(licence.Names()[0]) {
			continue
		}

		c, err := r.lookupRecordStatus(ctx, &licence)
		if err != nil {
			return nil, err
		}

		r.credentials = append(r.credentials, c)
		results = append(
			results,
			query.SearchResult{
				Identifier: c.Text(),
				LocalName:  licence.LocalName(),
				Name:       licence.Fields[dialect.FieldTitle],
			},
		)
	}

	return results, err
}

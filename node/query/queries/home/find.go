package home

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// loadRequestedCredential returns the credential that the query names, with its store's record. Call
// it only if the requester is entitled to the answer. If the status log knows the credential, the
// store's error is saved for askStore, because the log alone may be enough to answer the query.
func (r *responder) loadRequestedCredential(ctx context.Context) (credentialWithStatus, error) {
	record, err := r.fetchStoreRecord(ctx, r.requestedName)
	switch {
	case record == nil && r.requested == nil:
		return credentialWithStatus{}, err
	case record == nil:
		cred := *r.requested
		cred.storeRecordErr = err
		return cred, nil
	}

	cred, err := r.lookupRecordStatus(ctx, record)
	if err == nil {
		r.recordUsageOf(cred) // the record may add a second name
	}

	return cred, err
}

// fetchStoreRecord returns the record of a licence. It returns nil if the licence's store has no
// records; see storeClient.findByName.
func (r *responder) fetchStoreRecord(ctx context.Context, name identifier.Name) (*adapter.Licence, error) {
	stores := []*limitedStore{r.home.storeForLicence(name.Type, name.Issuer)}
	if name.Issuer == "" {
		stores = r.home.storesForType(name.Type)
	}

	if len(stores) == 0 || stores[0] == nil {
		return nil, refusal.ErrNoStore
	}

	if name.LocalNumber() != "" {
		stores = slices.DeleteFunc(stores, func(s *limitedStore) bool { return !s.Settings.LocalNumbers })
		if len(stores) == 0 {
			return nil, refusal.ErrNoLocalNumbers
		}
	}

	var licences []adapter.Licence
	for _, s := range stores {
		storeLicences, hasRecords, err := r.clientOf(s).findByName(ctx, name)
		if err != nil || !hasRecords {
			return nil, err
		}

		licences = append(licences, storeLicences...)
	}

	switch len(licences) {
	case 0:
		return nil, refusal.ErrNotFound
	case 1:
		return &licences[0], nil
	}

	return nil, refusal.ErrIssuerNeeded
}

// findByHolder searches all stores for a holder's credentials of one type. It returns refusal.ErrNotFound if
// there are none, and refusal.ErrNotInForce if a store withholds them because of their status. It fails if
// any store fails, because a partial result would be mistaken for a complete one. The credentials
// that come with an error are only for the usage records.
func (r *responder) findByHolder(
	ctx context.Context,
	credentialType string,
	holder query.Holder,
) (creds []credentialWithStatus, _ error) {
	noResultsErr := refusal.ErrNoStore
	for _, s := range r.home.storesForType(credentialType) {
		storeCreds, err := r.findInStore(ctx, s, credentialType, holder)
		creds = append(creds, storeCreds...)
		switch {
		case errors.Is(err, refusal.ErrNotInForce):
			noResultsErr = refusal.ErrNotInForce
		case err != nil && !errors.Is(err, refusal.ErrNotFound):
			return creds, err
		case len(creds) > maxCredentialsFound:
			return creds, r.rejectAnswer(s, "the search has too many results")
		case noResultsErr == refusal.ErrNoStore:
			noResultsErr = refusal.ErrNotFound
		}
	}

	if len(creds) == 0 {
		return nil, noResultsErr
	}

	return creds, nil
}

// findInStore searches under each form of the holder's number, because a store may keep one licence
// under the old number and another under the new number.
func (r *responder) findInStore(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (creds []credentialWithStatus, withheldErr error) {
	for i, spelling := range names.HolderSpellings(holder) {
		countBefore := len(creds)
		foundCreds, err := r.clientOf(s).findByHolder(ctx, credentialType, spelling)
		for _, found := range foundCreds {
			if !slices.ContainsFunc(creds, func(c credentialWithStatus) bool { return c.Text() == found.Text() }) {
				creds = append(creds, found)
			}
		}

		switch {
		case err == nil, errors.Is(err, refusal.ErrNotFound):
		case errors.Is(err, refusal.ErrNotInForce):
			withheldErr = err
		case i > 0 && refusal.IsFinal(err) && len(creds) == countBefore:
			// Some stores accept only one form of the number.
		default:
			return creds, err
		}

		// The identity card that is in force has the newest number.
		if len(creds) > 0 && r.query.Operation == query.OpIdentity {
			break
		}
	}

	return creds, withheldErr
}

package home

import (
	"cmp"
	"context"
	"slices"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A dialectClient is the storeClient for GB/T 36906 and CertShare. Such a store has no records, so
// each question costs a call.
type dialectClient struct {
	*responder
	store *limitedStore
}

func (dialectClient) findByName(context.Context, identifier.Name) ([]adapter.Licence, bool, error) {
	return nil, false, nil
}

func (c dialectClient) findByHolder(
	ctx context.Context,
	credentialType string,
	holder query.Holder,
) (creds []credentialWithStatus, _ error) {
	a, err := c.call(ctx, query.Query{Operation: query.OpSearch, Type: credentialType, Holder: holder})
	if len(a.Found) == 0 && query.IsNotInForce(a.Status) {
		return nil, refusal.ErrNotInForce
	}

	for i, result := range a.Found {
		licence, _, err := identifier.ParseLicence(result.Identifier)
		switch {
		case err != nil || licence.Type != credentialType:
			return creds, c.rejectAnswer(c.store, "a search result has a malformed identifier or a different type")
		case i == maxCredentialsFound:
			return creds, c.rejectAnswer(c.store, "the search has too many results")
		case c.home.storeForLicence(licence.Type, licence.Issuer) != c.store:
			continue
		}

		cred, err := c.lookupStatus(ctx, verdict.StoreRecord{}, result.Identifier)
		if err != nil {
			return creds, err
		}

		cred.searchResult = result
		creds = append(creds, cred)
	}

	return creds, err
}

func (c dialectClient) matchFoundHolder(holders []query.Holder) query.Match {
	// The store matched the number, even if it returns the number masked.
	holders = slices.DeleteFunc(holders, func(h query.Holder) bool {
		return names.CompareNumbers(c.query.Holder.Number, h.Number) == query.Different
	})

	return names.MatchHolder(query.Holder{Name: c.query.Holder.Name}, holders)
}

func (c dialectClient) ask(ctx context.Context, cred credentialWithStatus, q query.Query) (query.Answer, error) {
	q.Identifier = cred.Text()
	return c.call(ctx, q)
}

func (c dialectClient) confirm(ctx context.Context, licence *adapter.Licence) (*adapter.Licence, error) {
	if licence.Identifier == "" {
		return nil, refusal.ErrNoLocalNumbers
	}

	a, err := c.call(ctx, query.Query{Operation: query.OpStatus, Identifier: licence.Names()[0]})
	if err != nil && !refusal.IsFinal(err) {
		return nil, err
	}

	if licence.Status == query.StatusActive || query.IsNotInForce(a.Status) {
		licence.Status = cmp.Or(a.Status, query.StatusUnknown) // some stores deny that a revoked licence exists
	}

	return licence, nil
}

// call sends a query to a store on the requester's behalf. It returns any outcome other than
// "answered" as an error.
func (c dialectClient) call(ctx context.Context, q query.Query) (answer query.Answer, err error) {
	q.ID = c.query.ID
	q.Time = c.query.Time
	q.From = c.query.From
	q.Home = c.query.Home
	q.Authority = c.query.Authority
	q.AuthorityName = c.query.AuthorityName
	q.Purpose = c.query.Purpose
	q.Clerk = c.query.Clerk
	q.Matter = c.query.Matter
	q.Case = c.query.Case

	kind := lookupCall
	if q.Operation == query.OpCopy {
		kind = fileCall
	}

	err = c.callStore(ctx, c.store, kind, func() error {
		answer = c.store.DialectClient.Ask(ctx, q)
		return answer.StoreErr
	})

	switch checkErr := answer.Check(); {
	case err != nil && answer.Outcome == "": // the store was not called
		return query.Answer{}, err
	case checkErr != nil:
		return query.Answer{}, c.rejectAnswer(c.store, checkErr.Error())
	case answer.Outcome == query.NotFound:
		return query.Answer{}, refusal.ErrNotFound
	case answer.Outcome != query.Answered:
		return query.Answer{}, &refusal.Error{Outcome: answer.Outcome, Reason: answer.Reason}
	}

	return answer, nil
}

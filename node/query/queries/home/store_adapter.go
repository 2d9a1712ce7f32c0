package home

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// An adapterClient is the storeClient for docs/formats/adapter.md. Such a store returns whole records,
// so only a file costs a second call.
type adapterClient struct {
	*responder
	store *limitedStore
}

func (c adapterClient) findByName(ctx context.Context, name identifier.Name) ([]adapter.Licence, bool, error) {
	req := adapter.FindRequest{Type: name.Type, Authority: name.Issuer, LocalNumber: name.LocalNumber()}
	if req.LocalNumber == "" {
		req.Identifier = name.Text()
	}

	licences, err := c.find(ctx, req)
	return licences, true, err
}

func (c adapterClient) findByHolder(
	ctx context.Context,
	credentialType string,
	holder query.Holder,
) (creds []credentialWithStatus, _ error) {
	licences, err := c.find(ctx, adapter.FindRequest{Type: credentialType, Holder: holder})
	for _, licence := range licences {
		if !names.IsSearchHit(holder.Name, licence.MatchHolder(holder)) {
			continue
		}

		cred, err := c.lookupRecordStatus(ctx, &licence)
		if err != nil {
			return creds, err
		}

		cred.searchResult = query.SearchResult{
			Identifier: cred.Text(),
			LocalName:  licence.LocalName(),
			Name:       licence.Fields[dialect.FieldTitle],
		}
		creds = append(creds, cred)
	}

	return creds, err
}

func (c adapterClient) matchFoundHolder(holders []query.Holder) query.Match {
	return names.MatchHolder(c.query.Holder, holders)
}

func (c adapterClient) ask(ctx context.Context, cred credentialWithStatus, q query.Query) (_ query.Answer, err error) {
	record := cred.storeRecord
	answer := query.Answer{Outcome: query.Answered, Status: record.Status}
	switch q.Operation {
	case query.OpInfo:
		answer.Fields = record.AllFields()
	case query.OpCompare:
		answer.Match = record.Compare(q.Holder, q.Fields)
	case query.OpCopy:
		answer.File, err = c.download(ctx, record)
	}

	return answer, err
}

func (c adapterClient) download(ctx context.Context, record *adapter.Licence) ([]byte, error) {
	if query.IsNotInForce(record.Status) {
		return nil, refusal.ErrNotInForce
	}

	var resp adapter.CopyResponse
	err := c.callStore(ctx, c.store, fileCall, func() (err error) {
		if resp, err = c.store.Adapter.Copy(ctx, adapter.NewCopyRequest(&c.query, record)); err != nil {
			return err
		}

		return resp.Check()
	})

	return resp.File, err
}

func (c adapterClient) confirm(ctx context.Context, licence *adapter.Licence) (*adapter.Licence, error) {
	name, _ := identifier.ParseName(licence.Names()[0]) // already validated
	record, err := c.fetchStoreRecord(ctx, name)
	if err != nil && !errors.Is(err, refusal.ErrNotFound) {
		return nil, err
	}

	isUnknownName := func(name string) bool { return !slices.Contains(record.Names(), name) }
	isPossibleHolder := func(h query.Holder) bool { return record.MatchHolder(h) != query.Different }
	if record == nil || slices.ContainsFunc(licence.Names(), isUnknownName) ||
		!slices.ContainsFunc(licence.Holders, isPossibleHolder) {
		return nil, nil
	}

	if licence.Status != query.StatusActive && !query.IsNotInForce(record.Status) {
		record.Status = licence.Status
	}

	return record, nil
}

// find validates and returns the licences that an adapter finds, omitting those that belong
// to another store.
func (c adapterClient) find(ctx context.Context, req adapter.FindRequest) (_ []adapter.Licence, err error) {
	var resp adapter.FindResponse
	req.Usage = adapter.UsageOf(&c.query)
	err = c.callStore(ctx, c.store, lookupCall, func() (err error) {
		if resp, err = c.store.Adapter.Find(ctx, req); err != nil {
			return err
		}

		if err := resp.Check(&req); err != nil {
			return err
		}

		return adapter.CheckLocalNumbers(resp.Licences, c.store.Settings.LocalNumbers)
	})
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(resp.Licences, func(l adapter.Licence) bool {
		return c.home.storeForLicence(l.Type, l.Authority) != c.store
	}), nil
}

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

// find adds a holder's credentials of one type, from all stores, to the concerns. It returns
// errNotFound if there are none, and errNotInForce if a store withholds them because of their
// status. If one store fails, so does find: a part would pass for the whole.
func (in *inquiry) find(
	ctx context.Context,
	credentialType string,
	holder query.Holder,
) (all []query.Found, err error) {
	none := errNoStore
	for _, s := range in.home.storesOf(credentialType) {
		found, err := in.findInStore(ctx, s, credentialType, holder)
		all = append(all, found...)
		switch {
		case errors.Is(err, errNotInForce):
			none = errNotInForce
		case err != nil && !errors.Is(err, errNotFound):
			return nil, err
		case len(all) > maxFound:
			return nil, errStoreAnswer
		case none == errNoStore:
			none = errNotFound
		}
	}

	if len(all) == 0 {
		return nil, none
	}

	return all, nil
}

// findInStore asks under each spelling of the number, because a store may keep one licence under
// the old number and another under the new.
func (in *inquiry) findInStore(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (all []query.Found, none error) {
	find := in.findInDialect
	if s.Adapter != nil {
		find = in.findInAdapter
	}

	before := len(in.concerns)
	for i, form := range names.Spellings(holder) {
		found, err := find(ctx, s, credentialType, form)
		switch r, refused := errors.AsType[*refusal](err); {
		case err == nil, r == errNotFound:
		case r == errNotInForce:
			none = err
		case i > 0 && refused && r.outcome != query.TryLater && len(in.concerns) == before+len(all):
			// some stores accept only one spelling
		default:
			return nil, err
		}

		// the card in force has the newest number
		if all = append(all, found...); len(all) > 0 && in.q.Operation == query.Identity {
			break
		}
	}

	return all, none
}

// has reports whether an earlier spelling has found the credential.
func (in *inquiry) has(id string) bool {
	return slices.ContainsFunc(in.concerns, func(c loggedCredential) bool { return c.Text() == id })
}

func (in *inquiry) findInDialect(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (all []query.Found, _ error) {
	a, err := in.askDialect(ctx, s, query.Query{Operation: query.Search, Type: credentialType, Holder: holder})
	if len(a.Found) == 0 && query.IsNotInForce(a.Status) {
		return nil, errNotInForce
	}

	for i, f := range a.Found {
		l, _, err := identifier.ParseLicence(f.Identifier)
		if err != nil || l.Type != credentialType || i == maxFound {
			return nil, errStoreAnswer
		}

		if in.home.storeOf(l.Type, l.Issuer) != s || in.has(l.Text()) {
			continue
		}

		if err := in.concern(ctx, f.Identifier); err != nil {
			return nil, err
		}

		all = append(all, f)
	}

	return all, err
}

func (in *inquiry) findInAdapter(
	ctx context.Context,
	s *limitedStore,
	credentialType string,
	holder query.Holder,
) (all []query.Found, _ error) {
	found, err := in.askAdapter(ctx, s, adapter.FindRequest{Type: credentialType, Holder: holder})
	for _, l := range found {
		if !names.IsSearchHit(holder.Name, l.HeldBy(holder)) || in.has(l.Names()[0]) {
			continue
		}

		c, err := in.lookUpRecord(ctx, &l)
		if err != nil {
			return nil, err
		}

		in.concerns = append(in.concerns, c)
		all = append(all, query.Found{Identifier: c.Text(), LocalName: l.LocalName(), Name: l.Fields[dialect.Title]})
	}

	return all, err
}

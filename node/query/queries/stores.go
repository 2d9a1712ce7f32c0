package queries

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/slots"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// How many queries of one province wait for a store whose calls are all in use, and for how long.
const (
	maxWaiting = 512
	maxWait    = 2 * time.Second
)

// A Store is one of the province's licence stores. It has either a Dialect or an Adapter.
type Store struct {
	Settings config.Store
	Dialect  Answerer // GB/T 36906 or CertShare
	Adapter  adapter.Adapter
}

// A limitedStore shares a store's maxCalls among the requesting provinces.
type limitedStore struct {
	Store
	calls *slots.Pool
}

func limited(stores []Store) (all []*limitedStore) {
	for _, s := range stores {
		n := s.Settings.CallLimit()
		all = append(all, &limitedStore{
			s,
			slots.New(slots.Limits{Shared: n, Most: n, Waiting: maxWaiting, Wait: maxWait}),
		})
	}

	return all
}

// storeOf returns the one store that keeps a licence, or nil. Both names of a licence lead to the
// same store.
func (h *Home) storeOf(credentialType, issuer string) *limitedStore {
	for _, s := range h.stores {
		if s.Settings.Covers(credentialType, issuer) {
			return s
		}
	}

	return nil
}

// storesOf returns the stores that keep some issuer's licences of a type.
func (h *Home) storesOf(credentialType string) []*limitedStore {
	return slices.DeleteFunc(slices.Clone(h.stores), func(s *limitedStore) bool {
		keeps := func(issuer string) bool { return h.storeOf(credentialType, issuer) == s }
		return !keeps("") && !slices.ContainsFunc(s.Settings.Authorities, keeps)
	})
}

// call makes one call to a store within its limit, and turns an adapter's error into a refusal.
func (in *inquiry) call(ctx context.Context, s *limitedStore, do func() error) error {
	leave := s.calls.Enter(ctx, in.q.From)
	if leave == nil {
		return errStoreBusy
	}

	defer leave()

	err := do()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, adapter.ErrNotOffered):
		return errNoSuchCall
	case !errors.Is(err, context.Canceled):
		in.cfg.Logger.Warn("a call to the licence store failed",
			"store", s.Settings.Name, "operation", in.q.Operation, "error", err)
	}

	switch {
	case errors.Is(err, adapter.ErrBadResponse):
		return errStoreAnswer
	case errors.Is(err, adapter.ErrRefused):
		return errStoreRefused
	}

	return errStoreDown
}

// askDialect sends a store a query in the requester's name. It returns any outcome but "answered"
// as an error.
func (in *inquiry) askDialect(ctx context.Context, s *limitedStore, q query.Query) (a query.Answer, err error) {
	q.ID = in.q.ID
	q.Time = in.q.Time
	q.From = in.q.From
	q.Home = in.q.Home
	q.Authority = in.q.Authority
	q.Purpose = in.q.Purpose
	q.Clerk = in.q.Clerk
	q.Matter = in.q.Matter
	q.Case = in.q.Case
	err = in.call(ctx, s, func() error {
		a = s.Dialect.Ask(ctx, q)
		return nil
	})

	switch {
	case err != nil:
		return query.Answer{}, err
	case a.Check() != nil:
		return query.Answer{}, errStoreAnswer
	case a.Outcome == query.NotFound:
		return query.Answer{}, errNotFound
	case a.Outcome != query.Answered:
		return query.Answer{}, &refusal{a.Outcome, a.Reason}
	}

	return a, nil
}

// askAdapter returns the checked licences that an adapter finds, without those that another store
// keeps.
func (in *inquiry) askAdapter(
	ctx context.Context,
	s *limitedStore,
	r adapter.FindRequest,
) (_ []adapter.Licence, err error) {
	var found adapter.FindResponse
	r.Usage = adapter.UseOf(&in.q)
	err = in.call(ctx, s, func() (err error) {
		if found, err = s.Adapter.Find(ctx, r); err != nil {
			return err
		}

		if err := found.Check(&r); err != nil {
			return err
		}

		return adapter.CheckLocalNumbers(found.Licences, s.Settings.LocalNumbers)
	})
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(found.Licences, func(l adapter.Licence) bool {
		return in.home.storeOf(l.Type, l.Authority) != s
	}), nil
}

// recordOf returns an adapter's record of a licence. It returns nil if the licence's store speaks a
// dialect.
func (in *inquiry) recordOf(ctx context.Context, n identifier.Name) (*adapter.Licence, error) {
	stores := []*limitedStore{in.home.storeOf(n.Type, n.Issuer)}
	if n.Issuer == "" {
		stores = in.home.storesOf(n.Type)
	}

	if len(stores) == 0 || stores[0] == nil {
		return nil, errNoStore
	}

	r := adapter.FindRequest{Type: n.Type, Authority: n.Issuer, LocalNumber: n.LocalNumber()}
	if r.LocalNumber == "" {
		r.Identifier = n.Text()
		if stores[0].Adapter == nil {
			return nil, nil
		}
	} else {
		stores = slices.DeleteFunc(stores, func(s *limitedStore) bool { return !s.Settings.LocalNumbers })
		if len(stores) == 0 {
			return nil, errNoLocalNumbers
		}
	}

	var all []adapter.Licence
	for _, s := range stores {
		found, err := in.askAdapter(ctx, s, r)
		if err != nil {
			return nil, err
		}

		all = append(all, found...)
	}

	switch len(all) {
	case 0:
		return nil, errNotFound
	case 1:
		return &all[0], nil
	}

	return nil, errIssuerNeeded
}

// identify fetches the record of the credential that the query names, and looks it up in the status
// log. Call it only for a requester who may have the answer. A failure is kept
// for askStore, because the log alone may settle the query.
func (in *inquiry) identify(ctx context.Context) error {
	if in.q.Identifier == "" {
		return nil
	}

	record, err := in.recordOf(ctx, in.name)
	if record == nil {
		if len(in.concerns) == 0 {
			return err
		}

		in.concerns[0].lacking = err
		return nil
	}

	c, err := in.lookUpRecord(ctx, record)
	if err == nil {
		in.concerns = []loggedCredential{c}
	}

	return err
}

// askStore answers a query about one credential from its record, or else sends it to the
// credential's store.
func (in *inquiry) askStore(ctx context.Context, c loggedCredential, q query.Query) (a query.Answer, err error) {
	s := in.home.storeOf(c.Type, c.Issuer)
	l := c.record
	q.Identifier = c.Text()
	switch {
	case c.lacking != nil:
		return a, c.lacking
	case s == nil:
		return a, errNoStore
	case s.Adapter == nil:
		return in.askDialect(ctx, s, q)
	}

	a = query.Answer{Outcome: query.Answered, Status: l.Status}
	switch q.Operation {
	case query.Info:
		a.Fields = l.AllFields()
	case query.Compare:
		a.Match = l.Compare(q.Holder, q.Fields)
	case query.Copy:
		if query.IsNotInForce(l.Status) {
			return query.Answer{}, errNotInForce
		} else if l.Identifier == "" { // no requester could check the copy
			return query.Answer{}, errNoSuchCall
		}

		err = in.call(ctx, s, func() error {
			f, err := s.Adapter.Copy(ctx, adapter.CopyRequest{
				Usage:      adapter.UseOf(&in.q),
				Identifier: c.Text(),
				Format:     q.Format,
				Cause:      copies.CauseOf(&in.q),
				Until:      q.Until,
			})
			a.File = f.File
			return err
		})
	}

	return a, err
}

// resolveCode asks the store of a pattern, once, what a code shows. For a good code it adds the
// licences to the concerns. Each has a record, and c.With(c.record.Status) is its status.
func (in *inquiry) resolveCode(ctx context.Context, pattern string, code []byte) (adapter.CodeState, error) {
	i := slices.IndexFunc(in.home.stores, func(s *limitedStore) bool {
		return slices.Contains(s.Settings.Patterns, pattern)
	})
	if i < 0 {
		return "", errNoResolver
	}

	s := in.home.stores[i]
	var r adapter.Resolution
	err := in.call(ctx, s, func() (err error) {
		r, err = s.Adapter.Resolve(ctx, adapter.ResolveRequest{Usage: adapter.UseOf(&in.q), Pattern: pattern, Code: code})
		if err != nil {
			return err
		}

		if err := r.Check(); err != nil {
			return err
		}

		return adapter.CheckLocalNumbers(r.Licences, s.Settings.LocalNumbers)
	})
	if err != nil {
		return "", err
	}

	shown := make([]loggedCredential, len(r.Licences))
	for i := range r.Licences {
		if shown[i], err = in.shown(ctx, s, &r.Licences[i]); err != nil {
			return "", err
		}
	}

	in.concerns = append(in.concerns, shown...)
	return r.State, nil
}

// shown looks up a licence that a resolver returned. If another store keeps it, only that store
// knows all its names and its status.
func (in *inquiry) shown(ctx context.Context, resolver *limitedStore, l *adapter.Licence) (loggedCredential, error) {
	switch owner := in.home.storeOf(l.Type, l.Authority); {
	case owner == nil || owner == resolver:
	case owner.Adapter == nil && l.Identifier != "":
		a, err := in.askDialect(ctx, owner, query.Query{Operation: query.Status, Identifier: l.Names()[0]})
		if r, ok := errors.AsType[*refusal](err); ok && r.outcome == query.TryLater {
			return loggedCredential{}, err
		}

		if l.Status == query.StatusActive || query.IsNotInForce(a.Status) {
			l.Status = cmp.Or(a.Status, query.StatusUnknown) // some stores deny that a revoked licence exists
		}
	default:
		name, _ := identifier.ParseName(l.Names()[0]) // checked
		kept, err := in.recordOf(ctx, name)
		if err != nil && !errors.Is(err, errNotFound) {
			return loggedCredential{}, err
		}

		other := func(name string) bool { return !slices.Contains(kept.Names(), name) }
		same := func(h query.Holder) bool { return kept.HeldBy(h) != query.Different }
		if kept == nil || slices.ContainsFunc(l.Names(), other) || !slices.ContainsFunc(l.Holders, same) {
			return loggedCredential{}, errStoreAnswer
		}

		if l.Status != query.StatusActive && !query.IsNotInForce(kept.Status) {
			kept.Status = l.Status
		}

		l = kept
	}

	c, err := in.lookUpRecord(ctx, l)
	if errors.Is(err, errWrongHome) {
		err = errStoreAnswer
	}

	return c, err
}

package queries

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Limits on a holder's credentials of one type.
const (
	maxFound    = 256
	maxCompared = 8 // each costs a call to the store
)

func (in *inquiry) status(ctx context.Context) (query.Answer, error) {
	if err := in.identify(ctx); err != nil {
		return query.Answer{}, err
	}

	c := in.concerns[0]
	if c.barred() {
		return query.Answer{Outcome: query.Answered, Status: c.Status}, nil
	}

	a, err := in.askStore(ctx, c, query.Query{Operation: query.Status})
	if err == nil {
		c, err = in.completed(ctx, c, a.Fields)
	}

	return query.Answer{Outcome: query.Answered, Status: c.MergeStoreStatus(a.Status)}, err
}

// completed looks c up again with the fields that a store of a dialect has returned, if any. They
// add its dates.
func (in *inquiry) completed(
	ctx context.Context,
	c loggedCredential,
	fields map[string]string,
) (loggedCredential, error) {
	switch {
	case c.record != nil || len(fields) == 0:
		return c, nil
	case fields[fieldIdentifier] != c.Text():
		return c, errStoreAnswer
	}

	return in.lookUp(ctx, verdict.StoreRecord{Fields: fields}, c.Text())
}

// fields returns all fields of a credential, after checking that they name it.
func (in *inquiry) fields(ctx context.Context, c loggedCredential) (query.Answer, error) {
	a, err := in.askStore(ctx, c, query.Query{Operation: query.Info})
	if err == nil {
		if c, err = in.completed(ctx, c, a.Fields); err != nil {
			return query.Answer{}, err
		}
	}

	if errors.Is(err, errNotFound) && c.barred() { // some stores deny that a revoked licence exists
		err = nil
	}

	status := c.MergeStoreStatus(a.Status)
	if err == nil && status == query.StatusUnknown && (c.Status == query.StatusUnknown || query.IsNotInForce(a.Status)) {
		err = errUnclear // existing clients see no status, and take fields for a credential in force
	}

	if err == nil && len(a.Fields) == 0 && !query.IsNotInForce(status) {
		err = errStoreAnswer
	}

	fields := maps.Clone(a.Fields)
	delete(fields, query.PhotoField) // it goes only with a code, where both ends check it
	return query.Answer{Outcome: query.Answered, Status: status, Fields: fields}, err
}

func (in *inquiry) info(ctx context.Context) (query.Answer, error) {
	if err := in.identify(ctx); err != nil {
		return query.Answer{}, err
	}

	a, err := in.fields(ctx, in.concerns[0])
	if len(in.q.Wanted) > 0 {
		maps.DeleteFunc(a.Fields, func(name, _ string) bool { return !slices.Contains(in.q.Wanted, name) })
	}

	return a, err
}

func (in *inquiry) copy(ctx context.Context) (a query.Answer, err error) {
	if err := in.identify(ctx); err != nil {
		return query.Answer{}, err
	}

	q := &in.q
	c := in.concerns[0]
	switch {
	case q.Until <= in.cfg.Now():
		return a, errUntil
	case c.barred():
		return a, errNotInForce
	case c.Status == query.StatusUnknown:
		return a, errUnclear
	}

	if in.home.files.Acquire(ctx, 1) != nil {
		return a, errUnavailable
	}

	defer in.home.files.Release(1)

	if a, err = in.askStore(ctx, c, query.Query{Operation: query.Copy, Format: q.Format, Until: q.Until}); err != nil {
		return a, err
	}

	a = query.Answer{Outcome: query.Answered, Format: q.Format, File: a.File}
	if in.name.LocalNumber() != "" {
		a.Found = []query.Found{{Identifier: c.Text()}}
	}

	return a, in.home.copies.check(ctx, byIdentifier(*q, &a), a.File)
}

func (in *inquiry) compare(ctx context.Context) (query.Answer, error) {
	return in.bestMatch(ctx, in.q.Type, func(c loggedCredential) (query.Match, string, error) {
		if in.q.Type != "" && in.q.Type != c.Type {
			return query.Different, "", nil
		}

		a, err := in.askStore(ctx, c, query.Query{
			Operation: query.Compare,
			Type:      c.Type,
			Holder:    in.q.Holder,
			Fields:    in.q.Fields,
		})
		if errors.Is(err, errNotFound) {
			a.Match = query.NoRecord
			err = nil
		}

		switch {
		case err != nil:
			return "", "", err
		case a.Match == "":
			return "", "", errStoreAnswer
		case a.Match == query.Same:
			c, err = in.completed(ctx, c, a.Fields)
			return a.Match, c.MergeStoreStatus(a.Status), err
		case c.barred() && a.Match != query.Different && in.q.Identifier != "":
			// some stores deny that a revoked licence exists
			return query.CannotTell, c.Status, nil
		}

		return a.Match, "", nil
	})
}

// identity compares the name here, because verifyinfo of GB/T 36906 has no result for "different".
func (in *inquiry) identity(ctx context.Context) (query.Answer, error) {
	return in.bestMatch(ctx, in.cfg.Settings().IdentityType, func(c loggedCredential) (query.Match, string, error) {
		a, err := in.fields(ctx, c)
		switch {
		case errors.Is(err, errUnclear), errors.Is(err, errNotFound): // the search has found the number
			return query.CannotTell, "", nil
		case err != nil:
			return "", "", err
		case c.record != nil && !query.IsNotInForce(a.Status):
			return c.record.HeldBy(in.q.Holder), "", nil
		case query.IsNotInForce(a.Status):
			return query.CannotTell, "", nil
		}

		holders := holdersIn(a.Fields)
		if names.MatchHolder(query.Holder{Number: in.q.Holder.Number}, holders) == query.Different {
			return "", "", errStoreAnswer
		}

		return names.MatchHolder(in.q.Holder, holders), "", nil
	})
}

// bestMatch compares the named credential, or else the holder's credentials of a type. compare
// returns a match and a status.
func (in *inquiry) bestMatch(
	ctx context.Context,
	credentialType string,
	compare func(loggedCredential) (query.Match, string, error),
) (query.Answer, error) {
	best := query.Answer{Outcome: query.Answered, Match: query.NoRecord}
	if in.q.Identifier == "" {
		holder := query.Holder{Number: in.q.Holder.Number, NumberType: in.q.Holder.NumberType}
		if _, err := in.find(ctx, credentialType, holder); errors.Is(err, errNotInForce) {
			best.Match = query.CannotTell
		} else if err != nil && !errors.Is(err, errNotFound) {
			return best, err
		}
	} else if err := in.identify(ctx); err != nil && !errors.Is(err, errNotFound) {
		return best, err
	}

	rank := []query.Match{query.NoRecord, query.CannotTell, query.Different, query.Same}
	for i, c := range in.concerns {
		if i == maxCompared {
			return query.Answer{Outcome: query.Answered, Match: query.CannotTell}, nil
		}

		match, status, err := compare(c)
		if err != nil && i > 0 { // a failure here reveals that the first credential differs, so it must count as a miss
			return query.Answer{Outcome: query.Answered, Match: query.CannotTell}, nil
		} else if err != nil {
			return best, err
		}

		if slices.Index(rank, match) >= slices.Index(rank, best.Match) {
			best.Match = match
			best.Status = status
		}

		if match == query.Same && !query.IsNotInForce(status) {
			break
		}
	}

	return best, nil
}

// explainMiss replaces a miss by the defect of the query that explains it. The store is asked
// first, because some offices have issued numbers with a wrong check character.
func explainMiss(q *query.Query, a query.Answer, err error) (query.Answer, error) {
	switch missed := errors.Is(err, errNotFound) || a.Match == query.NoRecord; {
	case (missed || a.Match == query.Different) && names.HasInvalidNumber(q.Holder):
		return query.Answer{}, errNumber
	case missed && q.Operation == query.Search && names.IsAmbiguous(q.Holder.Name):
		return query.Answer{}, errNameUnclear
	}

	return a, err
}

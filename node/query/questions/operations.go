package questions

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Limits on a holder's credentials of one type.
const (
	maxFound    = 256
	maxCompared = 8 // each costs a call to the store
)

func (in *inquiry) status(ctx context.Context) (ask.Answer, error) {
	if err := in.identify(ctx); err != nil {
		return ask.Answer{}, err
	}
	c := in.concerns[0]
	if c.barred() {
		return ask.Answer{Outcome: ask.Answered, Status: c.Status}, nil
	}
	a, err := in.askStore(ctx, c, ask.Question{Operation: ask.Status})
	if err == nil {
		c, err = in.completed(ctx, c, a.Fields)
	}
	return ask.Answer{Outcome: ask.Answered, Status: c.With(a.Status)}, err
}

// completed looks c up again with the fields that a store of a dialect has returned, if any. They add its dates and its local number.
func (in *inquiry) completed(ctx context.Context, c logged, fields map[string]string) (logged, error) {
	switch {
	case c.record != nil || len(fields) == 0:
		return c, nil
	case fields[fieldIdentifier] != c.Text():
		return c, errStoreAnswer
	}
	return in.lookUp(ctx, verdict.Record{Fields: fields}, c.Text())
}

// fields returns all fields of a credential, after checking that they name it.
func (in *inquiry) fields(ctx context.Context, c logged) (ask.Answer, error) {
	a, err := in.askStore(ctx, c, ask.Question{Operation: ask.Info})
	if err == nil {
		if c, err = in.completed(ctx, c, a.Fields); err != nil {
			return ask.Answer{}, err
		}
	}
	if errors.Is(err, errNotFound) && c.barred() { // some stores deny that a revoked licence exists
		err = nil
	}
	status := c.With(a.Status)
	if err == nil && status == ask.Unknown && (c.Status == ask.Unknown || ask.NotInForce(a.Status)) {
		err = errUnclear // existing clients see no status, and take fields for a credential in force
	}
	if err == nil && len(a.Fields) == 0 && !ask.NotInForce(status) {
		err = errStoreAnswer
	}
	return ask.Answer{Outcome: ask.Answered, Status: status, Fields: maps.Clone(a.Fields)}, err
}

func (in *inquiry) info(ctx context.Context) (ask.Answer, error) {
	if err := in.identify(ctx); err != nil {
		return ask.Answer{}, err
	}
	a, err := in.fields(ctx, in.concerns[0])
	if len(in.q.Wanted) > 0 {
		maps.DeleteFunc(a.Fields, func(name, _ string) bool { return !slices.Contains(in.q.Wanted, name) })
	}
	return a, err
}

func (in *inquiry) copy(ctx context.Context) (a ask.Answer, err error) {
	if err := in.identify(ctx); err != nil {
		return ask.Answer{}, err
	}
	q, c := &in.q, in.concerns[0]
	switch {
	case q.Until <= in.cfg.Now():
		return a, errUntil
	case c.barred():
		return a, errNotInForce
	case c.Status == ask.Unknown:
		return a, errUnclear
	}
	if in.home.files.Acquire(ctx, 1) != nil {
		return a, errUnavailable
	}
	defer in.home.files.Release(1)
	if a, err = in.askStore(ctx, c, ask.Question{Operation: ask.Copy, Format: q.Format, Until: q.Until}); err != nil {
		return a, err
	}
	a = ask.Answer{Outcome: ask.Answered, Format: q.Format, File: a.File}
	if in.name.LocalNumber() != "" {
		a.Found = []ask.Found{{Identifier: c.Text()}}
	}
	return a, in.home.copies.check(ctx, byIdentifier(*q, &a), a.File)
}

func (in *inquiry) compare(ctx context.Context) (ask.Answer, error) {
	return in.bestMatch(ctx, in.q.Type, func(c logged) (ask.Match, string, error) {
		if in.q.Type != "" && in.q.Type != c.Type {
			return ask.Different, "", nil
		}
		a, err := in.askStore(ctx, c, ask.Question{Operation: ask.Compare, Type: c.Type, Holder: in.q.Holder, Fields: in.q.Fields})
		if errors.Is(err, errNotFound) {
			a.Match, err = ask.NoRecord, nil
		}
		switch {
		case err != nil || a.Match == "":
			return "", "", cmp.Or[error](err, errStoreAnswer)
		case a.Match == ask.Same:
			c, err = in.completed(ctx, c, a.Fields)
			return a.Match, c.With(a.Status), err
		case c.barred() && a.Match != ask.Different && in.q.Identifier != "": // some stores deny that a revoked licence exists
			return ask.CannotTell, c.Status, nil
		}
		return a.Match, "", nil
	})
}

// identity compares the name here, because verifyinfo of GB/T 36906 has no result for "different".
func (in *inquiry) identity(ctx context.Context) (ask.Answer, error) {
	return in.bestMatch(ctx, in.cfg.Settings().IdentityType, func(c logged) (ask.Match, string, error) {
		a, err := in.fields(ctx, c)
		switch {
		case errors.Is(err, errUnclear), errors.Is(err, errNotFound): // the search has found the number
			return ask.CannotTell, "", nil
		case err != nil:
			return "", "", err
		case c.record != nil && !ask.NotInForce(a.Status):
			return c.record.HeldBy(in.q.Holder), "", nil
		case ask.NotInForce(a.Status):
			return ask.CannotTell, "", nil
		}
		holders := holdersIn(a.Fields)
		if names.HeldBy(ask.Holder{Number: in.q.Holder.Number}, holders) == ask.Different {
			return "", "", errStoreAnswer
		}
		return names.HeldBy(in.q.Holder, holders), "", nil
	})
}

// bestMatch compares the named credential, or else the holder's credentials of a type. compare returns a match and a status.
func (in *inquiry) bestMatch(ctx context.Context, credentialType string, compare func(logged) (ask.Match, string, error)) (ask.Answer, error) {
	best := ask.Answer{Outcome: ask.Answered, Match: ask.NoRecord}
	if in.q.Identifier == "" {
		holder := ask.Holder{Number: in.q.Holder.Number, NumberType: in.q.Holder.NumberType}
		if _, err := in.find(ctx, credentialType, holder); errors.Is(err, errNotInForce) {
			best.Match = ask.CannotTell
		} else if err != nil && !errors.Is(err, errNotFound) {
			return best, err
		}
	} else if err := in.identify(ctx); err != nil && !errors.Is(err, errNotFound) {
		return best, err
	}
	rank := []ask.Match{ask.NoRecord, ask.CannotTell, ask.Different, ask.Same}
	for i, c := range in.concerns {
		if i == maxCompared {
			return ask.Answer{Outcome: ask.Answered, Match: ask.CannotTell}, nil
		}
		match, status, err := compare(c)
		if err != nil && i > 0 { // a failure here reveals that the first credential differs, so it must count as a miss
			return ask.Answer{Outcome: ask.Answered, Match: ask.CannotTell}, nil
		} else if err != nil {
			return best, err
		}
		if slices.Index(rank, match) >= slices.Index(rank, best.Match) {
			best.Match, best.Status = match, status
		}
		if match == ask.Same && !ask.NotInForce(status) {
			break
		}
	}
	return best, nil
}

// explainMiss replaces a miss by the defect of the question that explains it. The store is asked first, because some offices have issued
// numbers with a wrong check character.
func explainMiss(q *ask.Question, a ask.Answer, err error) (ask.Answer, error) {
	switch missed := errors.Is(err, errNotFound) || a.Match == ask.NoRecord; {
	case (missed || a.Match == ask.Different) && names.Impossible(q.Holder):
		return ask.Answer{}, errNumber
	case missed && q.Operation == ask.Search && names.Doubtful(q.Holder.Name):
		return ask.Answer{}, errNameUnclear
	}
	return a, err
}

package queries

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// search lists a holder's credentials of one type. A name is compared here: CertShare cannot carry
// one, and other stores compare bytes.
func (in *inquiry) search(ctx context.Context) (a query.Answer, err error) {
	holder := in.q.Holder
	found, err := in.find(ctx, in.q.Type, query.Holder{Number: holder.Number, NumberType: holder.NumberType})
	r, ok := errors.AsType[*refusal](err)
	if ok && holder.Name != "" && (r == errStoreRefused || r.outcome == query.Malformed) {
		in.concerns = nil
		found, err = in.findByName(ctx)
	}

	if err == nil && holder.Name != "" {
		found, a.Match, err = in.named(ctx, found)
	}

	if err != nil {
		return query.Answer{}, err
	}

	var ended []query.Found // last, because some clients read only the first
	for i, f := range found {
		if in.concerns[i].barred() {
			ended = append(ended, f)
		} else {
			a.Found = append(a.Found, f)
		}
	}

	a.Outcome = query.Answered
	a.Found = append(a.Found, ended...)
	return a, nil
}

// findByName asks a store that demands the name. Its "not found" may mean a wrong name, so the
// misses about one number are limited.
func (in *inquiry) findByName(ctx context.Context) (found []query.Found, _ error) {
	guess := query.Query{Operation: namedSearch, From: in.q.From, Type: in.q.Type, Holder: in.q.Holder}
	_, err := in.home.guesses.limit(ctx, &guess, func(ctx context.Context) (_ query.Answer, err error) {
		found, err = in.find(ctx, in.q.Type, in.q.Holder)
		return query.Answer{}, err
	})

	return found, err
}

// named removes the credentials that have another name from found and from the concerns. The match
// is CannotTell if the name of a remaining one could not be compared, and otherwise empty. The name
// is a guess about the number, so the limits of comparisons apply.
func (in *inquiry) named(ctx context.Context, found []query.Found) (kept []query.Found, match query.Match, _ error) {
	var concerns []loggedCredential
	guess := query.Query{Operation: query.Compare, From: in.q.From, Authority: in.q.Authority, Holder: in.q.Holder}
	_, err := in.home.guesses.limit(ctx, &guess, func(ctx context.Context) (a query.Answer, _ error) {
		for i, c := range in.concerns {
			held, err := in.heldBy(ctx, c, i < maxCompared)
			if err != nil {
				return a, err
			}

			if held != "" && a.Match != query.Same { // a withheld name tells the requester nothing, so it is no miss
				a.Match = held
			}

			if held == "" || names.IsSearchHit(in.q.Holder.Name, held) {
				kept = append(kept, found[i])
				concerns = append(concerns, c)
				if held != query.Same {
					match = query.CannotTell
				}
			}
		}

		return a, nil
	})

	switch {
	case err != nil:
		return nil, "", err
	case len(kept) == 0:
		return nil, "", errNotFound // the concerns stay, so that the holder sees the attempt
	}

	in.concerns = concerns
	return kept, match, nil
}

// heldBy compares the query's holder with those of a credential that was found by the number. The match
// is empty if the store withholds the name, or if learning it needs a call that mayCall forbids.
func (in *inquiry) heldBy(ctx context.Context, c loggedCredential, mayCall bool) (query.Match, error) {
	if c.record == nil && !mayCall {
		return "", nil
	}

	a, err := in.fields(ctx, c)
	r, refused := errors.AsType[*refusal](err)
	switch name := a.Fields[fieldName]; {
	case err != nil && (!refused || r.outcome == query.TryLater):
		return "", err
	case err != nil && r != errUnclear, name == "", names.IsMasked(name):
		return "", nil
	case c.record != nil:
		return c.record.HeldBy(in.q.Holder), nil
	}

	// the store has found the number, even if it masks it
	holders := slices.DeleteFunc(holdersIn(a.Fields), func(h query.Holder) bool {
		return names.CompareNumbers(in.q.Holder.Number, h.Number) == query.Different
	})

	return names.MatchHolder(query.Holder{Name: in.q.Holder.Name}, holders), nil
}

// holdersIn returns the holders in the fields of a store that has searched by the number and its type.
func holdersIn(fields map[string]string) []query.Holder {
	return names.Holders(query.Holder{Name: fields[fieldName], Number: fields[fieldNumber]})
}

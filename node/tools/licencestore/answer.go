package licencestore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// An answerer answers the queries of the sharing interface.
type answerer struct {
	*Store
	log *slog.Logger
}

// Ask reports a failing database as "try later", never as "not found".
func (s answerer) Ask(_ context.Context, q query.Query) query.Answer {
	a, err := s.answer(&q)
	switch {
	case errors.Is(err, ErrNotFound) && q.Operation == query.Compare:
		a.Match = query.NoRecord
	case errors.Is(err, ErrNotFound):
		a.Outcome = query.NotFound
	case err != nil:
		s.log.Error("reading the database", "error", err)
		a = query.Answer{Outcome: query.TryLater}
	}

	a.ID = q.ID
	a.Outcome = cmp.Or(a.Outcome, query.Answered)
	return a
}

func (s answerer) answer(q *query.Query) (a query.Answer, err error) {
	provided := []query.Operation{query.Search, query.Status, query.Info, query.Compare, query.Copy}
	if !slices.Contains(provided, q.Operation) {
		return query.Answer{Outcome: query.NotProvided}, nil
	}

	found, err := s.find(q)
	if err != nil {
		return a, err
	}

	if len(found) == 0 {
		return a, ErrNotFound
	}

	switch first := found[0]; q.Operation {
	case query.Search:
		for _, l := range found {
			if names.IsSearchHit(q.Holder.Name, l.compare(q)) {
				a.Found = append(a.Found, l.Summary())
			}
		}

		if a.Found == nil {
			err = ErrNotFound
		}
	case query.Status:
		a.Status = first.status()
	case query.Info:
		a.Status = first.status()
		a.Fields = first.Fields
		maps.DeleteFunc(a.Fields, func(name, _ string) bool {
			return len(q.Wanted) > 0 && !slices.Contains(q.Wanted, name)
		})
	case query.Compare:
		a.Match = first.compare(q)
		for _, l := range found {
			if l.compare(q) == query.Same && a.Status != "active" {
				a.Match = query.Same
				a.Status = l.status()
			}
		}
	case query.Copy:
		return s.copy(first, q)
	}

	return a, err
}

// find returns the licence with the query's identifier, or else the holder's licences of its type.
func (s *Store) find(q *query.Query) (found []*Licence, err error) {
	id := cmp.Or(q.Identifier, q.Fields[dialect.FieldIdentifier])
	number := cmp.Or(q.Holder.Number, q.Fields[dialect.FieldHolderNumber])
	if id != "" || number == "" {
		l, err := s.licence(id)
		return []*Licence{l}, err
	}

	if names.IsPartialNumber(number) { // it is the key of everybody whose number is masked alike
		return nil, nil
	}

	err = s.scan(
		s.key(tableHolder, cmp.Or(q.Type, q.Fields[dialect.FieldTypeCode]), names.NumberKey(number)),
		func(l *Licence) { found = append(found, l) },
	)
	return found, err
}

// copy uses the purpose as the cause. The original never leaves the store.
func (s answerer) copy(l *Licence, q *query.Query) (query.Answer, error) {
	i := slices.IndexFunc(s.sealers, func(sealer copies.Sealer) bool {
		return len(l.Signer) == len(trust.KeyID{}) && sealer.CanCopy(trust.KeyID(l.Signer))
	})
	if i < 0 {
		s.log.Warn("cannot make a copy: no --issuer copies the originals of this signer",
			"type", l.Fields[dialect.FieldTypeCode])
		return query.Answer{Outcome: query.NotProvided}, nil
	}

	original, err := s.get(tableFile, l.Identifier())
	if err != nil {
		return query.Answer{}, err
	}

	order := copies.Options{Cause: q.Purpose, Format: cmp.Or(q.Format, "ofd"), Now: now(), ExpiresAt: q.Until}
	order.Warn = func(g copies.Gaps) {
		s.log.Warn("a PDF copy lacks something, and says so",
			"type", l.Fields[dialect.FieldTypeCode], "standIns", g.MissingGlyphCount, "omitted", g.OmissionCodes, "noCode", g.NoQRCode)
	}

	file, err := copies.Make(original, order, s.sealers[i])
	switch {
	case errors.Is(err, copies.ErrExpiry):
		return query.Answer{Outcome: query.Malformed}, nil
	case err != nil:
		s.log.Warn("cannot make a copy", "type", l.Fields[dialect.FieldTypeCode], "error", err)
		return query.Answer{Outcome: query.NotProvided}, nil
	}

	return query.Answer{Format: order.Format, File: file}, nil
}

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

// A queryHandler answers the queries of the sharing interface.
type queryHandler struct {
	*Store
	log *slog.Logger
}

// Ask answers a query. It reports a failing database as "try later", never as "not found".
func (h queryHandler) Ask(_ context.Context, q query.Query) query.Answer {
	answer, err := h.answerQuery(&q)
	switch {
	case errors.Is(err, ErrNotFound) && q.Operation == query.OpCompare:
		answer.Match = query.NoRecord
	case errors.Is(err, ErrNotFound):
		answer.Outcome = query.NotFound
	case err != nil:
		h.log.Error("reading the database", "error", err)
		answer = query.Answer{Outcome: query.TryLater}
	}

	answer.ID = q.ID
	answer.Outcome = cmp.Or(answer.Outcome, query.Answered)
	return answer
}

func (h queryHandler) answerQuery(q *query.Query) (answer query.Answer, err error) {
	supportedOps := []query.Operation{query.OpSearch, query.OpStatus, query.OpInfo, query.OpCompare, query.OpCopy}
	if !slices.Contains(supportedOps, q.Operation) {
		return query.Answer{Outcome: query.NotProvided}, nil
	}

	licences, err := h.findLicences(q)
	if err != nil {
		return answer, err
	}

	if len(licences) == 0 {
		return answer, ErrNotFound
	}

	switch firstLicence := licences[0]; q.Operation {
	case query.OpSearch:
		for _, l := range licences {
			if names.IsSearchHit(q.Holder.Name, l.matchQuery(q)) {
				answer.Found = append(answer.Found, l.Summary())
			}
		}

		if answer.Found == nil {
			err = ErrNotFound
		}
	case query.OpStatus:
		answer.Status = firstLicence.status()
	case query.OpInfo:
		answer.Status = firstLicence.status()
		answer.Fields = firstLicence.Fields
		maps.DeleteFunc(answer.Fields, func(name, _ string) bool {
			return len(q.Wanted) > 0 && !slices.Contains(q.Wanted, name)
		})
	case query.OpCompare:
		answer.Match = firstLicence.matchQuery(q)
		for _, l := range licences {
			if l.matchQuery(q) == query.Same && answer.Status != "active" {
				answer.Match = query.Same
				answer.Status = l.status()
			}
		}
	case query.OpCopy:
		return h.makeCopy(firstLicence, q)
	}

	return answer, err
}

// findLicences returns the licence with the query's identifier, or else the holder's licences of
// its type.
func (s *Store) findLicences(q *query.Query) (licences []*Licence, err error) {
	id := cmp.Or(q.Identifier, q.Fields[dialect.FieldIdentifier])
	holderNumber := cmp.Or(q.Holder.Number, q.Fields[dialect.FieldHolderNumber])
	if id != "" || holderNumber == "" {
		l, err := s.loadLicence(id)
		return []*Licence{l}, err
	}

	// A masked number is the key of everyone whose number is masked the same way.
	if names.IsPartialNumber(holderNumber) {
		return nil, nil
	}

	err = s.scanLicences(
		s.dbKey(tableHolder, cmp.Or(q.Type, q.Fields[dialect.FieldTypeCode]), names.NumberKey(holderNumber)),
		func(l *Licence) { licences = append(licences, l) },
	)
	return licences, err
}

// makeCopy makes an annotated copy, with the query's purpose as its cause. The original never
// leaves the store.
func (h queryHandler) makeCopy(l *Licence, q *query.Query) (query.Answer, error) {
	i := slices.IndexFunc(h.sealers, func(sealer copies.Sealer) bool {
		return len(l.Signer) == len(trust.KeyID{}) && sealer.CanCopyFrom(trust.KeyID(l.Signer))
	})
	if i < 0 {
		h.log.Warn("cannot make a copy: no --issuer can copy the originals of this signer",
			"type", l.Fields[dialect.FieldTypeCode])
		return query.Answer{Outcome: query.NotProvided}, nil
	}

	original, err := h.getDecrypted(tableFile, l.Identifier())
	if err != nil {
		return query.Answer{}, err
	}

	copyOpts := copies.Options{Cause: q.Purpose, Format: cmp.Or(q.Format, "ofd"), Now: now(), ExpiresAt: q.Until}
	copyOpts.OnGaps = func(g copies.Gaps) {
		h.log.Warn(
			"a PDF copy is incomplete, and is marked as such",
			"type",
			l.Fields[dialect.FieldTypeCode],
			"standIns",
			g.MissingGlyphCount,
			"omitted",
			g.OmissionCodes,
			"noCode",
			g.NoQRCode,
		)
	}

	file, err := copies.Make(original, copyOpts, h.sealers[i])
	switch {
	case errors.Is(err, copies.ErrExpiry):
		return query.Answer{Outcome: query.Malformed}, nil
	case err != nil:
		h.log.Warn("cannot make a copy", "type", l.Fields[dialect.FieldTypeCode], "error", err)
		return query.Answer{Outcome: query.NotProvided}, nil
	}

	return query.Answer{Format: copyOpts.Format, File: file}, nil
}

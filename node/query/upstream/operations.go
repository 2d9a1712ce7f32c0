package upstream

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"time"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// defaultCause is sent if the requester stated no purpose, because CertShare demands one.
const defaultCause = "电子证照核验"

// Ask answers Search, Info, Status, Compare and Copy. All but Search need q.Identifier. Info
// returns all fields. So do Status and Compare for an active licence, if the store releases them:
// its dates and its number bear on its status.
func (s *Store) Ask(ctx context.Context, q query.Query) (a query.Answer) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()

	switch q.Operation {
	case query.Search:
		a = s.search(ctx, &q)
	case query.Info:
		a = s.info(ctx, &q)
	case query.Status:
		a = s.status(ctx, &q)
	case query.Compare:
		a = s.compare(ctx, &q)
	case query.Copy:
		a = s.copy(ctx, &q)
	default:
		a.Outcome = query.NotProvided
	}

	a.ID = q.ID
	return a
}

// fields reads a licence and adds the long names that the configuration assigns.
func (s *Store) fields(r *dialect.Reader, v any) map[string]string {
	fields := r.Fields(v)
	for own, long := range s.cfg.Fields {
		if value := fields[own]; value != "" {
			fields[long] = cmp.Or(fields[long], value)
		}
	}

	return fields
}

// licenceIn returns the decoder of a licence's fields in a member.
func (s *Store) licenceIn(member, identifier, status string) decoder {
	return func(r *dialect.Reader, data any) query.Answer {
		fields := s.fields(r, r.Decrypt(s.key, r.Object(data)[member]))
		if len(fields) == 0 || fields[dialect.FieldIdentifier] != identifier {
			return unusable
		}

		return query.Answer{Fields: fields, Status: status}
	}
}

func (s *Store) queryInfo(ctx context.Context, identifier string) query.Answer {
	return s.call(
		ctx,
		"queryinfo",
		map[string]string{dialect.FieldIdentifier: identifier},
		s.licenceIn("certificateData", identifier, ""),
	)
}

func (s *Store) info(ctx context.Context, q *query.Query) query.Answer {
	if s.dialect == dialect.CertShare { // serves only licences in force
		request := map[string]string{"certIdentifier": q.Identifier, "useCause": cmp.Or(q.Purpose, defaultCause)}
		return s.call(ctx, "queryCertInfo", request, s.licenceIn("certData", q.Identifier, "active"))
	}

	pending := make(chan query.Answer, 1) // queryinfo tells no status
	go func() { pending <- s.verify(ctx, q, map[string]string{dialect.FieldIdentifier: q.Identifier}) }()
	a := s.queryInfo(ctx, q.Identifier)
	if status := <-pending; a.Fields != nil {
		if status.Outcome == query.TryLater {
			return status
		}

		a.Status = status.Status
	}

	return a
}

func (s *Store) status(ctx context.Context, q *query.Query) query.Answer {
	a := s.compare(ctx, &query.Query{Identifier: q.Identifier, Purpose: q.Purpose})
	if a.Match == query.NoRecord {
		a.Outcome = query.NotFound
	}

	a.Match = ""
	return a
}

func (s *Store) compare(ctx context.Context, q *query.Query) (a query.Answer) {
	claimed := map[string]string{}
	maps.Copy(claimed, q.Fields)
	claimed[dialect.FieldIdentifier] = q.Identifier
	if s.dialect == dialect.National {
		if a = s.verify(ctx, q, claimed); a.Status == query.StatusActive {
			stored := s.queryInfo(ctx, q.Identifier)
			a.Fields = stored.Fields
			a.Status = cmp.Or(stored.Status, a.Status)
			if stored.Outcome == query.TryLater {
				a.Status = query.StatusUnknown // the match stands: a failure would reveal it without counting the guess
			}
		}
	} else if a = s.info(ctx, q); a.Fields != nil {
		// verifyCertInfo takes no identifier, so it might compare another licence
		a.Fields[dialect.FieldTypeCode] = cmp.Or(a.Fields[dialect.FieldTypeCode], q.Type)
		a.Match = match(claimed, a.Fields)
	}

	if a.Outcome == query.Answered {
		a.Match = cmp.Or(a.Match, query.CannotTell)
	}

	return a
}

// verify calls verifyinfo. Stores compare bytes, so after "different" it asks again with the
// store's own spelling of the holder.
func (s *Store) verify(ctx context.Context, q *query.Query, claimed map[string]string) query.Answer {
	call := func() query.Answer {
		text, _ := json.Marshal(claimed) // only strings
		return s.call(ctx, "verifyinfo", map[string]string{"certificateData": string(text)}, decodeResult)
	}

	a := call()
	if a.Match == query.Different && claimed[dialect.FieldHolderName]+claimed[dialect.FieldHolderNumber] != "" {
		stored := s.queryInfo(ctx, q.Identifier)
		if stored.Outcome == query.TryLater {
			// a failure would reveal the miss without counting it
			return query.Answer{Outcome: query.Answered, Match: query.CannotTell}
		}

		if holder := respell(claimed, stored.Fields); holder != query.Different {
			if a = call(); a.Match == "" || (a.Match == query.Same && holder != query.Same) {
				a = query.Answer{Outcome: query.Answered, Match: query.CannotTell}
			}
		}
	}

	// equal bytes prove nothing if they are masked or lost
	for _, field := range []string{dialect.FieldHolderName, dialect.FieldHolderNumber} {
		value := claimed[field]
		if a.Match == query.Same && value != "" && dialect.Compare(field, value, value) != query.Same {
			a.Match = query.CannotTell
			a.Status = ""
		}
	}

	return a
}

// respell replaces the claimed name and number by the stored ones, and returns their match.
// Different means that there is no other spelling.
func respell(claimed, stored map[string]string) query.Match {
	match := query.Same
	changed := false
	for _, field := range []string{dialect.FieldHolderName, dialect.FieldHolderNumber} {
		if own := stored[field]; claimed[field] != "" && own != "" && own != claimed[field] && !names.IsMasked(own) {
			match = match.And(dialect.Compare(field, claimed[field], own))
			changed = true
			claimed[field] = own
		}
	}

	// a missing type agrees
	if len(stored) > 0 && stored[dialect.FieldHolderType] == "" && claimed[dialect.FieldHolderType] != "" {
		delete(claimed, dialect.FieldHolderType)
		changed = true
	}

	if !changed {
		return query.Different
	}

	return match
}

func decodeResult(r *dialect.Reader, data any) query.Answer {
	object := r.Object(data)
	code := r.Code(object["result"], object["message"])
	if status := dialect.National.StatusOf(dialect.SameDataResults, code); status != "" {
		return query.Answer{Match: query.Same, Status: status}
	}

	for m, codes := range dialect.MatchResults {
		if code.Number == codes[dialect.National].Number || code.Number == codes[dialect.CertShare].Number {
			return query.Answer{Match: m}
		}
	}

	return unusable
}

func match(claimed, stored map[string]string) query.Match {
	stated := map[string]string{}
	for name, value := range claimed {
		stated[dialect.LongName(name)] = value
	}

	return dialect.Match(query.Holder{}, stated, names.Holders(dialect.HolderIn(stored)), stored)
}

func (s *Store) copy(ctx context.Context, q *query.Query) query.Answer {
	operation := "downloadfile"
	request := map[string]string{dialect.FieldIdentifier: q.Identifier, "certificateCopyCause": copies.CauseOf(q)}
	if s.dialect == dialect.CertShare {
		operation = "downloadFile"
	}

	if q.Format != "ofd" { // GB/T 36906 has no such member
		request["fileType"] = q.Format
	}

	if !q.Until.IsZero() {
		request["certificateCopyExpiringTime"] = q.Until.Std().In(trust.ChinaZone).Format(time.DateTime)
	}

	a := s.call(ctx, operation, request, func(r *dialect.Reader, data any) query.Answer {
		object := r.Object(data)
		file := r.File(object["content"])
		id := cmp.Or(r.Text(object[dialect.FieldIdentifier]), r.Text(object["certIdentifier"]), q.Identifier)
		if len(file) == 0 || id != q.Identifier {
			return unusable
		}

		return query.Answer{Format: q.Format, File: file}
	})
	if a.Status != "" {
		a.Outcome = query.NotAllowed
		a.Reason = "not-in-force"
	}

	return a
}

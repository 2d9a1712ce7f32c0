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

// defaultPurpose is sent if the requester stated no purpose, because CertShare requires one.
const defaultPurpose = "电子证照核验"

// Ask answers Search, Info, Status, Compare and Copy queries. All except Search require
// q.Identifier. Info returns all fields. Status and Compare do the same for an active licence, if
// the store releases the fields, because the licence's dates and number affect its status.
func (s *Client) Ask(ctx context.Context, q query.Query) (answer query.Answer) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	switch q.Operation {
	case query.OpSearch:
		answer = s.search(ctx, &q)
	case query.OpInfo:
		answer = s.fetchInfo(ctx, &q)
	case query.OpStatus:
		answer = s.fetchStatus(ctx, &q)
	case query.OpCompare:
		answer = s.compare(ctx, &q)
	case query.OpCopy:
		answer = s.fetchCopy(ctx, &q)
	default:
		answer.Outcome = query.NotProvided
	}

	answer.ID = q.ID
	return answer
}

// readFields reads a licence's fields and adds the long names that the configuration assigns.
func (s *Client) readFields(r *dialect.Reader, v any) map[string]string {
	fields := r.Fields(v)
	for storeName, longName := range s.cfg.Fields {
		if value := fields[storeName]; value != "" {
			fields[longName] = cmp.Or(fields[longName], value)
		}
	}

	return fields
}

// newLicenceDecoder returns a decoder that reads a licence's fields from the given member.
func (s *Client) newLicenceDecoder(member, identifier, status string) answerDecoder {
	return func(r *dialect.Reader, data any) query.Answer {
		fields := s.readFields(r, r.Decrypt(s.decryptionKey, r.Object(data)[member]))
		if len(fields) == 0 || fields[dialect.FieldIdentifier] != identifier {
			return badAnswer("the fields are missing, or belong to a different licence")
		}

		return query.Answer{Fields: fields, Status: status}
	}
}

func (s *Client) callQueryInfo(ctx context.Context, identifier string) query.Answer {
	return s.callDialect(ctx, "queryinfo",
		map[string]string{dialect.FieldIdentifier: identifier}, s.newLicenceDecoder("certificateData", identifier, ""))
}

func (s *Client) fetchInfo(ctx context.Context, q *query.Query) query.Answer {
	if s.dialect == dialect.CertShare { // CertShare serves only licences that are in force
		request := map[string]string{"certIdentifier": q.Identifier, "useCause": cmp.Or(q.Purpose, defaultPurpose)}
		return s.callDialect(ctx, "queryCertInfo", request, s.newLicenceDecoder("certData", q.Identifier, "active"))
	}

	statusCh := make(chan query.Answer, 1) // queryinfo does not report a status
	go func() { statusCh <- s.callVerifyInfo(ctx, q, map[string]string{dialect.FieldIdentifier: q.Identifier}) }()
	a := s.callQueryInfo(ctx, q.Identifier)
	statusAnswer := <-statusCh
	if statusAnswer.StoreErr == nil {
		a = withTokenAccepted(a)
	}

	if a.Fields != nil {
		statusAnswer = withTokenAccepted(statusAnswer)
		if statusAnswer.Outcome == query.TryLater {
			return statusAnswer
		}

		a.Status = statusAnswer.Status
		a.StoreErr = statusAnswer.StoreErr
	}

	return a
}

func (s *Client) fetchStatus(ctx context.Context, q *query.Query) query.Answer {
	a := s.compare(ctx, &query.Query{Identifier: q.Identifier, Purpose: q.Purpose})
	if a.Match == query.NoRecord {
		a.Outcome = query.NotFound
	}

	a.Match = ""
	return a
}

func (s *Client) compare(ctx context.Context, q *query.Query) (answer query.Answer) {
	claimedFields := map[string]string{}
	maps.Copy(claimedFields, q.Fields)
	claimedFields[dialect.FieldIdentifier] = q.Identifier
	if s.dialect == dialect.National {
		if answer = s.callVerifyInfo(ctx, q, claimedFields); answer.Status == query.StatusActive {
			info := withTokenAccepted(s.callQueryInfo(ctx, q.Identifier))
			answer.Fields = info.Fields
			answer.StoreErr = info.StoreErr
			answer.Status = cmp.Or(info.Status, answer.Status)
			if info.Outcome == query.TryLater {
				// The match stands: a failure would reveal it without counting the guess.
				answer.Status = query.StatusUnknown
			}
		}
	} else if answer = s.fetchInfo(ctx, q); answer.Fields != nil {
		// verifyCertInfo takes no identifier, so it might compare a different licence
		answer.Fields[dialect.FieldTypeCode] = cmp.Or(answer.Fields[dialect.FieldTypeCode], q.Type)
		answer.Match = matchFields(claimedFields, answer.Fields)
	}

	if answer.Outcome == query.Answered {
		answer.Match = cmp.Or(answer.Match, query.CannotTell)
	}

	return answer
}

// callVerifyInfo calls verifyinfo. Stores compare byte for byte, so if the result is "different",
// it retries with the store's own spelling of the holder.
func (s *Client) callVerifyInfo(ctx context.Context, q *query.Query, claimedFields map[string]string) query.Answer {
	call := func() query.Answer {
		text, _ := json.Marshal(claimedFields) // only strings
		return s.callDialect(ctx, "verifyinfo", map[string]string{"certificateData": string(text)}, decodeCompareResult)
	}

	answer := call()
	if answer.Match == query.Different &&
		claimedFields[dialect.FieldHolderName]+claimedFields[dialect.FieldHolderNumber] != "" {
		info := withTokenAccepted(s.callQueryInfo(ctx, q.Identifier))
		if info.Outcome == query.TryLater {
			// Returning a failure would reveal the miss without counting it.
			return query.Answer{Outcome: query.Answered, Match: query.CannotTell, StoreErr: info.StoreErr}
		}

		if holderMatch := useStoredSpelling(claimedFields, info.Fields); holderMatch != query.Different {
			if answer = call(); answer.Match == "" || (answer.Match == query.Same && holderMatch != query.Same) {
				answer = query.Answer{Outcome: query.Answered, Match: query.CannotTell, StoreErr: answer.StoreErr}
			}
		}
	}

	// Equal bytes prove nothing if characters are masked or missing.
	for _, field := range []string{dialect.FieldHolderName, dialect.FieldHolderNumber} {
		value := claimedFields[field]
		if answer.Match == query.Same && value != "" && dialect.CompareField(field, value, value) != query.Same {
			answer.Match = query.CannotTell
			answer.Status = ""
		}
	}

	return answer
}

// useStoredSpelling replaces the claimed name and number with the stored ones, and returns how well
// they match. Different means that there is no other spelling to try.
func useStoredSpelling(claimedFields, storedFields map[string]string) query.Match {
	match := query.Same
	changed := false
	for _, field := range []string{dialect.FieldHolderName, dialect.FieldHolderNumber} {
		storedValue := storedFields[field]
		isSpeltDifferently := claimedFields[field] != "" && storedValue != "" && storedValue != claimedFields[field]
		if isSpeltDifferently && !names.IsMasked(storedValue) {
			match = match.And(dialect.CompareField(field, claimedFields[field], storedValue))
			changed = true
			claimedFields[field] = storedValue
		}
	}

	// If the store has no number type, any claimed type matches.
	if len(storedFields) > 0 && storedFields[dialect.FieldHolderType] == "" &&
		claimedFields[dialect.FieldHolderType] != "" {
		delete(claimedFields, dialect.FieldHolderType)
		changed = true
	}

	if !changed {
		return query.Different
	}

	return match
}

func decodeCompareResult(r *dialect.Reader, data any) query.Answer {
	object := r.Object(data)
	code := r.Code(object["result"], object["message"])
	if status := dialect.National.LicenceStatusOf(dialect.MatchResultsByStatus, code); status != "" {
		return query.Answer{Match: query.Same, Status: status}
	}

	for m, codes := range dialect.MatchResults {
		if code.Number == codes[dialect.National].Number || code.Number == codes[dialect.CertShare].Number {
			return query.Answer{Match: m}
		}
	}

	return badAnswer("the comparison has an unknown result")
}

func matchFields(claimedFields, storedFields map[string]string) query.Match {
	byLongName := map[string]string{}
	for name, value := range claimedFields {
		byLongName[dialect.LongName(name)] = value
	}

	return dialect.MatchLicence(
		query.Holder{},
		byLongName,
		names.SplitHolders(dialect.HolderFromFields(storedFields)),
		storedFields,
	)
}

func (s *Client) fetchCopy(ctx context.Context, q *query.Query) query.Answer {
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

	answer := s.callDialect(ctx, operation, request, func(r *dialect.Reader, data any) query.Answer {
		object := r.Object(data)
		file := r.File(object["content"])
		id := cmp.Or(r.Text(object[dialect.FieldIdentifier]), r.Text(object["certIdentifier"]), q.Identifier)
		if len(file) == 0 || id != q.Identifier {
			return badAnswer("the file is missing, or has a different identifier")
		}

		return query.Answer{Format: q.Format, File: file}
	})
	if answer.Status != "" {
		answer.Outcome = query.NotAllowed
		answer.Reason = "not-in-force"
	}

	return answer
}

package upstream

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"strings"
	"time"
	"unicode"

	"github.com/hutong-project/hutong/node/services/adapter"
	"github.com/hutong-project/hutong/node/services/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/copies"
)

// defaultCause is sent if the asker stated no purpose, because CertShare demands one.
const defaultCause = "电子证照核验"

// Ask answers Search, Info, Status, Compare and Copy. All but Search need q.Identifier. Info returns all fields.
func (s *Store) Ask(ctx context.Context, q ask.Question) (a ask.Answer) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	switch q.Operation {
	case ask.Search:
		a = s.search(ctx, &q)
	case ask.Info:
		a = s.info(ctx, &q)
	case ask.Status:
		a = s.status(ctx, &q)
	case ask.Compare:
		a = s.compare(ctx, &q)
	case ask.Copy:
		a = s.copy(ctx, &q)
	default:
		a.Outcome = ask.NotProvided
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

func (s *Store) search(ctx context.Context, q *ask.Question) ask.Answer {
	decode := func(r *dialect.Reader, data any) (a ask.Answer) {
		list := r.List(data)
		if list == nil {
			return unusable
		} else if len(list) == 0 {
			a.Outcome = ask.NotFound
		}
		for _, item := range list {
			f := s.fields(r, item)
			if !mayInclude(f[dialect.HolderNumber], q.Holder.Number) || f[dialect.Identifier] == "" {
				return unusable
			}
			a.Found = append(a.Found, ask.Found{Identifier: f[dialect.Identifier], Name: f[dialect.Title]})
		}
		return a
	}
	if s.dialect == dialect.National {
		return s.call(ctx, "query", map[string]string{
			"certificateHolder": q.Holder.Name, dialect.HolderNumber: q.Holder.Number, dialect.HolderType: q.Holder.NumberType, dialect.TypeCode: q.Type,
		}, decode)
	}
	return s.call(ctx, "queryCertInfoByHolderCode", map[string]string{
		"holderCode": q.Holder.Number, "holderTypeCode": adapter.NumberType(q.Holder), "certTypeCode": q.Type, "useCause": cmp.Or(q.Purpose, defaultCause),
	}, func(r *dialect.Reader, data any) ask.Answer {
		return decode(r, r.Unseal(s.key, r.Object(data)["certData"]))
	})
}

// mayInclude reports whether a licence's holders, which may be several, masked or absent, can include the whole number.
func mayInclude(holders, number string) bool {
	words := func(s string) string {
		return " " + strings.Join(strings.FieldsFunc(strings.ToUpper(s), func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N) }), " ") + " "
	}
	return holders == "" || strings.Contains(holders, "*") || strings.Contains(words(holders), words(number))
}

func (s *Store) info(ctx context.Context, q *ask.Question) ask.Answer {
	decode := func(member, status string) decoder {
		return func(r *dialect.Reader, data any) ask.Answer {
			fields := s.fields(r, r.Unseal(s.key, r.Object(data)[member]))
			if len(fields) == 0 || fields[dialect.Identifier] != q.Identifier {
				return unusable
			}
			return ask.Answer{Fields: fields, Status: status}
		}
	}
	if s.dialect == dialect.CertShare { // serves only licences in force
		request := map[string]string{"certIdentifier": q.Identifier, "useCause": cmp.Or(q.Purpose, defaultCause)}
		return s.call(ctx, "queryCertInfo", request, decode("certData", "active"))
	}
	pending := make(chan ask.Answer, 1) // queryinfo tells no status
	go func() { pending <- s.status(ctx, q) }()
	a := s.call(ctx, "queryinfo", map[string]string{dialect.Identifier: q.Identifier}, decode("certificateData", ""))
	if status := <-pending; a.Fields != nil {
		if status.Outcome == ask.TryLater {
			return status
		}
		a.Status = status.Status
	}
	return a
}

func (s *Store) status(ctx context.Context, q *ask.Question) ask.Answer {
	a := s.compare(ctx, &ask.Question{Identifier: q.Identifier, Purpose: q.Purpose})
	if a.Match == ask.NoRecord {
		a.Outcome = ask.NotFound
	}
	a.Match = ""
	return a
}

func (s *Store) compare(ctx context.Context, q *ask.Question) (a ask.Answer) {
	claimed := map[string]string{}
	maps.Copy(claimed, q.Fields)
	claimed[dialect.Identifier] = q.Identifier
	if s.dialect == dialect.National {
		text, _ := json.Marshal(claimed) // only strings
		a = s.call(ctx, "verifyinfo", map[string]string{"certificateData": string(text)}, decodeResult)
	} else if a = s.info(ctx, q); a.Fields != nil { // verifyCertInfo takes no identifier, so it might compare another licence
		a.Fields[dialect.TypeCode] = cmp.Or(a.Fields[dialect.TypeCode], q.Type)
		a.Match, a.Fields = match(claimed, a.Fields), nil
	}
	if a.Outcome == ask.Answered {
		a.Match = cmp.Or(a.Match, ask.CannotTell)
	}
	return a
}

func decodeResult(r *dialect.Reader, data any) ask.Answer {
	object := r.Object(data)
	code := r.Code(object["result"], object["message"])
	if status := dialect.National.StatusOf(dialect.Same, code); status != "" {
		return ask.Answer{Match: ask.Same, Status: status}
	}
	for m, codes := range dialect.Matches {
		if code.Number == codes[dialect.National].Number || code.Number == codes[dialect.CertShare].Number {
			return ask.Answer{Match: m}
		}
	}
	return unusable
}

func match(claimed, stored map[string]string) ask.Match {
	result := ask.Same
	for name, value := range claimed {
		name = dialect.LongName(name)
		if known := stored[name]; known == "" || name != dialect.Identifier && strings.Contains(known, "*") { // absent or masked
			result = ask.CannotTell
		} else if !dialect.Equal(name, value, known) {
			return ask.Different
		}
	}
	return result
}

func (s *Store) copy(ctx context.Context, q *ask.Question) ask.Answer {
	operation, request := "downloadfile", map[string]string{dialect.Identifier: q.Identifier, "certificateCopyCause": copies.CauseOf(q).String()}
	if s.dialect == dialect.CertShare {
		operation = "downloadFile"
	}
	if q.Format != "ofd" { // GB/T 36906 has no such member
		request["fileType"] = q.Format
	}
	if !q.Until.IsZero() {
		request["certificateCopyExpiringTime"] = q.Until.Std().In(trust.China).Format(time.DateTime)
	}
	a := s.call(ctx, operation, request, func(r *dialect.Reader, data any) ask.Answer {
		object := r.Object(data)
		file, id := r.File(object["content"]), cmp.Or(r.Text(object[dialect.Identifier]), r.Text(object["certIdentifier"]), q.Identifier)
		if len(file) == 0 || id != q.Identifier {
			return unusable
		}
		return ask.Answer{Format: q.Format, File: file}
	})
	if a.Status != "" {
		a.Outcome, a.Reason = ask.NotAllowed, "not-in-force"
	}
	return a
}

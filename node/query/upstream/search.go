package upstream

import (
	"cmp"
	"context"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

func (s *Client) search(ctx context.Context, q *query.Query) query.Answer {
	if s.dialect == dialect.CertShare { // CertShare does not accept a name
		return s.callDialect(ctx, "queryCertInfoByHolderCode", map[string]string{
			"holderCode":     q.Holder.Number,
			"holderTypeCode": inferNumberType(q.Holder),
			"certTypeCode":   q.Type,
			"useCause":       cmp.Or(q.Purpose, defaultPurpose),
		}, func(r *dialect.Reader, data any) query.Answer {
			return s.decodeSearchResults(r, r.Decrypt(s.decryptionKey, r.Object(data)["certData"]), q.Holder)
		})
	}

	h := q.Holder
	return s.callDialect(ctx, "query", map[string]string{
		"certificateHolder":       h.Name,
		dialect.FieldHolderNumber: h.Number,
		dialect.FieldHolderType:   h.NumberType,
		dialect.FieldTypeCode:     q.Type,
	}, func(r *dialect.Reader, data any) query.Answer { return s.decodeSearchResults(r, data, h) })
}

// inferNumberType returns the type of a holder's number, which CertShare requires. If no type is
// stated, the number is treated as an organisation's if it cannot be anything else, and as a
// citizen's otherwise.
func inferNumberType(h query.Holder) string {
	number := names.NumberKey(h.Number)
	_, citizenErr := identifier.ParseCitizenNumber(number)
	if _, err := identifier.ParseUSCC(number); err == nil && citizenErr != nil {
		return cmp.Or(h.NumberType, names.CreditCodeType)
	}

	return cmp.Or(h.NumberType, names.CitizenNumberType)
}

// decodeSearchResults reads a list of licences, and omits those that have a different holder name.
func (s *Client) decodeSearchResults(r *dialect.Reader, data any, holder query.Holder) (answer query.Answer) {
	list := r.List(data)
	if list == nil {
		return badAnswer("the search has no list of results")
	}

	for _, item := range list {
		fields := s.readFields(r, item)
		if !mayIncludeNumber(fields[dialect.FieldHolderNumber], holder.Number) ||
			fields[dialect.FieldIdentifier] == "" {
			return badAnswer("a search result has no identifier, or belongs to a different holder")
		}

		storedName := fields[dialect.FieldHolderName]
		if storedName == "" ||
			names.IsSearchHit(
				holder.Name,
				names.MatchHolder(query.Holder{Name: holder.Name}, []query.Holder{{Name: storedName}}),
			) {
			answer.Found = append(
				answer.Found,
				query.SearchResult{Identifier: fields[dialect.FieldIdentifier], Name: fields[dialect.FieldTitle]},
			)
		}
	}

	if len(answer.Found) == 0 {
		answer.Outcome = query.NotFound
	}

	return answer
}

// mayIncludeNumber reports whether a licence's holder numbers could include the full number. There
// may be several holder numbers, and they may be masked or absent.
func mayIncludeNumber(holderNumbers, number string) bool {
	normalize := func(s string) string {
		words := strings.FieldsFunc(s, func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N) })
		for i, word := range words {
			words[i] = names.NumberKey(word)
		}

		return " " + strings.Join(words, " ") + " "
	}

	return names.CompareNumbers(number, holderNumbers) != query.Different ||
		strings.Contains(normalize(holderNumbers), normalize(number))
}

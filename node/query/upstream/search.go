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

func (s *Store) search(ctx context.Context, q *query.Query) query.Answer {
	if s.dialect == dialect.CertShare { // takes no name
		return s.call(ctx, "queryCertInfoByHolderCode", map[string]string{
			"holderCode":     q.Holder.Number,
			"holderTypeCode": numberType(q.Holder),
			"certTypeCode":   q.Type,
			"useCause":       cmp.Or(q.Purpose, defaultCause),
		}, func(r *dialect.Reader, data any) query.Answer {
			return s.found(r, r.Decrypt(s.key, r.Object(data)["certData"]), q.Holder)
		})
	}

	h := q.Holder
	return s.call(ctx, "query", map[string]string{
		"certificateHolder":       h.Name,
		dialect.FieldHolderNumber: h.Number,
		dialect.FieldHolderType:   h.NumberType,
		dialect.FieldTypeCode:     q.Type,
	}, func(r *dialect.Reader, data any) query.Answer { return s.found(r, data, h) })
}

// numberType returns the stated type of a holder's number, which CertShare demands. Without one,
// the number is an organisation's if it can only be that, and otherwise a citizen's.
func numberType(h query.Holder) string {
	number := names.NumberKey(h.Number)
	_, notCitizen := identifier.ParseCitizenNumber(number)
	if _, err := identifier.ParseUSCC(number); err == nil && notCitizen != nil {
		return cmp.Or(h.NumberType, "001")
	}

	return cmp.Or(h.NumberType, names.CitizenNumberType)
}

// found reads a list of licences, and omits those that state another name.
func (s *Store) found(r *dialect.Reader, data any, h query.Holder) (a query.Answer) {
	list := r.List(data)
	if list == nil {
		return unusable
	}

	for _, item := range list {
		f := s.fields(r, item)
		if !mayInclude(f[dialect.FieldHolderNumber], h.Number) || f[dialect.FieldIdentifier] == "" {
			return unusable
		}

		stored := f[dialect.FieldHolderName]
		if stored == "" ||
			names.IsSearchHit(h.Name, names.MatchHolder(query.Holder{Name: h.Name}, []query.Holder{{Name: stored}})) {
			a.Found = append(a.Found, query.Found{Identifier: f[dialect.FieldIdentifier], Name: f[dialect.FieldTitle]})
		}
	}

	if len(a.Found) == 0 {
		a.Outcome = query.NotFound
	}

	return a
}

// mayInclude reports whether a licence's holders, which may be several, masked or absent, can
// include the whole number.
func mayInclude(holders, number string) bool {
	words := func(s string) string {
		all := strings.FieldsFunc(s, func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N) })
		for i, word := range all {
			all[i] = names.NumberKey(word)
		}

		return " " + strings.Join(all, " ") + " "
	}

	return names.CompareNumbers(number, holders) != query.Different || strings.Contains(words(holders), words(number))
}

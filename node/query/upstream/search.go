package upstream

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/names"
)

func (s *Store) search(ctx context.Context, q *ask.Question) ask.Answer {
	if s.dialect == dialect.CertShare { // takes no name
		return s.call(ctx, "queryCertInfoByHolderCode", map[string]string{
			"holderCode": q.Holder.Number, "holderTypeCode": adapter.NumberType(q.Holder), "certTypeCode": q.Type, "useCause": cmp.Or(q.Purpose, defaultCause),
		}, func(r *dialect.Reader, data any) ask.Answer {
			return s.found(r, r.Unseal(s.key, r.Object(data)["certData"]), q.Holder)
		})
	}
	h := q.Holder
	return s.call(ctx, "query", map[string]string{
		"certificateHolder": h.Name, dialect.HolderNumber: h.Number, dialect.HolderType: h.NumberType, dialect.TypeCode: q.Type,
	}, func(r *dialect.Reader, data any) ask.Answer { return s.found(r, data, h) })
}

// found reads a list of licences, and omits those that state another name.
func (s *Store) found(r *dialect.Reader, data any, h ask.Holder) (a ask.Answer) {
	list := r.List(data)
	if list == nil {
		return unusable
	}
	for _, item := range list {
		f := s.fields(r, item)
		if !mayInclude(f[dialect.HolderNumber], h.Number) || f[dialect.Identifier] == "" {
			return unusable
		}
		if stored := f[dialect.HolderName]; stored == "" || h.Name == "" || mayBeNamed(stored, h.Name) {
			a.Found = append(a.Found, ask.Found{Identifier: f[dialect.Identifier], Name: f[dialect.Title]})
		}
	}
	if len(a.Found) == 0 {
		a.Outcome = ask.NotFound
	}
	return a
}

// mayBeNamed reports whether a search by name finds a licence's holders, which may be several.
func mayBeNamed(holders, name string) bool {
	each := strings.FieldsFunc(holders, func(r rune) bool { return strings.ContainsRune(",，、;；", r) })
	return slices.ContainsFunc(append(each, holders), func(stored string) bool { return names.Finds(name, names.Compare(name, stored)) })
}

// mayInclude reports whether a licence's holders, which may be several, masked or absent, can include the whole number.
func mayInclude(holders, number string) bool {
	words := func(s string) string {
		all := strings.FieldsFunc(s, func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N) })
		for i, word := range all {
			all[i] = names.NumberKey(word)
		}
		return " " + strings.Join(all, " ") + " "
	}
	return names.CompareNumbers(number, holders) != ask.Different || strings.Contains(words(holders), words(number))
}

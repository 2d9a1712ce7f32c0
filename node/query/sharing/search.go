package sharing

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// reasonNoStore is the reason with which a province says that it has no store for a type.
const reasonNoStore = "no-store"

// A searchResponder turns the answer to a search into the data of a response, or refuses with "not
// found" if none of the licences qualifies. It must send any queries about those licences to home,
// which is empty if the search named no province.
type searchResponder func(home trust.Province, found []query.SearchResult) (any, error)

// searchByHolder sends the search q, and returns what respond makes of its answer. Every operation
// that lists a holder's licences uses it.
//
// Existing clients name no province. If the local province has nothing for such a client, the call is
// repeated once, as if it had named the province in the holder's number, provided that
// api.sharing.holderProvinces lists that province with the type. That province's rights, limits and
// records therefore apply as to any other search. Its result replaces the first one, so an
// unreachable province means "try later". A "not found" names the provinces that were searched. It
// becomes "not provided" if the client named no province and the holder's was not searched.
func (e *exchange) searchByHolder(q query.Query, respond searchResponder) (any, error) {
	q.HolderCode = "" // it cannot authorise a search, and no other province may learn an unspent code

	var searchedInVain []trust.Province
	searchIn := func(home trust.Province) (data any, err error) {
		q.Home = home
		answer, err := e.ask(q)
		if err == nil {
			data, err = respond(home, answer.Found)
		}

		if isNotFound(err) {
			searchedInVain = append(searchedInVain, cmp.Or(home, e.cfg.LocalProvince))
		}

		return data, err
	}

	namedProvince := q.Home
	isHolderProvinceSkipped := validate.SkipsHolderProvince(&q, e.cfg.LocalProvince)
	data, err := searchIn(namedProvince)
	if namedProvince == "" && (isNotFound(err) || isNoStore(err)) {
		province := validate.ProvinceInNumber(q.Holder)
		if slices.Contains(e.cfg.LiveSettings().HolderProvinces[string(province)], q.Type) {
			data, err = searchIn(province)
			isHolderProvinceSkipped = false
		}
	}

	if isNotFound(err) && isHolderProvinceSkipped {
		return nil, refuse(query.NotProvided, describeSearched(searchedInVain))
	}

	if isNotFound(err) {
		return nil, refuse(query.NotFound, describeSearched(searchedInVain))
	}

	return data, err
}

func isNotFound(err error) bool {
	r, isRefusal := errors.AsType[*refusal](err)
	return isRefusal && r.codes == dialect.OutcomeCodes[query.NotFound]
}

func isNoStore(err error) bool {
	r, isRefusal := errors.AsType[*refusal](err)
	return isRefusal && r.reason == reasonNoStore
}

// describeSearched names the provinces in Chinese and English. It returns "" for a handler that
// belongs to no province.
func describeSearched(provinces []trust.Province) string {
	var namesZH, namesEN []string
	for _, province := range provinces {
		if province == "" {
			return ""
		}

		zh, en, _ := identifier.ProvinceName(province)
		namesZH = append(namesZH, cmp.Or(zh, string(province)))
		namesEN = append(namesEN, cmp.Or(en, string(province)))
	}

	return "仅检索了" + strings.Join(namesZH, "、") + " searched only " + strings.Join(namesEN, " and ")
}

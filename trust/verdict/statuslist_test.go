package verdict_test

import (
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/verdict"
)

const listAddress = "https://status.example/1"

// placed makes the credential an SD-JWT with an index in a status list. Its issuer names the list and does not use the status log.
func (w *world) placed(index int) {
	w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	w.police().StatusLists = []list.StatusList{{URI: listAddress}}
	status := must(strictjson.ReadValue(fmt.Appendf(nil, `{"status_list":{"idx":%d,"uri":%q}}`, index, listAddress)))
	w.sdjwt(func(c *sdjwt.Contents) { c.Open = []strictjson.Member{{Name: "status", Value: status}} })
}

// listed puts the credential at index 5 of a list of 8, with status s.
func (w *world) listed(s tokenstatus.Status) *tokenstatus.List {
	w.placed(5)
	l := &tokenstatus.List{Address: listAddress, Issued: now - 60, TTL: time.Hour, Bits: 2, Packed: make([]byte, 2)}
	l.Set(5, s)
	w.log.lists = map[string]*tokenstatus.List{listAddress: l}
	return l
}

var statusListRows = []row{
	{"valid", func(w *world) { w.listed(tokenstatus.Valid) }, verdict.Valid, nil},
	{"revoked, offline", func(w *world) { w.listed(tokenstatus.Invalid); w.q.Offline = true }, verdict.Indeterminate, codes{verdict.AskOnline}},
	{"revoked", func(w *world) { w.listed(tokenstatus.Invalid) }, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"suspended", func(w *world) { w.listed(tokenstatus.Suspended) }, verdict.Invalid, codes{verdict.CredentialSuspended}},
	{"a status of the issuer's own", func(w *world) { w.listed(3) }, verdict.Indeterminate, codes{verdict.CredentialStatusOther}},
	{"revoked, asked about before the list", func(w *world) { w.listed(tokenstatus.Invalid); w.q.ValidAt = now - 3600 }, verdict.Indeterminate, codes{verdict.HistoryNotHeld}},
	{"not held", func(w *world) { w.placed(5) }, verdict.Indeterminate, codes{verdict.StatusListMissing}},
	{"an index past the end", func(w *world) { w.listed(tokenstatus.Valid); w.placed(8) }, verdict.Indeterminate, codes{verdict.StatusListTooShort}},
	{"an address that the issuer's entry does not name", func(w *world) {
		w.listed(tokenstatus.Valid)
		w.police().StatusLists[0].URI += "0"
	}, verdict.Indeterminate, codes{verdict.StatusListUnlisted}},
	{"past its exp", func(w *world) { w.listed(tokenstatus.Valid).Expires = now - 61 }, verdict.Indeterminate, codes{verdict.StatusListOld}},
	{"within the skew of its exp", func(w *world) { w.listed(tokenstatus.Valid).Expires = now - 59 }, verdict.Valid, nil},
	{"past its ttl, within grace", func(w *world) { w.listed(tokenstatus.Valid).Issued = now - trust.Time(2*3600) }, verdict.Valid, nil},
	{"past its ttl and grace", func(w *world) { w.listed(tokenstatus.Valid).Issued = now - 3*day }, verdict.Indeterminate, codes{verdict.StatusListOld}},
	{"revoked in a list that is past its exp", func(w *world) { w.listed(tokenstatus.Invalid).Expires = now - 61 }, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"suspended in a list that is past its exp", func(w *world) { w.listed(tokenstatus.Suspended).Expires = now - 61 }, verdict.Indeterminate, codes{verdict.StatusListOld}},
	{"valid in the list, revoked in the status log", func(w *world) {
		w.listed(tokenstatus.Valid)
		w.state(statuslog.StatusRevoked, now-day)
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"revoked in the list, valid in the status log", func(w *world) {
		w.listed(tokenstatus.Invalid)
		w.state(statuslog.StatusValid, now-day)
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"an address that the issuer's entry does not name, while the status log covers the issuer", func(w *world) {
		w.placed(5)
		w.police().StatusLists = nil
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grant}
	}, verdict.Valid, nil},
	{"revoked in the list, while the status log covers the issuer", func(w *world) {
		w.listed(tokenstatus.Invalid)
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grant}
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"valid in the list, while the status log covers the issuer, but not the requested time", func(w *world) {
		w.listed(tokenstatus.Valid)
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: now + 1}
	}, verdict.Indeterminate, codes{verdict.StatusNotCovered}},
}

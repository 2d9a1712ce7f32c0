package httpapi

import (
	"cmp"
	"context"
	"encoding/hex"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/services"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Records keeps records of use.
type Records interface {
	// Judged records a verdict. It neither blocks nor fails. asker is the code of the requesting authority, or "".
	Judged(v *verdict.Verdict, asker string)
	// Find returns the newest records in the cluster that match q. missing lists the nodes that did not respond.
	Find(ctx context.Context, q wire.UseQuery) (found []wire.Use, missing []string, err error)
	// Since returns the start of the retention period.
	Since() trust.Time
}

// defaultUses is the default number of records per page.
const defaultUses = 100

// A UsesRequest requests the records of use of one credential. It is a body, because an identifier in a URL would be logged.
// Exactly one of Handle, Identifier and Subject is given.
type UsesRequest struct {
	Province   trust.Province `json:"province,omitzero"`   // home province of the credential; default: the node's
	Handle     string         `json:"handle,omitzero"`     // 32 hexadecimal digits
	Identifier string         `json:"identifier,omitzero"` // 证照标识, with its check character
	Subject    trust.Subject  `json:"subject,omitzero"`    // as in status events; for authorities only
	From       trust.Time     `json:"from,omitzero"`       // default: the start of the retention period
	Until      trust.Time     `json:"until,omitzero"`      // default: now
	Before     string         `json:"before,omitzero"`     // the value of next in the previous page
	Limit      uint64         `json:"limit,omitzero"`      // 1 to 1,024; default 100
}

// Uses is a page of records, the newest first.
type Uses struct {
	Province trust.Province `json:"province"`
	Since    trust.Time     `json:"since"`            // older records are not kept
	Missing  []string       `json:"missing,omitzero"` // members that did not respond; records that only they store are absent
	Uses     []Use          `json:"uses"`
	Next     string         `json:"next,omitzero"` // present if there may be more records; pass it as before
}

// A Use records one verification of a credential, or one question about it.
type Use struct {
	Time      trust.Time     `json:"time"`
	Province  trust.Province `json:"province"`        // the verifying province, which alone vouches for the record
	Asker     string         `json:"asker,omitzero"`  // 统一社会信用代码 of the requesting authority, if it sent its token
	Authority string         `json:"authority"`       // the issuing authority
	Result    verdict.Result `json:"result,omitzero"` // absent for a question
	Reasons   []UseReason    `json:"reasons"`

	Question  string `json:"question,omitzero"` // the question's number, as on a copy
	Operation string `json:"operation,omitzero"`
	Outcome   string `json:"outcome,omitzero"` // of the question; for a comparison its match
	Ground    string `json:"ground,omitzero"`  // holder-code, law or none
}

// A UseReason is a reason of the recorded verdict. The messages are absent if this node does not know the code.
type UseReason struct {
	Code string `json:"code"`
	ZH   string `json:"zh,omitzero"`
	EN   string `json:"en,omitzero"`
}

var useResults = map[wire.UseResult]verdict.Result{
	wire.UseValid: verdict.Valid, wire.UseInvalid: verdict.Invalid, wire.UseIndeterminate: verdict.Indeterminate,
}

// usesHandler looks up records of use.
type usesHandler struct {
	province trust.Province
	source   source
	keys     keyring
	records  Records
	now      func() trust.Time
	bodies   *bodyQuota
}

func (h *usesHandler) find(c *call) error {
	var in UsesRequest
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	q, err := h.query(&in, c.principal.Authority)
	if err != nil {
		return err
	}
	// The log names the token, but not the credential.
	c.log.Info("looking up records of use", "token", c.principal.Name)
	found, missing, err := h.records.Find(c.r.Context(), q)
	if err != nil {
		return err
	}
	resp := Uses{Province: q.Home, Since: h.records.Since(), Missing: missing, Uses: make([]Use, len(found))}
	for i := range found {
		resp.Uses[i] = showUse(&found[i])
	}
	if len(found) == int(q.Limit) {
		last := found[len(found)-1].Position()
		resp.Next = hex.EncodeToString(last[:])
	}
	return c.writePrivateJSON(resp)
}

func showUse(u *wire.Use) Use {
	shown := Use{Time: u.Time, Province: u.Verifier, Asker: u.Asker, Authority: u.Authority, Result: useResults[u.Result], Reasons: []UseReason{}}
	if asked, ok := services.AskedIn(u); ok {
		shown.Result, shown.Question, shown.Operation, shown.Outcome, shown.Ground = "", asked.Question, asked.Operation, asked.Outcome, asked.Ground
		return shown
	}
	for _, code := range u.Reasons {
		zh, en, _ := verdict.Message(verdict.Code(code))
		shown.Reasons = append(shown.Reasons, UseReason{Code: code, ZH: zh, EN: en})
	}
	return shown
}

// query validates a request and limits it to the credentials of issuer, unless that is empty. Errors do not repeat the request.
func (h *usesHandler) query(in *UsesRequest, issuer string) (q wire.UseQuery, err error) {
	q = wire.UseQuery{Home: cmp.Or(in.Province, h.province), Authority: issuer, From: max(in.From, 0)}
	if q.Before, q.Limit, err = in.page(h.now()); err != nil {
		return q, err
	}
	view := h.source.view()
	var entry *national.Province
	if view.National != nil {
		entry, _ = view.National.Province(q.Home)
	}
	if entry == nil || entry.Signer() != h.province {
		return q, trust.Refuse(trust.ForeignProvince, "the credential's home province stores its records of use: ask a node there")
	}
	if issuer == "" && !in.Subject.IsZero() { // subjects are public in the status log, so they do not prove possession of the credential
		return q, trust.Refuse(trust.Malformed, "subject: only an authority may use it; give handle or identifier")
	}
	q.Subjects, err = h.subjects(view, q.Home, in)
	return q, err
}

// page returns the position before which the page starts, and its maximum size.
func (in *UsesRequest) page(now trust.Time) (before wire.UsePosition, limit uint64, err error) {
	if limit = cmp.Or(in.Limit, defaultUses); limit > wire.MaxUses {
		return before, 0, trust.Refuse(trust.Malformed, "limit: want 1 to %d", wire.MaxUses)
	}
	before = wire.UsesUntil(max(cmp.Or(in.Until, now), 0))
	if in.Before == "" {
		return before, limit, nil
	}
	next, err := hex.DecodeString(in.Before)
	if err != nil || len(next) != len(before) {
		return before, 0, trust.Refuse(trust.Malformed, "before: want the value of next in the previous page")
	}
	if place := wire.UsePosition(next); place.Compare(before) < 0 {
		before = place
	}
	return before, limit, nil
}

// subjects returns the possible subjects of the requested credential.
func (h *usesHandler) subjects(view *registry.View, home trust.Province, in *UsesRequest) ([]trust.Subject, error) {
	given := 0
	for _, is := range []bool{in.Handle != "", in.Identifier != "", !in.Subject.IsZero()} {
		if is {
			given++
		}
	}
	switch {
	case given != 1:
		return nil, trust.Refuse(trust.Malformed, "give exactly one of handle, identifier and subject")
	case in.Identifier != "":
		return h.keys.subjects(view, home, in.Identifier)
	case in.Handle != "":
		subject, err := handleSubject(in.Handle)
		return []trust.Subject{subject}, err
	}
	return []trust.Subject{in.Subject}, nil
}

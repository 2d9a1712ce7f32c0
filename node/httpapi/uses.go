package httpapi

import (
	"cmp"
	"context"
	"encoding/hex"

	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Records keeps records of use.
type Records interface {
	// Judged leaves a record of a verdict. It neither waits nor fails. asker is an authority's code, or "".
	Judged(v *verdict.Verdict, asker string)
	// Find returns the newest records of the cluster that q asks for; missing names the nodes that did not answer.
	Find(ctx context.Context, q federation.UseQuestion) (found []federation.Use, missing []string, err error)
	// Since returns from when on records are shown.
	Since() trust.Time
}

// usualUses is how many records an answer has unless asked for otherwise.
const usualUses = 100

// UsesRequest asks for the records of use of one credential, in a body: an identifier in an address would stand in logs.
// Exactly one of Handle, Identifier and Subject is given.
type UsesRequest struct {
	Province   trust.Province `json:"province,omitzero"`   // whose credential; default: the node's
	Handle     string         `json:"handle,omitzero"`     // 32 hexadecimal digits
	Identifier string         `json:"identifier,omitzero"` // 证照标识, root and check character included
	Subject    trust.Subject  `json:"subject,omitzero"`    // as in status events; for authorities alone
	From       trust.Time     `json:"from,omitzero"`       // default: all that are kept
	Until      trust.Time     `json:"until,omitzero"`      // default: now
	Before     string         `json:"before,omitzero"`     // next of the page before
	Limit      uint64         `json:"limit,omitzero"`      // 1 to 1,024; default 100
}

// Uses is a page of records, the newest first.
type Uses struct {
	Province trust.Province `json:"province"`
	Since    trust.Time     `json:"since"`            // older records are not kept
	Missing  []string       `json:"missing,omitzero"` // nodes of the cluster that did not answer: what they alone hold is not here
	Uses     []Use          `json:"uses"`
	Next     string         `json:"next,omitzero"` // there may be more: ask again with this as before
}

// A Use is one record: the credential was judged.
type Use struct {
	Time      trust.Time     `json:"time"`
	Province  trust.Province `json:"province"`       // where; it alone answers for the record
	Asker     string         `json:"asker,omitzero"` // 统一社会信用代码 of the authority that asked, where its token came with the question
	Authority string         `json:"authority"`      // that issued the credential
	Result    verdict.Result `json:"result"`
	Reasons   []UseReason    `json:"reasons"`
}

// A UseReason is one of the verdict's. The texts are missing where another province knows a code that this node does not.
type UseReason struct {
	Code string `json:"code"`
	ZH   string `json:"zh,omitzero"`
	EN   string `json:"en,omitzero"`
}

var useResults = map[federation.UseResult]verdict.Result{
	federation.UseValid: verdict.Valid, federation.UseInvalid: verdict.Invalid, federation.UseIndeterminate: verdict.Indeterminate,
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
	// Whoever looks leaves a trace, too: the token's name, and not whose records they were.
	c.log.Info("records of use are looked up", "token", c.principal.Name)
	found, missing, err := h.records.Find(c.r.Context(), q)
	if err != nil {
		return err
	}
	answer := Uses{Province: q.Home, Since: h.records.Since(), Missing: missing, Uses: make([]Use, len(found))}
	for i := range found {
		answer.Uses[i] = showUse(&found[i])
	}
	if len(found) == int(q.Limit) {
		last := found[len(found)-1].Position()
		answer.Next = hex.EncodeToString(last[:])
	}
	return c.writePrivateJSON(answer)
}

func showUse(u *federation.Use) Use {
	shown := Use{Time: u.Time, Province: u.Verifier, Asker: u.Asker, Authority: u.Authority, Result: useResults[u.Result], Reasons: []UseReason{}}
	for _, code := range u.Reasons {
		zh, en, _ := verdict.Message(verdict.Code(code))
		shown.Reasons = append(shown.Reasons, UseReason{Code: code, ZH: zh, EN: en})
	}
	return shown
}

// useQuestion checks what is asked. Its errors repeat nothing of it.
func (h *usesHandler) query(in *UsesRequest, issuer string) (q federation.UseQuestion, err error) {
	q = federation.UseQuestion{Home: cmp.Or(in.Province, h.province), Authority: issuer, From: max(in.From, 0)}
	if q.Before, q.Limit, err = in.page(h.now()); err != nil {
		return q, err
	}
	view := h.source.view()
	var entry *national.Province
	if view.National != nil {
		entry, _ = view.National.Province(q.Home)
	}
	if entry == nil || entry.Signer() != h.province {
		return q, trust.Refuse(trust.ForeignProvince, "records of use lie with the province of the credential: ask a node there")
	}
	if issuer == "" && !in.Subject.IsZero() { // the status log shows subjects: whoever asks for a holder has the credential
		return q, trust.Refuse(trust.Malformed, "subject: only an authority asks by it; give handle or identifier")
	}
	q.Subjects, err = h.subjects(view, q.Home, in)
	return q, err
}

// page returns before which place the answer begins, and how many records it has at most.
func (in *UsesRequest) page(now trust.Time) (before federation.UsePosition, limit uint64, err error) {
	if limit = cmp.Or(in.Limit, usualUses); limit > federation.MaxUses {
		return before, 0, trust.Refuse(trust.Malformed, "limit: want 1 to %d", federation.MaxUses)
	}
	before = federation.UsesUntil(max(cmp.Or(in.Until, now), 0))
	if in.Before == "" {
		return before, limit, nil
	}
	next, err := hex.DecodeString(in.Before)
	if err != nil || len(next) != len(before) {
		return before, 0, trust.Refuse(trust.Malformed, "before: want next of the page before")
	}
	if place := federation.UsePosition(next); place.Compare(before) < 0 {
		before = place
	}
	return before, limit, nil
}

// useSubjects returns the subjects that the credential asked about may have.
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

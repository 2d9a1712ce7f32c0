package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// A Query asks the home province of a credential. docs/integrate/services.md lists the members that
// each operation needs.
type Query struct {
	// status, compare, search, info, copy or consent
	Operation query.Operation `json:"operation"`
	// default: the one that lists the identifier's issuer; without identifier the node's
	Province trust.Province `json:"province,omitzero"`
	// at most 200 characters
	Purpose string `json:"purpose,omitzero"`
	// the requester's reference to its clerk
	Clerk string `json:"clerk,omitzero"`
	// some stores demand it
	Matter query.Matter `json:"matter,omitzero"`
	// the requester's number of the case (办件编号)
	Case       string `json:"case,omitzero"`
	HolderCode string `json:"holderCode,omitzero"`
	// 证照标识
	Identifier string `json:"identifier,omitzero"`
	// 证照类型代码
	Type string `json:"type,omitzero"`
	// the home province's own number, in place of identifier; needs type, and province or issuer
	LocalNumber string `json:"localNumber,omitzero"`
	// with localNumber: the issuer's credit code; needed with a holder's code
	Issuer string `json:"issuer,omitzero"`
	Holder Holder `json:"holder,omitzero"`
	// info: long names of GB/T 36903; default: all
	Wanted []string `json:"wanted,omitempty"`
	// compare
	Fields map[string]string `json:"fields,omitempty"`
	// copy: ofd (default) or pdf
	Format string `json:"format,omitzero"`
	// copy: the expiry; default in 30 days; the home province may shorten it
	Until   trust.Time           `json:"until,omitzero"`
	Consent query.ConsentRequest `json:"consent,omitzero"`
}

// A Holder is the person or organisation that a query states. A blank name or number is refused.
type Holder struct {
	Name       *string `json:"name,omitzero"`
	Number     *string `json:"number,omitzero"`
	NumberType string  `json:"numberType,omitzero"` // for example 111 for a citizen's number
}

// An IdentityCheck asks whether a name and a number belong together.
type IdentityCheck struct {
	Province   trust.Province `json:"province"` // that issued the identity credential
	Name       string         `json:"name"`
	Number     string         `json:"number"`
	NumberType string         `json:"numberType,omitzero"` // default 111, 公民身份号码
	Purpose    string         `json:"purpose"`
	Clerk      string         `json:"clerk,omitzero"`
	Matter     query.Matter   `json:"matter,omitzero"`
	Case       string         `json:"case,omitzero"`
}

// An Answer is the result of a query. Refusals and failures also have the HTTP status 200.
type Answer struct {
	// the query's number, as on a copy and in the record of use
	ID string `json:"id"`
	// answered, not-found, not-allowed, not-provided, malformed, limited or try-later
	Outcome query.Outcome `json:"outcome"`
	Reason  string        `json:"reason,omitzero"`
	ZH      string        `json:"zh"`
	EN      string        `json:"en"`
	// active, not-yet-valid, suspended, expired, revoked or unknown
	Status string `json:"status,omitzero"`
	// same, different, not-found or cannot-tell
	Match   query.Match         `json:"match,omitzero"`
	Found   []query.Found       `json:"found,omitempty"`
	Fields  map[string]string   `json:"fields,omitempty"`
	Format  string              `json:"format,omitzero"`
	File    []byte              `json:"file,omitempty"`
	Consent *query.ConsentState `json:"consent,omitzero"`
}

// A HolderCodeRequest states the query that the holder has confirmed.
type HolderCodeRequest struct {
	Identifier string          `json:"identifier"`
	Province   trust.Province  `json:"province"`           // of the requester
	Authority  string          `json:"authority"`          // 统一社会信用代码 of the requester
	Purpose    string          `json:"purpose"`            // the query must have exactly this text
	Operation  query.Operation `json:"operation,omitzero"` // info or copy; default: either
	CopyDays   int             `json:"copyDays,omitzero"`  // the longest lifetime of a copy: 1 to 90; default 30
}

// A HolderCode authorizes one query.
type HolderCode struct {
	HolderCode string     `json:"holderCode"`
	Expires    trust.Time `json:"expires"`
}

// Consents is a page of undecided requests, the oldest first.
type Consents struct {
	Consents []PendingConsent `json:"consents"`
	Next     string           `json:"next,omitzero"` // present if there may be more; pass it as after
}

// A PendingConsent is a request that the holder platform shows to the holder.
type PendingConsent struct {
	ID         string          `json:"id"`
	Expires    trust.Time      `json:"expires"`
	Province   trust.Province  `json:"province"` // of the requester
	Authority  identifier.USCC `json:"authority"`
	Purpose    string          `json:"purpose"`
	Operation  query.Operation `json:"operation,omitzero"` // info or copy; absent means either
	Identifier string          `json:"identifier"`
}

// A ConsentDecision is the holder's response to a request.
type ConsentDecision struct {
	Granted  bool `json:"granted"`
	CopyDays int  `json:"copyDays,omitzero"` // the longest lifetime of a copy: 1 to 90; default 30
}

package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// MaxAnchorsPerSearch is the maximum number of anchors in an AnchorSearch.
const MaxAnchorsPerSearch = 200

// An AnchorSearch is the result of a search in a province's trust list. It is not signed, so use it
// only for display.
type AnchorSearch struct {
	TrustList  uint64     `json:"trustList"`  // the number of the trust list
	NextUpdate trust.Time `json:"nextUpdate"` // when the trust list expires
	Total      int        `json:"total"`      // the number of anchors in the list, including refused ones
	Matches    int        `json:"matches"`    // the number of anchors that match the search
	// at most 200 of the matching anchors: first those that are refused, then those whose authority
	// is overdue, and then the others, each group sorted by ID
	Anchors []ListedAnchor `json:"anchors"`
}

// A ListedAnchor describes one anchor of a trust list, without its certificate and keys.
type ListedAnchor struct {
	ID              string            `json:"id"`
	Name            string            `json:"name"`
	Authority       string            `json:"authority"`
	Status          list.Status       `json:"status"`
	CredentialTypes []string          `json:"credentialTypes"`
	Coverage        list.CoverageKind `json:"coverage"`
	// when the certificate expires; absent if the certificate cannot be parsed
	NotAfter trust.Time `json:"notAfter,omitzero"`
	// why the anchor must be corrected or withdrawn; absent if there is no such reason
	Refusal *RefusedAnchor `json:"refusal,omitzero"`
	// present if the authority's heartbeat is overdue, and only for the node's own province
	Overdue *OverdueAuthority `json:"overdue,omitzero"`
}

// ListedAuthorities names the authorities that have an anchor in a trust list, in any status.
type ListedAuthorities struct {
	Authorities []string `json:"authorities"` // their 统一社会信用代码, sorted
}

// ListedTypes names the credential types that occur in the anchors of a trust list, in any status.
type ListedTypes struct {
	Types []ListedType `json:"types"` // sorted by code
}

// A ListedType is a credential type that occurs in a trust list.
type ListedType struct {
	Code   string `json:"code"`
	Issuer string `json:"issuer"` // the name of the first anchor that has the type
	// whether an anchor may issue the type in the format HT1; see "Several keys" in
	// docs/formats/writers.md
	IssuedAsCode bool `json:"issuedAsCode"`
}

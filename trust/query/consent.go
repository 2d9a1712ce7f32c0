package query

import "github.com/hutong-project/hutong/trust"

// A ConsentRequest is the Body of an OpConsent query. If ID is set, it polls the state of an
// earlier request. Otherwise it requests the holder's confirmation for the query's Identifier.
type ConsentRequest struct {
	ID        string    `json:"id,omitempty"`
	Operation Operation `json:"operation,omitempty"` // info or copy; empty means either
}

// The states of a consent.
const (
	ConsentPending = "pending"
	ConsentGranted = "granted"
	ConsentRefused = "refused"
	ConsentExpired = "expired"
)

// A ConsentState is the Body of the answer to an OpConsent query.
type ConsentState struct {
	ID      string         `json:"id"`
	State   string         `json:"state"`
	Expires trust.Time     `json:"expires"`           // when the request and its codes expire
	Purpose string         `json:"purpose,omitempty"` // the codes are valid only with this text
	Grants  []ConsentGrant `json:"grants,omitempty"`
}

// A ConsentGrant is the holder's code for one credential.
type ConsentGrant struct {
	Identifier string `json:"identifier"`
	HolderCode string `json:"holderCode"`
}

// Package adapter defines a small interface between a node and a licence store, the province's
// database of issued credentials. It is for stores that speak neither GB/T 36906 nor Shandong's
// CertShare. The province puts an HTTP server, the adapter, in front of its store and implements
// three calls in JSON (docs/formats/adapter.md). The package has the message types, a handler for
// adapters written in Go, and a conformance check.
//
// An adapter only looks licences up. Access rights, the comparison of names and the status log stay
// in the node, so that these rules are implemented once.
//
// Requests and answers contain personal data, and a code that a holder shows is a secret. None of
// them may be logged.
package adapter

import (
	"context"
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

// Limits of the contract.
const (
	MaxCode     = 4096 // bytes
	MaxLicences = 256  // in one answer
	MaxHolders  = 64   // of one licence
)

// An Adapter is either end of the contract. Its methods are called concurrently, and return when
// ctx ends. An error other than those of this package means "try later".
type Adapter interface {
	// Resolve may spend the code, so it is never repeated.
	Resolve(context.Context, ResolveRequest) (Resolution, error)
	// Find returns no licence only if the store has none.
	Find(context.Context, FindRequest) (Found, error)
	Copy(context.Context, CopyRequest) (File, error)
}

// The failures that repeating a call does not mend.
var (
	ErrNotOffered = errors.New("the adapter does not offer this call")
	ErrRefused    = errors.New("the store refused the request")
	ErrBadAnswer  = errors.New("the answer breaks the contract")
)

// A Use says who asks, and why. It is part of every request.
type Use struct {
	Requester Requester    `json:"requester"`
	Purpose   string       `json:"purpose,omitempty"`
	Matter    query.Matter `json:"matter,omitzero"`
	Case      string       `json:"case,omitempty"`
	Clerk     string       `json:"clerk,omitempty"`
}

// A Requester is an office, as its province has authenticated it.
type Requester struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
}

// UseOf returns the Use of a query.
func UseOf(q *query.Query) Use {
	return Use{Requester{q.From, string(q.Authority)}, q.Purpose, q.Matter, q.Case, q.Clerk}
}

// A ResolveRequest asks what a scanned code shows.
type ResolveRequest struct {
	Use
	Pattern string `json:"pattern"` // its ID in the province's trust list
	Code    []byte `json:"code"`    // as scanned
}

// A State says whether a code can be used.
type State string

// The states of a code.
const (
	Good    State = "good"
	Expired State = "expired"
	Used    State = "used"
	Unknown State = "unknown"
)

// A Resolution has licences if, and only if, the code is Good.
type Resolution struct {
	State    State     `json:"state"`
	Licences []Licence `json:"licences,omitempty"`
}

// A FindRequest has a type, and one of Identifier, LocalNumber and Holder.
type FindRequest struct {
	Use
	Type        string       `json:"type"`
	Authority   string       `json:"authority,omitempty"` // the issuer, if the requester knows it
	Identifier  string       `json:"identifier,omitempty"`
	LocalNumber string       `json:"localNumber,omitempty"`
	Holder      query.Holder `json:"holder,omitzero"`
}

// Found is the answer to a FindRequest. It includes licences that are not in force.
type Found struct {
	Licences []Licence `json:"licences"` // never null
}

// A CopyRequest asks for an annotated copy (加注件).
type CopyRequest struct {
	Use
	Identifier string     `json:"identifier"`
	Format     string     `json:"format"` // ofd or pdf
	Cause      string     `json:"cause"`  // the text to put on the copy
	Until      trust.Time `json:"until"`
}

// File is the answer to a CopyRequest.
type File struct {
	File []byte `json:"file"`
}

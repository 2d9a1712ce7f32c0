package api

import (
	"github.com/hutong-project/hutong/trust"
)

// ListAccepted is the response to an accepted list.
type ListAccepted struct {
	Digest trust.Digest `json:"digest"`
	Number uint64       `json:"number"`
	Index  uint64       `json:"index"` // Raft index; a node that has applied it has the document
}

// A ListHistory is a page of the heads that a cluster remembers of a province's current epoch: the
// first one with each trust list, and for each hour the last one that changed the log.
type ListHistory struct {
	Heads [][]byte `json:"heads"` // envelopes, oldest first; none after the last page
}

// A PackRequest selects the content of an offline pack.
type PackRequest struct {
	Provinces []PackChoice `json:"provinces"`
	// sequence of the national list that the client trusts; the pack continues it
	NationalList uint64 `json:"nationalList,omitzero"`
	// digests of the parts that the client has; the answer leaves them out
	Have []trust.Digest `json:"have,omitzero"`
}

// A PackChoice selects a province for an offline pack.
type PackChoice struct {
	Province    trust.Province `json:"province"`
	Authorities []string       `json:"authorities,omitzero"` // those whose revocations to include; absent means all
}

package api

import (
	"github.com/hutong-project/hutong/trust"
)

// ListAccepted is the response to an accepted list.
type ListAccepted struct {
	Digest trust.Digest `json:"digest"`
	Number uint64       `json:"number"`
	Index  uint64       `json:"index"` // the Raft index; a node that has applied this index has the document
}

// A ListHistory is a page of the heads that a cluster remembers of a province's current epoch: the
// first one with each trust list, and for each hour the last one that changed the log.
type ListHistory struct {
	Heads [][]byte `json:"heads"` // the envelopes of the heads, oldest first; empty after the last page
}

// A PackRequest selects the content of an offline pack.
type PackRequest struct {
	Provinces []PackChoice `json:"provinces"`
	// the sequence number of the national list that the client trusts; the pack continues the chain
	// from there
	NationalList uint64 `json:"nationalList,omitzero"`
	// the digests of the parts that the client already has, which the response leaves out
	Have []trust.Digest `json:"have,omitzero"`
}

// A PackChoice selects a province for an offline pack.
type PackChoice struct {
	Province trust.Province `json:"province"`
	// the authorities whose revocations to include; defaults to all
	Authorities []string `json:"authorities,omitzero"`
}

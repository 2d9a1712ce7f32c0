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

package accept

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The requests that a Verifier executes. All their exported fields are untrusted. The other fields
// are not sent to another node.

// National asks to accept national lists.
type National struct {
	_     struct{} `cbor:",toarray"`
	Chain [][]byte // in ascending order
}

// commandTarget is the size in bytes at which a chain of national lists is split into several commands.
const commandTarget = 3 << 20

// SplitChain divides a chain of national lists into requests that each fit one command.
func SplitChain(chain [][]byte) (all []National) {
	for _, run := range split(chain, commandTarget) {
		all = append(all, National{Chain: run})
	}

	return all
}

// List asks to put an own trust list in force.
type List struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte
}

// Batch asks to append an authority's signed batch.
type Batch struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte

	parsed *statuslog.SignedBatch // Raw, if this node has parsed it
}

// BatchOf returns the request for a parsed batch.
func BatchOf(s *statuslog.SignedBatch) Batch { return Batch{Raw: s.Raw, parsed: s} }

// Parsed returns the argument of BatchOf, or nil for a request of another node.
func (q Batch) Parsed() *statuslog.SignedBatch { return q.parsed }

// Update asks to accept the head of another province. It is the wire form of a registry.Update.
type Update struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Head     []byte
	List     []byte
	From     uint64
	Leaves   [][]byte

	verified *head.Verified // the leader verifies a forwarded head itself
}

// UpdateOf returns the request for u.
func UpdateOf(u registry.Update) Update {
	return Update{
		Province: u.Province,
		Head:     u.Head,
		List:     u.List,
		From:     u.FirstLeafIndex,
		Leaves:   u.Leaves,
		verified: u.VerifiedHead,
	}
}

func (u Update) value() registry.Update {
	return registry.Update{
		Province:       u.Province,
		Head:           u.Head,
		VerifiedHead:   u.verified,
		List:           u.List,
		FirstLeafIndex: u.From,
		Leaves:         u.Leaves,
	}
}

// Leaves asks to stage the leaves of an update without accepting its head.
type Leaves Update

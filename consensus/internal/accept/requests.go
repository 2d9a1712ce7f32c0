package accept

import (
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The requests that a Verifier executes. All their exported fields are untrusted. The other fields
// are not sent to another node.

// NationalListsRequest asks to accept national lists.
type NationalListsRequest struct {
	_     struct{} `cbor:",toarray"`
	Chain [][]byte // in ascending order
}

// targetCommandBytes is the size in bytes at which a chain of national lists is split into several
// commands.
const targetCommandBytes = 3 << 20

// SplitNationalChain divides a chain of national lists into requests that each fit one command.
// A list that raises the format version ends its request, so that a follower that cannot read that
// version can still apply the command. view is the local view, and may be outdated.
func SplitNationalChain(view *registry.View, chain [][]byte) (requests []NationalListsRequest) {
	formatVersion := 1
	if view.National != nil {
		formatVersion = view.National.Policy.FormatVersion
	}

	for _, chunk := range splitBySize(chain, targetCommandBytes) {
		for len(chunk) > 0 {
			lists := national.TruncateAfterRaise(chunk, formatVersion)
			requests = append(requests, NationalListsRequest{Chain: lists})
			formatVersion = max(formatVersion, national.FormatVersionOf(lists[len(lists)-1]))
			chunk = chunk[len(lists):]
		}
	}

	return requests
}

// TrustListRequest asks to put a trust list of the local province in force.
type TrustListRequest struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte   // see list.ReadCompressed
}

// BatchRequest asks to append an authority's signed batch.
type BatchRequest struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte

	Submitter state.Submitter `cbor:"-"` // set by the leader

	parsedBatch *statuslog.SignedBatch // the parsed form of Raw, if this node has parsed it
}

// NewBatchRequest returns the request for a parsed batch.
func NewBatchRequest(batch *statuslog.SignedBatch) BatchRequest {
	return BatchRequest{Raw: batch.Raw, parsedBatch: batch}
}

// ParsedBatch returns the batch that was passed to NewBatchRequest, or nil if another node
// forwarded the request.
func (r BatchRequest) ParsedBatch() *statuslog.SignedBatch { return r.parsedBatch }

// UpdateRequest asks to accept the head of another province. It is the wire form of a
// registry.Update.
type UpdateRequest struct {
	_          struct{} `cbor:",toarray"`
	Province   trust.Province
	Head       []byte
	List       []byte
	FirstIndex uint64
	Leaves     [][]byte

	verifiedHead *head.Verified // not forwarded: the leader verifies a forwarded head itself
}

// NewUpdateRequest returns the request for u.
func NewUpdateRequest(u registry.Update) UpdateRequest {
	return UpdateRequest{
		Province:     u.Province,
		Head:         u.Head,
		List:         u.List,
		FirstIndex:   u.FirstLeafIndex,
		Leaves:       u.Leaves,
		verifiedHead: u.VerifiedHead,
	}
}

func (u UpdateRequest) toUpdate() registry.Update {
	return registry.Update{
		Province:       u.Province,
		Head:           u.Head,
		VerifiedHead:   u.verifiedHead,
		List:           u.List,
		FirstLeafIndex: u.FirstIndex,
		Leaves:         u.Leaves,
	}
}

// StageLeavesRequest asks to stage the leaves of an update without accepting its head.
type StageLeavesRequest UpdateRequest

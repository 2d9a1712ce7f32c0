package api

import "github.com/hutong-project/hutong/trust"

// A RecoveredExtent tells a mirror how much of the province's own data a recovering cluster has.
// The mirror responds with a MirrorCopy if it has more.
type RecoveredExtent struct {
	Province trust.Province `json:"province"`
	// the number of the national list in force, or 0 if there is none
	NationalList uint64 `json:"nationalList"`
	// the province's epoch in the national list; 0 if no head can be accepted, for example after a
	// compromise
	Epoch uint64 `json:"epoch"`
	// the sequence number of the last head of Epoch, or 0 if there is none
	Head uint64 `json:"head"`
	// the digest of the stored trust list
	TrustList trust.Digest `json:"trustList,omitzero"`
	// index of the next leaf that the cluster needs
	Leaves uint64 `json:"leaves"`
	// the size of the log that the national list pins; present while the cluster has fewer leaves
	Pinned uint64 `json:"pinned,omitzero"`
}

// NeedsHead reports whether h is a head of the cluster's province that the cluster would accept.
func (r *RecoveredExtent) NeedsHead(h MirrorHead) bool {
	return h.Province == r.Province && h.Epoch == r.Epoch && h.Sequence > r.Head
}

// A MirrorCopy is the next piece of the data that a recovering cluster is missing: a national list,
// or else a head or leaves or both. All of it is signed or proven, so the cluster need not trust
// the mirror.
type MirrorCopy struct {
	NationalList []byte `json:"nationalList,omitzero"` // the envelope of a national list
	// the envelope of a head; absent for leaves that the national list pins
	Head []byte `json:"head,omitzero"`
	// the envelope of the trust list that Head pins, unless the cluster already has it
	TrustList []byte `json:"trustList,omitzero"`

	// Level and Index identify the subtree that Leaves contains. Path is its inclusion path in the
	// pinned log (RFC 6962, section 2.1.1).
	Level  uint64         `json:"level"`
	Index  uint64         `json:"index"`
	Leaves [][]byte       `json:"leaves,omitzero"`
	Path   []trust.Digest `json:"path,omitzero"`
}

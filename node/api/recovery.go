package api

import "github.com/hutong-project/hutong/trust"

// A Recovered tells a mirror how much of its own data a recovering cluster has. The mirror answers
// with a MirrorCopy if it has more.
type Recovered struct {
	Province trust.Province `json:"province"`
	// number of the list in force; 0 without one
	NationalList uint64 `json:"nationalList"`
	// in that list; 0 if no head can be taken, as after a compromise
	Epoch uint64 `json:"epoch"`
	// sequence of the last head of that epoch; 0 without one
	Head uint64 `json:"head"`
	// of the stored list
	TrustList trust.Digest `json:"trustList,omitzero"`
	// index of the next leaf that the cluster needs
	Leaves uint64 `json:"leaves"`
	// size of the log that the national list pins, while the cluster has less
	Pinned uint64 `json:"pinned,omitzero"`
}

// Lacks reports whether the cluster would take a head of its province.
func (r *Recovered) Lacks(h MirrorHead) bool {
	return h.Province == r.Province && h.Epoch == r.Epoch && h.Sequence > r.Head
}

// A MirrorCopy is the next piece of what a recovering cluster lacks: a national list, or else a
// head or leaves or both. All of it is signed or proven, so the cluster need not trust the mirror.
type MirrorCopy struct {
	NationalList []byte `json:"nationalList,omitzero"` // envelope
	Head         []byte `json:"head,omitzero"`         // envelope; absent for leaves that the national list pins
	TrustList    []byte `json:"trustList,omitzero"`    // envelope of the list that Head pins, unless the cluster has it

	// Leaves are the subtree with this level and index. Path is its inclusion path in the pinned
	// log (RFC 6962, section 2.1.1).
	Level  uint64         `json:"level"`
	Index  uint64         `json:"index"`
	Leaves [][]byte       `json:"leaves,omitzero"`
	Path   []trust.Digest `json:"path,omitzero"`
}

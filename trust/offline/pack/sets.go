package pack

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// SetKinds are the kinds of subjects that a pack has sets of.
var SetKinds = []statuslog.Kind{statuslog.KindCredential, statuslog.KindCertificate, statuslog.KindSeal}

// A Layer is a part that summarises a range of a status log. What it says about a subject overrides
// all earlier layers.
type Layer struct {
	_    struct{} `cbor:",toarray"`
	Sets []Set    // empty sets are omitted
	CRLs []CRL
}

// Marshal encodes the layer as a part.
func (l Layer) Marshal() ([]byte, error) { return encode(l) }

// A Set is one layer of the subjects of one kind to which an authority gave a status other than valid.
type Set struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Kind      statuslog.Kind // one of SetKinds
	// Count and Code hold the members in the encoding of package golomb. Only the first layer uses
	// them, so that false hits do not accumulate.
	Count uint32
	Code  []byte
	// AddedPrefixes and RemovedPrefixes hold the subjects that joined and left the set, each as its
	// first 8 bytes, in ascending order.
	AddedPrefixes, RemovedPrefixes []byte
}

const prefixSize = 8

// NetGrowth returns the number of subjects that s adds to its set, minus the number that it
// removes.
func (s *Set) NetGrowth() int {
	return int(s.Count) + (len(s.AddedPrefixes)-len(s.RemovedPrefixes))/prefixSize
}

// A CRL holds the dates of the newest CRL of a series.
type CRL struct {
	_                      struct{} `cbor:",toarray"`
	Subject                trust.Subject
	ThisUpdate, NextUpdate trust.Time
}

type setKey struct {
	authority string
	kind      statuslog.Kind
}

// A History records when subjects joined and left the sets of one province, in 16 bytes for each
// change. The zero value is empty.
type History struct{ changes map[setKey][]membershipChange }

type membershipChange struct {
	prefix    uint64
	changedAt uint32 // seconds since 1970
	delta     int32  // 1 if the subject joined, -1 if it left
}

// Record notes that a subject joined a set, or left it. For each subject, the calls must alternate
// and start with a join. The last call decides whether the subject is a member. The times are used
// only to assign the changes to layers.
func (h *History) Record(
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
	isJoin bool,
	changedAt trust.Time,
) {
	if h.changes == nil {
		h.changes = map[setKey][]membershipChange{}
	}

	key := setKey{authority, kind}
	c := membershipChange{prefix: golomb.Prefix(subject), changedAt: uint32(changedAt), delta: -1}
	if isJoin {
		c.delta = 1
	}

	h.changes[key] = append(h.changes[key], c)
}

// Layers returns the sets of each layer, oldest first. They depend only on the changes, so all
// nodes produce the same layers. Later changes alter only the last and smallest layers: the first
// layer stays the same until the number of changes has grown by a sixteenth to an eighth.
func (h *History) Layers() [][]Set {
	endTimes := h.layerEndTimes()
	layers := make([][]Set, len(endTimes))
	compareKeys := func(a, b setKey) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.authority, b.authority))
	}

	for _, key := range slices.SortedFunc(maps.Keys(h.changes), compareKeys) {
		for i, set := range splitIntoLayers(h.changes[key], endTimes) {
			set.Authority = key.authority
			set.Kind = key.kind
			if len(set.Code)+len(set.AddedPrefixes)+len(set.RemovedPrefixes) > 0 {
				layers[i] = append(layers[i], set)
			}
		}
	}

	return layers
}

// Each layer has about a sixteenth of the changes of the one before. Below 512 changes, another
// layer would not be worth its digest.
const (
	layerBits   = 4
	minStepBits = 6
)

// layerEndTimes returns the time of the last change of each layer. Layer i ends with change number
// n, where n is the total number of changes with only its first 4(i+1) binary digits kept. The last
// layer has all the rest.
func (h *History) layerEndTimes() (endTimes []uint32) {
	var times []uint32
	for _, changes := range h.changes {
		for _, c := range changes {
			times = append(times, c.changedAt)
		}
	}

	slices.Sort(times)
	for shift := bits.Len(uint(len(times))) - layerBits; shift >= minStepBits; shift -= layerBits {
		endTimes = append(endTimes, times[len(times)>>shift<<shift-1])
	}

	return append(endTimes, math.MaxUint32)
}

// splitIntoLayers distributes the changes of one set over the layers. It counts how often a prefix
// joined and left, so that two subjects with the same prefix cannot remove each other.
func splitIntoLayers(changes []membershipChange, endTimes []uint32) []Set {
	slices.SortFunc(changes, func(a, b membershipChange) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}

		return cmp.Compare(a.changedAt, b.changedAt)
	})

	sets := make([]Set, len(endTimes))
	var firstLayer golomb.Builder
	for len(changes) > 0 {
		prefix := changes[0].prefix
		memberCount := int32(0)
		for i, endTime := range endTimes {
			wasMember := memberCount > 0
			for len(changes) > 0 && changes[0].prefix == prefix && changes[0].changedAt <= endTime {
				memberCount += changes[0].delta
				changes = changes[1:]
			}

			switch isMember := memberCount > 0; {
			case isMember == wasMember:
			case i == 0:
				firstLayer.Add(prefix)
			case isMember:
				sets[i].AddedPrefixes = binary.BigEndian.AppendUint64(sets[i].AddedPrefixes, prefix)
			default:
				sets[i].RemovedPrefixes = binary.BigEndian.AppendUint64(sets[i].RemovedPrefixes, prefix)
			}
		}
	}

	sets[0].Count, sets[0].Code = firstLayer.Encode()
	return sets
}

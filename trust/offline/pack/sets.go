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

// A Layer is a part that stands in for a stretch of a status log. What it says about a subject
// overrides all earlier layers.
type Layer struct {
	_    struct{} `cbor:",toarray"`
	Sets []Set    // empty sets are omitted
	CRLs []CRL
}

// Marshal returns the part.
func (l Layer) Marshal() ([]byte, error) { return encode(l) }

// A Set is one layer of the subjects of one kind to which an authority gave a status other than valid.
type Set struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Kind      statuslog.Kind // one of SetKinds
	// Count and Code hold members as package golomb defines. Only the first layer uses them, so
	// false hits do not add up.
	Count uint32
	Code  []byte
	// Added and Removed hold the subjects that joined and left, each as its first 8 bytes, in
	// ascending order.
	Added, Removed []byte
}

const prefixSize = 8

// Growth returns by how many subjects s changes its set.
func (s *Set) Growth() int { return int(s.Count) + (len(s.Added)-len(s.Removed))/prefixSize }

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
type History struct{ changes map[setKey][]change }

type change struct {
	prefix uint64
	at     uint32 // seconds since 1970
	step   int32  // 1 or -1
}

// Record notes that a subject joined a set, or left it. For each subject, the calls must alternate
// and start with a join. The last call decides whether it is a member. The times only place the
// changes in layers.
func (h *History) Record(authority string, kind statuslog.Kind, s trust.Subject, joined bool, at trust.Time) {
	if h.changes == nil {
		h.changes = map[setKey][]change{}
	}

	key := setKey{authority, kind}
	c := change{prefix: golomb.Prefix(s), at: uint32(at), step: -1}
	if joined {
		c.step = 1
	}

	h.changes[key] = append(h.changes[key], c)
}

// Layers returns the sets of each layer, oldest first. They depend only on the changes, so all
// nodes make the same. Later changes alter only the last and smallest layers: the first one stays
// until there are a sixteenth to an eighth more.
func (h *History) Layers() [][]Set {
	ends := h.ends()
	layers := make([][]Set, len(ends))
	byName := func(a, b setKey) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.authority, b.authority))
	}

	for _, key := range slices.SortedFunc(maps.Keys(h.changes), byName) {
		for i, set := range split(h.changes[key], ends) {
			set.Authority = key.authority
			set.Kind = key.kind
			if len(set.Code)+len(set.Added)+len(set.Removed) > 0 {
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

// ends returns the time of the last change of each layer. Layer i ends with change number n, where
// n is the number of all changes with only its first 4(i+1) binary digits kept. The last layer has
// all the rest.
func (h *History) ends() (ends []uint32) {
	var times []uint32
	for _, changes := range h.changes {
		for _, c := range changes {
			times = append(times, c.at)
		}
	}

	slices.Sort(times)
	for shift := bits.Len(uint(len(times))) - layerBits; shift >= minStepBits; shift -= layerBits {
		ends = append(ends, times[len(times)>>shift<<shift-1])
	}

	return append(ends, math.MaxUint32)
}

// split returns one set's share of each layer. It counts joins and leaves, so two subjects with one
// prefix cannot remove each other.
func split(changes []change, ends []uint32) []Set {
	slices.SortFunc(changes, func(a, b change) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}

		return cmp.Compare(a.at, b.at)
	})

	sets := make([]Set, len(ends))
	var first golomb.Builder
	for len(changes) > 0 {
		prefix := changes[0].prefix
		members := int32(0)
		for i, end := range ends {
			was := members > 0
			for ; len(changes) > 0 && changes[0].prefix == prefix && changes[0].at <= end; changes = changes[1:] {
				members += changes[0].step
			}

			switch is := members > 0; {
			case is == was:
			case i == 0:
				first.Add(prefix)
			case is:
				sets[i].Added = binary.BigEndian.AppendUint64(sets[i].Added, prefix)
			default:
				sets[i].Removed = binary.BigEndian.AppendUint64(sets[i].Removed, prefix)
			}
		}
	}

	sets[0].Count, sets[0].Code = first.Encode()
	return sets
}

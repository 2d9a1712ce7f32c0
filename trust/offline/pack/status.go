package pack

import (
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A layer is a Layer that has been read.
type layer struct {
	sets map[setKey]*set
	crls []CRL
}

type set struct {
	coded          golomb.Set
	added, removed []uint64 // ascending
}

func readLayer(raw []byte) (layer, error) {
	var l Layer
	if err := decode(raw, &l); err != nil {
		return layer{}, err
	}

	sets := make(map[setKey]*set, len(l.Sets))
	for _, s := range l.Sets {
		key := setKey{s.Authority, s.Kind}
		if sets[key] != nil || !slices.Contains(SetKinds, s.Kind) {
			return layer{}, trust.Refuse(trust.Malformed, "offline pack: a set appears twice or has the wrong kind")
		}

		coded, err := golomb.Decode(s.Count, s.Code)
		if err != nil {
			return layer{}, err
		}

		added, goodAdded := readPrefixes(s.Added)
		removed, goodRemoved := readPrefixes(s.Removed)
		if !goodAdded || !goodRemoved {
			return layer{}, trust.Refuse(
				trust.Malformed,
				"offline pack: the changes of a set are cut short or out of order",
			)
		}

		sets[key] = &set{coded, added, removed}
	}

	return layer{sets, l.CRLs}, nil
}

func readPrefixes(raw []byte) (prefixes []uint64, ok bool) {
	for ; len(raw) >= prefixSize; raw = raw[prefixSize:] {
		prefixes = append(prefixes, binary.BigEndian.Uint64(raw))
	}

	return prefixes, len(raw) == 0 && slices.IsSorted(prefixes)
}

// mayContain reports whether a subject is in a set, or is a false hit. The newest layer that knows
// the subject decides.
func mayContain(layers []layer, key setKey, subject trust.Subject) bool {
	for _, l := range slices.Backward(layers) {
		s := l.sets[key]
		if s == nil {
			continue
		}

		if _, added := slices.BinarySearch(s.added, golomb.Prefix(subject)); added || s.coded.MayContain(subject) {
			return true
		}

		if _, removed := slices.BinarySearch(s.removed, golomb.Prefix(subject)); removed {
			return false
		}
	}

	return false
}

// statuses implements registry.StatusReader with the sets of a pack. Only a judgement may use it.
type statuses struct{ *Verified }

// Events returns events only for CRLs. It reports a hit in a set as verdict.ErrMaybeRevoked.
func (s statuses) Events(
	code trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	p := s.held[code]
	if p == nil ||
		authority == "" ||
		kind.OfFile() ||
		(kind == statuslog.KindCredential && len(p.Authorities) > 0 && !slices.Contains(p.Authorities, authority)) {
		return nil, verdict.ErrNotKnownOffline
	}

	for len(p.layers) < len(p.Layers) {
		l, err := load(s.store, p.Layers[len(p.layers)], readLayer)
		if err != nil {
			s.failure = err
			return nil, err
		}

		p.layers = append(p.layers, l)
	}

	if kind == statuslog.KindCRL {
		return crlEvent(p.layers, authority, subject), nil
	}

	if mayContain(p.layers, setKey{authority, kind}, subject) {
		return nil, verdict.ErrMaybeRevoked
	}

	return nil, nil
}

func crlEvent(layers []layer, authority string, subject trust.Subject) []statuslog.Entry {
	for _, l := range slices.Backward(layers) {
		for _, crl := range l.crls {
			if crl.Subject == subject {
				event := statuslog.Event{
					Kind:      statuslog.KindCRL,
					Subject:   subject,
					Effective: crl.ThisUpdate,
					Expires:   crl.NextUpdate,
				}
				return []statuslog.Entry{{Authority: authority, Event: event}}
			}
		}
	}

	return nil
}

package pack

import (
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A parsedLayer is a Layer that has been read.
type parsedLayer struct {
	sets map[setKey]*parsedSet
	crls []CRL
}

type parsedSet struct {
	members                        golomb.Set
	addedPrefixes, removedPrefixes []uint64 // ascending
}

func readLayer(raw []byte) (parsedLayer, error) {
	var layer Layer
	if err := decode(raw, &layer); err != nil {
		return parsedLayer{}, err
	}

	sets := make(map[setKey]*parsedSet, len(layer.Sets))
	for _, set := range layer.Sets {
		key := setKey{set.Authority, set.Kind}
		if sets[key] != nil || !slices.Contains(SetKinds, set.Kind) {
			return parsedLayer{}, trust.Refuse(
				trust.Malformed,
				"offline pack: a set appears twice or has the wrong kind",
			)
		}

		members, err := golomb.Decode(set.Count, set.Code)
		if err != nil {
			return parsedLayer{}, err
		}

		added, addedOK := readPrefixes(set.AddedPrefixes)
		removed, removedOK := readPrefixes(set.RemovedPrefixes)
		if !addedOK || !removedOK {
			return parsedLayer{}, trust.Refuse(
				trust.Malformed,
				"offline pack: the changes of a set are truncated or out of order",
			)
		}

		sets[key] = &parsedSet{members, added, removed}
	}

	return parsedLayer{sets, layer.CRLs}, nil
}

func readPrefixes(raw []byte) (prefixes []uint64, ok bool) {
	for ; len(raw) >= prefixSize; raw = raw[prefixSize:] {
		prefixes = append(prefixes, binary.BigEndian.Uint64(raw))
	}

	return prefixes, len(raw) == 0 && slices.IsSorted(prefixes)
}

// mayContain reports whether a subject is in a set, or is a false hit. The newest layer that
// mentions the subject decides.
func mayContain(layers []parsedLayer, key setKey, subject trust.Subject) bool {
	for _, l := range slices.Backward(layers) {
		s := l.sets[key]
		if s == nil {
			continue
		}

		if _, added := slices.BinarySearch(
			s.addedPrefixes,
			golomb.Prefix(subject),
		); added ||
			s.members.MayContain(subject) {
			return true
		}

		if _, removed := slices.BinarySearch(s.removedPrefixes, golomb.Prefix(subject)); removed {
			return false
		}
	}

	return false
}

// statusReader implements registry.StatusReader with the sets of a pack. It may be used only during
// a call to Judge.
type statusReader struct{ *Pack }

// Events returns events only for CRLs. It reports a hit in a set as verdict.ErrMaybeRevoked.
func (s statusReader) Events(
	province trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	state := s.provinces[province]
	if state == nil ||
		authority == "" ||
		kind.HasFileSubject() ||
		(kind == statuslog.KindCredential &&
			len(state.Authorities) > 0 && !slices.Contains(state.Authorities, authority)) {
		return nil, verdict.ErrNotKnownOffline
	}

	for len(state.loadedLayers) < len(state.Layers) {
		layer, err := loadPart(s.store, state.Layers[len(state.loadedLayers)], readLayer)
		if err != nil {
			s.partErr = err
			return nil, err
		}

		state.loadedLayers = append(state.loadedLayers, layer)
	}

	if kind == statuslog.KindCRL {
		return latestCRLEvent(state.loadedLayers, authority, subject), nil
	}

	if mayContain(state.loadedLayers, setKey{authority, kind}, subject) {
		return nil, verdict.ErrMaybeRevoked
	}

	return nil, nil
}

func latestCRLEvent(layers []parsedLayer, authority string, subject trust.Subject) []statuslog.Entry {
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

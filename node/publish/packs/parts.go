package packs

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A lazyPart is a part of a pack whose bytes are produced only if the client does not have them.
type lazyPart struct {
	ref         pack.PartRef
	loadContent func() ([]byte, error)
}

func newPartFromBytes(content []byte) lazyPart {
	return lazyPart{pack.RefOf(content), func() ([]byte, error) { return content, nil }}
}

// A partCollector collects the parts of one response. It takes the parts that the client does not
// have, until their size reaches pack.TargetResponseBytes.
type partCollector struct {
	knownDigests map[trust.Digest]bool
	parts        [][]byte
	totalBytes   int
	err          error // the first failure to produce a part
}

func newPartCollector(clientDigests []trust.Digest) *partCollector {
	p := &partCollector{knownDigests: make(map[trust.Digest]bool, len(clientDigests))}
	for _, digest := range clientDigests {
		p.knownDigests[digest] = true
	}

	return p
}

// addIfNeeded returns the Ref of candidate, and adds candidate if the client does not have it and
// there is room.
func (p *partCollector) addIfNeeded(candidate lazyPart) pack.PartRef {
	if !p.knownDigests[candidate.ref.Digest] && p.totalBytes < pack.TargetResponseBytes && p.err == nil {
		var content []byte
		content, p.err = candidate.loadContent()
		p.parts = append(p.parts, content)
		p.totalBytes += len(content)
		p.knownDigests[candidate.ref.Digest] = true
	}

	return candidate.ref
}

// A statusParts is the status of a province as parts.
type statusParts struct {
	parts        []lazyPart
	subjectCount int // in all sets
}

// buildStatusParts returns the parts with the sets of the given authorities, or of all authorities
// if none is given. The dates of CRLs change on their own schedule, so they get a layer of their
// own.
func buildStatusParts(setsByLayer [][]pack.Set, crls []pack.CRL, authorities []string) (out statusParts, _ error) {
	var layers []pack.Layer
	for _, layerSets := range setsByLayer {
		layers = append(layers, pack.Layer{Sets: slices.DeleteFunc(slices.Clone(layerSets), func(s pack.Set) bool {
			// CRLs and seal makers concern all authorities, so their sets are always kept.
			return s.Kind == statuslog.KindCredential && !isSelected(authorities, s.Authority)
		})})
	}

	for _, layer := range append(layers, pack.Layer{CRLs: crls}) {
		if len(layer.Sets)+len(layer.CRLs) == 0 {
			continue
		}

		content, err := layer.Marshal()
		if err != nil {
			return out, err
		}

		out.parts = append(out.parts, lazyPart{pack.RefOf(content), layer.Marshal})
		for i := range layer.Sets {
			out.subjectCount += layer.Sets[i].NetGrowth()
		}
	}

	return out, nil
}

// isSelected reports whether an authority is in selection, which must be sorted. An empty selection
// means all authorities.
func isSelected(selection []string, authority string) bool {
	_, found := slices.BinarySearch(selection, authority)
	return found || len(selection) == 0
}

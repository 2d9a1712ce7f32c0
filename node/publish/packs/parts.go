package packs

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A part is a part of a pack whose bytes are produced only if the client lacks them.
type part struct {
	ref     pack.Ref
	content func() ([]byte, error)
}

func partOf(content []byte) part {
	return part{pack.RefOf(content), func() ([]byte, error) { return content, nil }}
}

// A partCollector collects the parts of one answer: those that the client lacks, until it has
// pack.AnswerBytes.
type partCollector struct {
	has   map[trust.Digest]bool
	parts [][]byte
	size  int
	err   error // the first failure to produce a part
}

func newPartCollector(have []trust.Digest) *partCollector {
	p := &partCollector{has: make(map[trust.Digest]bool, len(have))}
	for _, digest := range have {
		p.has[digest] = true
	}

	return p
}

// offer returns the Ref of x, and adds x if the client lacks it and there is room.
func (p *partCollector) offer(x part) pack.Ref {
	if !p.has[x.ref.Digest] && p.size < pack.TargetResponseBytes && p.err == nil {
		var content []byte
		content, p.err = x.content()
		p.parts = append(p.parts, content)
		p.size = p.size + len(content)
		p.has[x.ref.Digest] = true
	}

	return x.ref
}

// A statusParts is the status of a province as parts.
type statusParts struct {
	parts    []part
	subjects int // in all sets
}

// layersOf returns the parts with the sets of some authorities; none means all. The dates of CRLs
// change on their own schedule, so they get a layer of their own.
func layersOf(sets [][]pack.Set, crls []pack.CRL, authorities []string) (out statusParts, _ error) {
	var layers []pack.Layer
	for _, all := range sets {
		layers = append(layers, pack.Layer{Sets: slices.DeleteFunc(slices.Clone(all), func(s pack.Set) bool {
			// CRLs and seal makers concern all authorities
			return s.Kind == statuslog.KindCredential && !wanted(authorities, s.Authority)
		})})
	}

	for _, l := range append(layers, pack.Layer{CRLs: crls}) {
		if len(l.Sets)+len(l.CRLs) == 0 {
			continue
		}

		content, err := l.Marshal()
		if err != nil {
			return out, err
		}

		out.parts = append(out.parts, part{pack.RefOf(content), l.Marshal})
		for i := range l.Sets {
			out.subjects += l.Sets[i].NetGrowth()
		}
	}

	return out, nil
}

// wanted reports whether an authority is among the chosen ones, which are sorted. None means all.
func wanted(chosen []string, authority string) bool {
	_, found := slices.BinarySearch(chosen, authority)
	return found || len(chosen) == 0
}

package packs

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// stolenKeys are the keys whose theft one trust list states.
type stolenKeys struct {
	list trust.Digest
	keys []trust.KeyID
}

// addThefts gives each province of a pack a last layer with the keys whose theft a province outside the
// pack states. A node applies those thefts (rule V8 of docs/spec.md), and a device lacks their lists.
func (m *Maker) addThefts(v *registry.View, packed []pack.Province) error {
	var history pack.History
	seen := map[trust.KeyID]bool{}
	for code, p := range v.Provinces {
		if !p.HasUsableList() || slices.ContainsFunc(packed, func(in pack.Province) bool { return in.Code == code }) {
			continue
		}

		keys, err := m.stolenIn(p)
		if err != nil {
			return err
		}

		for _, key := range keys {
			if !seen[key] {
				seen[key] = true
				history.Record(verdict.CompromisedKeysAuthority, statuslog.KindCertificate, trust.Subject(key), true, 0)
			}
		}
	}

	thefts, err := layersOf(history.Layers(), nil, nil)
	if err != nil {
		return err
	}

	for i := range packed {
		for _, layer := range thefts.parts {
			packed[i].Layers = append(packed[i].Layers, m.partCollector.offer(layer))
		}
	}

	return m.partCollector.err
}

// stolenIn returns the stolen keys of p's list, also those of rejected anchors. It reads each list
// once.
func (m *Maker) stolenIn(p *registry.Province) ([]trust.KeyID, error) {
	if known := m.stolen[p.Code]; known.list == p.List.Digest {
		return known.keys, nil
	}

	var keys []trust.KeyID
	marked := p.List.SelectByFlags(list.FlagCompromised)
	for a := range marked.Anchors() {
		keys = append(keys, a.Certificate.CanonicalKeyID())
	}

	for r := range marked.RefusedAnchors() {
		if r.Certificate != nil {
			keys = append(keys, r.Certificate.CanonicalKeyID())
		}
	}

	if err := p.List.CorruptionErr(); err != nil {
		return nil, err
	}

	m.stolen[p.Code] = stolenKeys{p.List.Digest, keys}
	return keys, nil
}

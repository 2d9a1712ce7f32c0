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

// cachedStolenKeys holds the keys that one trust list declares stolen.
type cachedStolenKeys struct {
	listDigest trust.Digest
	keys       []trust.KeyID
}

// addStolenKeys gives each province of a pack a final layer with the keys that provinces outside
// the pack have declared stolen. A node honours those declarations (rule V8 of docs/spec.md), but a
// device does not have the lists that contain them.
func (m *Maker) addStolenKeys(view *registry.View, packedProvinces []pack.Province) error {
	var history pack.History
	seenKeys := map[trust.KeyID]bool{}
	for province, p := range view.Provinces {
		if !p.HasUsableList() ||
			slices.ContainsFunc(packedProvinces, func(entry pack.Province) bool { return entry.Code == province }) {
			continue
		}

		keys, err := m.stolenKeysOf(p)
		if err != nil {
			return err
		}

		for _, key := range keys {
			if !seenKeys[key] {
				seenKeys[key] = true
				history.Record(verdict.CompromisedKeysAuthority, statuslog.KindCertificate, trust.Subject(key), true, 0)
			}
		}
	}

	stolenKeyParts, err := buildStatusParts(history.Layers(), nil, nil)
	if err != nil {
		return err
	}

	for i := range packedProvinces {
		for _, layer := range stolenKeyParts.parts {
			packedProvinces[i].Layers = append(packedProvinces[i].Layers, m.partCollector.addIfNeeded(layer))
		}
	}

	return m.partCollector.err
}

// stolenKeysOf returns the stolen keys in a province's trust list, including those of rejected
// anchors. It reads each list only once.
func (m *Maker) stolenKeysOf(province *registry.Province) ([]trust.KeyID, error) {
	if cacheEntry := m.stolenKeyCache[province.Code]; cacheEntry.listDigest == province.List.Digest {
		return cacheEntry.keys, nil
	}

	var keys []trust.KeyID
	stolenAnchors := province.List.SelectByFlags(list.FlagCompromised)
	for a := range stolenAnchors.Anchors() {
		keys = append(keys, a.Certificate.CanonicalKeyID())
	}

	for r := range stolenAnchors.RefusedAnchors() {
		if r.Certificate != nil {
			keys = append(keys, r.Certificate.CanonicalKeyID())
		}
	}

	if err := province.List.CorruptionErr(); err != nil {
		return nil, err
	}

	m.stolenKeyCache[province.Code] = cachedStolenKeys{province.List.Digest, keys}
	return keys, nil
}

package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkUncachedAnchor measures what a verdict pays for an anchor that is not in the cache, in
// the stored forms of cluster versions 1 and 2.
func BenchmarkUncachedAnchor(b *testing.B) {
	const anchorCount = 3000
	world := consensustest.NewWorld()
	p := world.Provinces[consensustest.LocalProvince]
	var ids []string
	for i := range anchorCount {
		code := trusttest.AuthorityCode(p.Code, 100+i/6)
		cert := p.CA.Certify(certs.Template{CommonName: code, OrganizationCode: code}, trusttest.NewKey().Public())
		ids = append(ids, fmt.Sprintf("a-%06d", i))
		p.NewAnchors = append(p.NewAnchors, trusttest.Anchor(ids[i], code, cert))
	}

	doc := p.NextList(nil)
	roots := world.National().Roots
	facts := EvaluateList(doc, &p.Entry, roots)

	db := newLogReplayer(b).db
	envelope, spans := doc.Envelope()
	split := liststore.NewSplit(envelope, spans, len(doc.Compressed()))
	batch := db.NewBatch()
	blockBytes := 0
	consensustest.Must(0, split.EachMissing(batch, p.Code, FragmentBytes, func(blocks []liststore.Block) error {
		for _, block := range blocks {
			blockBytes += len(block.Frame)
		}

		return putListBlocks(nil, batch, &PutListBlocks{Province: p.Code, Blocks: blocks})
	}))
	consensustest.Must(0, batch.Commit())

	for _, form := range []struct {
		name        string
		source      list.Source
		storedBytes int
	}{
		{"version=1", newLegacySource(doc.Compressed()), len(doc.Compressed())},
		{"version=2", liststore.NewSource(db, p.Code, split.Manifest), blockBytes},
	} {
		b.Run(form.name, func(b *testing.B) {
			form.source.Cache = list.NewCache(0)
			trustList := newStoredList(form.source, facts, roots)
			rng := rand.New(rand.NewPCG(1, 1))
			for b.Loop() {
				id := ids[rng.IntN(anchorCount)]
				hasID := func(a *list.Anchor) bool { return a.ID == id }
				if list.FindFirst(trustList.Select(list.ByID(id)).Entries(), hasID) == nil {
					b.Fatalf("anchor %s is missing: %v", id, trustList.CorruptionErr())
				}
			}

			b.ReportMetric(float64(form.storedBytes)/anchorCount, "stored-B/anchor")
		})
	}
}

//go:build integration

package consensus

import (
	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// prepareList returns a list in the form of the cluster version in force, after proposing any
// blocks that it needs.
func (d *driver) prepareList(raw []byte) []byte {
	doc := consensustest.Must(list.ReadCompressed(raw))
	if d.view().ClusterVersion < state.VersionListBlocks {
		return doc.Compressed()
	}

	tx := d.reference.core.StateSource().ReadTx()
	defer tx.Close()

	envelope, anchors := doc.Envelope()
	split := liststore.NewSplit(envelope, anchors, len(doc.Compressed()))
	putBlocks := func(blocks []liststore.Block) error {
		d.propose(&state.PutListBlocks{Province: doc.Province, Blocks: blocks}, wantApplied)
		return nil
	}

	consensustest.Must(0, split.EachMissing(tx.StoreReader(), doc.Province, state.FragmentBytes, putBlocks))
	return state.EncodeManifest(split.Manifest)
}

// advanceConversion raises the cluster version or, if that has been done, converts one list.
func (d *driver) advanceConversion(*rapid.T) {
	if d.view().ClusterVersion < state.VersionListBlocks {
		d.propose(&state.RaiseClusterVersion{Version: state.VersionListBlocks}, wantApplied)
		return
	}

	tx := d.reference.core.StateSource().ReadTx()
	legacyList := consensustest.Must(state.NextLegacyList(tx.StoreReader(), nil))
	tx.Close()
	if legacyList == nil {
		return
	}

	d.propose(&state.ConvertTrustList{
		Province:   legacyList.Province,
		ListDigest: legacyList.Digest,
		Manifest:   d.prepareList(legacyList.Compressed),
	}, wantApplied)
}

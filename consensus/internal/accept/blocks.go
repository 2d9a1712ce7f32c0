package accept

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// prepareList returns the form in which a command carries a trust list. Call it after all checks of
// the list, because it may store blocks, which are never deleted.
func (v *Verifier) prepareList(ctx context.Context, tx *state.ReadTx, doc *list.Document) ([]byte, error) {
	envelope, anchors := doc.Envelope()
	return v.putBlocks(ctx, tx, doc.Province, liststore.NewSplit(envelope, anchors, len(doc.Compressed())))
}

// putBlocks commits the blocks of a list that are not stored yet, in entries that are small enough
// for a slow link. It returns the list's encoded manifest.
func (v *Verifier) putBlocks(
	ctx context.Context,
	tx *state.ReadTx,
	province trust.Province,
	split *liststore.Split,
) ([]byte, error) {
	err := split.EachMissing(tx.StoreReader(), province, state.FragmentBytes, func(blocks []liststore.Block) error {
		_, err := v.cfg.Proposer.Commit(ctx, &state.PutListBlocks{Province: province, Blocks: blocks})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("storing a trust list of %s: %w", province, err)
	}

	return state.EncodeManifest(split.Manifest), nil
}

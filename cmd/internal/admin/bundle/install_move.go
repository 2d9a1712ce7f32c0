package bundle

import (
	"slices"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// changesPinnedList reports whether the bundle starts from a different national list than the
// installed one. It relies on the manifest, which an installation replaces last.
func (in *installation) changesPinnedList() bool {
	pinnedList, hasList := in.Files[config.NationalFile]
	if !hasList || in.oldManifest == nil {
		return false
	}

	return !slices.Contains(in.oldManifest.Digests, FileDigest{config.NationalFile, sm3.Sum(pinnedList)})
}

// moveData takes the node's data into the bundle's federation, if it belongs to a different one.
// From then on, the old configuration no longer starts.
func (in *installation) moveData() error {
	if in.Mirror {
		return nil
	}

	if repair.NeedsMove(in.DataDir, in.newCfg.NationalPinDigest()) {
		if in.MoveData == nil || !in.isSignedByInstalledKey() {
			return trust.Refuse(trust.UnknownKey,
				"the bundle is for a different federation, and the installed config key has not signed it; install the bundle that `hutong province move` wrote")
		}

		if err := in.MoveData(in.newCfg); err != nil {
			return err
		}
	}

	// An interrupted installation may have moved the data.
	isUnfinished := in.changesPinnedList() || keydir.Exists(in.path(config.IncompleteFile))
	if formerData := in.DataDir + datadir.BeforeMoveSuffix; isUnfinished && keydir.Exists(formerData) {
		in.FormerData = formerData
	}

	return nil
}

func (in *installation) isSignedByInstalledKey() bool {
	if !in.PinnedKeyID.IsZero() {
		return in.IsSignedBy(in.PinnedKeyID)
	}

	return in.oldManifest != nil && in.IsSignedBy(in.oldManifest.Keys[0].ID())
}

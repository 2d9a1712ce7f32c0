package node

import (
	"log/slog"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/coordinator/changes"
	"github.com/hutong-project/hutong/node/coordinator/drafts"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Move takes the data of a stopped pilot into the federation that cfg pins; see repair.Move.
// checkLists may refuse the move, given the last national list of the old federation and the pinned
// list of the new one. A process that runs as root works on the data as its owner.
func Move(cfg *config.Config, checkLists func(oldList, newList *national.Document) error, log *slog.Logger) error {
	newList, err := keydir.ParseFile(cfg.Path(config.NationalFile), national.Read)
	if err != nil {
		return err
	}

	registryCfg, err := registryConfigForRebuild(cfg, log)
	if err != nil {
		return err
	}

	opts := repair.MoveOptions{
		NationalList: newList,
		// These refer to the old federation's lists, and to a backup that can no longer be restored.
		ObsoleteNames: []string{drafts.DirName, changes.DirName, operate.LastBackupFileName},
		CheckState:    func(view *registry.View) error { return checkLists(view.National, newList) },
	}
	return keydir.RunAsOwner(cfg.DataDir, func() error { return repair.Move(registryCfg, opts) })
}

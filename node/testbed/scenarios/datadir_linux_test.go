//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// mountDisk mounts a file system as mkfs leaves it: open to all, and with lost+found.
// Its size is only a limit; the usage records refuse a small disk.
func mountDisk(t *testing.T, flags uintptr) string {
	dir := trusttest.Must(filepath.EvalSymlinks(t.TempDir()))
	if err := syscall.Mount("tmpfs", dir, "tmpfs", flags, "size=16g,mode=0755"); err != nil {
		tier.SkipOrFail(t, "the right to mount a file system: "+err.Error())
	}

	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	_ = os.Mkdir(filepath.Join(dir, "lost+found"), 0o700) // fails on the read-only one
	return dir
}

// A mount point, a link or a read-only disk is refused as the data directory, because a restore
// would fail there. The subdirectory that the refusal suggests works.
func TestDataOnItsOwnDisk(t *testing.T) {
	t.Parallel()
	disk := mountDisk(t, 0)
	readOnly := mountDisk(t, syscall.MS_RDONLY)
	links := t.TempDir()
	elsewhere := trusttest.Must(filepath.EvalSymlinks(t.TempDir()))
	good := filepath.Join(disk, "data")
	trusttest.Must(0, errors.Join(
		os.Symlink(disk, links+"/disk"),
		os.Symlink(elsewhere, links+"/other"),
		os.Symlink("absent", links+"/broken"),
	))
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := trusttest.Must(nodetest.New(nodetest.Plan{
			Dir:      t.TempDir(),
			Clusters: []nodetest.ClusterPlan{{Province: home}},
		}))
		defer f.Close()

		n := f.Nodes()[0]
		configureDataDir := func(dir string) *config.Config {
			n.Config.DataDir = dir
			trusttest.Must(0, n.WriteConfig())
			return trusttest.Must(config.Load(n.ConfigFile))
		}

		for dir, advice := range map[string]string{
			disk:               "dataDir: " + good,
			links + "/disk":    "dataDir: " + good,
			links + "/other":   "dataDir: " + elsewhere,
			links + "/broken":  "mount the disk",
			readOnly + "/data": "not writable",
		} {
			cfg := configureDataDir(dir)
			_, checkErr := node.Check(cfg)
			_, restoreErr := node.Restore(cfg, bytes.NewReader(nil), repair.RestoreOptions{}, n.Logger)
			_, recoverErr := node.Recover(ctx, cfg, repair.RecoverOptions{}, n.Logger)
			_, resyncErr := node.Resync(ctx, cfg, "", nil, n.Logger)
			for what, err := range map[string]error{
				"Check":   checkErr,
				"Start":   n.Start(),
				"Restore": restoreErr,
				"Recover": recoverErr,
				"Resync":  resyncErr,
			} {
				if !errors.Is(err, consensus.ErrWrongDir) || !strings.Contains(err.Error(), advice) {
					t.Errorf("%s(%s) = %v, want a refusal with %q", what, dir, err, advice)
				}
			}
		}

		cfg := configureDataDir(good)
		trusttest.Must(node.Check(cfg))
		trusttest.Must(0, errors.Join(n.Start(), f.PublishNational(ctx), f.PublishAll(ctx)))
		var backup bytes.Buffer
		trusttest.Must(n.Client.Snapshot(ctx, trusttest.Must(n.AddOperator("operator")), &backup))
		trusttest.Must(0, n.Stop())
		trusttest.Must(node.Restore(cfg, bytes.NewReader(backup.Bytes()), repair.RestoreOptions{
			Force:           true,
			NoOtherProvince: true,
		}, n.Logger))
		trusttest.Must(0, n.Start())
		trusttest.Must(f.Clusters[0].WaitForLeader(ctx))
	})
}

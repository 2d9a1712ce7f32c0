package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// copyDir returns the directory for a mirror, a backup or a new node. It holds only one of these at
// a time.
func (r *ageRun) copyDir() string { return filepath.Join(r.dir, "copy") }

// clearCopyDir stops the mirror and empties the copy directory.
func (r *ageRun) clearCopyDir() (err error) {
	if r.mirror != nil {
		err = r.mirror.Stop()
		r.mirror = nil
	}

	return errors.Join(err, os.RemoveAll(r.copyDir()), os.Mkdir(r.copyDir(), 0o700))
}

func (r *ageRun) reportCopySize() error {
	size, err := diskBytes(r.copyDir())
	r.options.Progress(fmt.Sprintf("  the copy takes up %.0f MiB on disk", mib(size)))
	return err
}

// measureStart starts a stopped node or mirror, and measures it until it is ready and has all data.
func (r *ageRun) measureStart(ctx context.Context, operation string, n *localnet.Node) error {
	if err := n.Start(); err != nil {
		return err
	}

	return r.measure(operation, n, func() error {
		if n != r.node {
			return r.awaitCatchUp(ctx, n)
		}

		return r.await(ctx, "the node to be ready", n, func() error { return n.CheckReady(ctx) })
	})
}

// awaitCatchUp waits until n is ready, and has the newest lists and the node's log.
func (r *ageRun) awaitCatchUp(ctx context.Context, n *localnet.Node) error {
	want, _, err := r.node.ProvinceState(ctx, r.localProvince.Code)
	if err != nil {
		return err
	}

	return r.await(ctx, n.Name+" to catch up", n, func() error {
		got, err := n.Client.Node(ctx)
		switch {
		case err != nil:
			return err
		case got.National == nil || got.National.Sequence != r.world.National().Sequence || len(got.Provinces) == 0:
			return errors.New("the latest national list is missing")
		case got.Provinces[0].Log != want.Log:
			return fmt.Errorf("the status log is %+v, expected %+v", got.Provinces[0].Log, want.Log)
		case got.Provinces[0].TrustListDigest != r.localProvince.Lists[len(r.localProvince.Lists)-1].Digest:
			return errors.New("the latest trust list is missing")
		}

		return n.CheckReady(ctx)
	})
}

// restartAll restarts the node and the mirror. The mirror stays stopped while the node is down, so
// that it does not have to wait to reconnect.
func (r *ageRun) restartAll(ctx context.Context) error {
	if err := localnet.Parallel(r.servers(), (*localnet.Node).Stop); err != nil {
		return err
	}

	for _, n := range r.servers() {
		if err := r.measureStart(ctx, "restart", n); err != nil {
			return err
		}
	}

	return nil
}

func (r *ageRun) startMirror(ctx context.Context) error {
	if err := r.clearCopyDir(); err != nil {
		return err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return err
	}

	listenAddress := fmt.Sprint("127.0.0.1:", ports[0])
	r.mirror = localnet.NewMirror(r.copyDir(), "mirror", listenAddress, r.node.Config.NationalPinDigest(), r.node.URL())
	if err := r.prepareNode(r.mirror, agedMirrorMemory); err != nil {
		return err
	}

	if err := r.mirror.WriteConfig(); err != nil {
		return err
	}

	const operation = "new mirror (linear)"
	startMirror := func() error { return r.measureStart(ctx, operation, r.mirror) }
	if err := r.measure(operation, r.node, startMirror); err != nil {
		return err
	}

	return r.reportCopySize()
}

// backUpAndRestore backs up the node and restores it. It deletes the node's former data only after
// the restored node has passed the checks.
func (r *ageRun) backUpAndRestore(ctx context.Context) error {
	if err := r.clearCopyDir(); err != nil {
		return err
	}

	lastRevocation, err := r.revokeNewCode(ctx, r.localProvince.Authorities[0])
	if err != nil {
		return err
	}

	backupFile := filepath.Join(r.copyDir(), "state.backup")
	err = r.measure("backup (linear)", r.node, func() error {
		return r.measureCommand(ctx, "backup (linear)", "backup", "save", backupFile, "--node", r.node.URL())
	})
	err = errors.Join(err, r.reportCopySize(), r.node.Stop())
	if err != nil {
		return err
	}

	// The node has signed heads since the backup began, hence --force.
	err = r.measureCommand(ctx, "restore (linear)",
		"backup", "restore", backupFile, "--config", r.node.ConfigFile, "--no-other-province", "--force")
	if err != nil {
		return err
	}

	if err := r.measureStart(ctx, "start after the restore", r.node); err != nil {
		return err
	}

	err = errors.Join(
		checkVerdict(ctx, r.node, lastRevocation.code, expectRevoked),
		r.checkSamples(ctx, r.node, agedSampleCount),
	)
	if err != nil {
		return err
	}

	return errors.Join(r.clearCopyDir(), os.RemoveAll(r.node.DataDir()+datadir.BeforeRestoreSuffix))
}

// replaceNode fills a new member from a snapshot, checks it, and removes it. The member gets no
// vote, so that an interrupted run leaves a cluster that has a majority.
func (r *ageRun) replaceNode(ctx context.Context) (err error) {
	// Before a restore, Raft would send its log from the first entry, and the Raft log does not
	// contain the events that logFiller wrote.
	loss, err := r.node.Client.LossReport(ctx, r.Operator)
	if err != nil || loss.Finished.IsZero() {
		return errors.Join(errors.New("the restore step must run before this step"), err)
	}

	if err := r.clearCopyDir(); err != nil {
		return err
	}

	newNode, err := r.configureMember()
	if err != nil {
		return err
	}

	if err := r.prepareNode(newNode, agedNodeMemory); err != nil {
		return err
	}

	token, err := r.node.Client.NewJoinToken(ctx, r.Operator, time.Hour)
	if err != nil {
		return err
	}

	_, err = r.node.Client.Join(
		ctx,
		token.Token,
		api.Join{ID: newNode.Name, Address: newNode.Config.LocalMember().Address, ReadOnly: true},
	)
	if err != nil {
		return err
	}

	defer func() {
		removal := api.MemberChange{ID: newNode.Name, Force: true, LoseRecords: true}
		err = errors.Join(
			err,
			newNode.Stop(),
			r.node.Client.ChangeMember(context.WithoutCancel(ctx), r.Operator, "remove", removal),
		)
	}()

	err = r.measure("snapshot (linear)",
		r.node, func() error { return r.measureStart(ctx, "snapshot (linear): new node", newNode) })
	if err != nil {
		return err
	}

	return errors.Join(r.reportCopySize(), r.checkSamples(ctx, newNode, agedSampleCount))
}

// configureMember writes the files of a second node. The node gets a new ID, since the ID of a
// removed member cannot be reused.
func (r *ageRun) configureMember() (*localnet.Node, error) {
	ports, err := freeports.Allocate(3)
	if err != nil {
		return nil, err
	}

	member := config.Member{
		ID:      fmt.Sprint("node-", time.Now().UnixMilli()),
		Address: fmt.Sprint("127.0.0.1:", ports[0]),
	}
	cfg := r.node.Config
	cfg.Node = member.ID
	cfg.Dir = r.copyDir()
	cfg.DataDir = "data"
	cfg.Cluster.Bootstrap = false
	cfg.Cluster.Listen = ""
	cfg.Cluster.Members = append(slices.Clone(cfg.Cluster.Members), member)
	cfg.API.Listen = fmt.Sprint("127.0.0.1:", ports[1])
	cfg.Federation.Listen = fmt.Sprint("127.0.0.1:", ports[2])
	cfg.Federation.IdentityFile = filepath.Join(cfg.Dir, config.PeerKeyFile)
	if _, err := keyfile.CreatePeerKey(cfg.Federation.IdentityFile, cfg.Node, nodetest.Protector); err != nil {
		return nil, err
	}

	n := &localnet.Node{Name: member.ID, ConfigFile: filepath.Join(cfg.Dir, config.NodeFile), Config: cfg}
	if err := n.WriteConfig(); err != nil {
		return nil, err
	}

	settingsFile := filepath.Join(filepath.Dir(r.node.ConfigFile), config.SettingsFile)
	return n, os.Link(settingsFile, filepath.Join(cfg.Dir, config.SettingsFile))
}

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

// copies returns the directory for a mirror, a backup or a new node. It has one of them at a time.
func (r *ageRun) copies() string { return filepath.Join(r.dir, "copy") }

// clearCopies stops the mirror, and leaves the directory of copies empty.
func (r *ageRun) clearCopies() (err error) {
	if r.mirror != nil {
		err = r.mirror.Stop()
		r.mirror = nil
	}

	return errors.Join(err, os.RemoveAll(r.copies()), os.Mkdir(r.copies(), 0o700))
}

func (r *ageRun) reportCopy() error {
	size, err := diskBytes(r.copies())
	r.options.Progress(fmt.Sprintf("  the copy has %.0f MiB on disk", mib(size)))
	return err
}

// start measures a stopped node or mirror until it is ready and has all data.
func (r *ageRun) start(ctx context.Context, operation string, n *localnet.Node) error {
	if err := n.Start(); err != nil {
		return err
	}

	return r.measure(operation, n, func() error {
		if n != r.node {
			return r.awaitCopy(ctx, n)
		}

		return r.await(ctx, "the node to be ready", n, func() error { return n.CheckReady(ctx) })
	})
}

// awaitCopy waits until n is ready, and has the newest lists and the node's log.
func (r *ageRun) awaitCopy(ctx context.Context, n *localnet.Node) error {
	want, _, err := r.node.ProvinceState(ctx, r.own.Code)
	if err != nil {
		return err
	}

	return r.await(ctx, n.Name+" to catch up", n, func() error {
		got, err := n.Client.Node(ctx)
		switch {
		case err != nil:
			return err
		case got.National == nil || got.National.Sequence != r.world.National().Sequence || len(got.Provinces) == 0:
			return errors.New("it lacks the national list")
		case got.Provinces[0].Log != want.Log:
			return fmt.Errorf("its log is %+v, want %+v", got.Provinces[0].Log, want.Log)
		case got.Provinces[0].TrustListDigest != r.own.Lists[len(r.own.Lists)-1].Digest:
			return errors.New("it lacks the trust list")
		}

		return n.CheckReady(ctx)
	})
}

// restartAll keeps the mirror stopped while the node is, so that it does not wait to reconnect.
func (r *ageRun) restartAll(ctx context.Context) error {
	if err := localnet.Parallel(r.verifiers(), (*localnet.Node).Stop); err != nil {
		return err
	}

	for _, n := range r.verifiers() {
		if err := r.start(ctx, "restart", n); err != nil {
			return err
		}
	}

	r.parts = nil // the node's next pack is a first one again
	return nil
}

func (r *ageRun) startMirror(ctx context.Context) error {
	if err := r.clearCopies(); err != nil {
		return err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return err
	}

	listen := fmt.Sprint("127.0.0.1:", ports[0])
	r.mirror = localnet.NewMirror(r.copies(), "mirror", listen, r.node.Config.NationalPinDigest(), r.node.URL())
	if err := r.prepare(r.mirror, agedMirrorMemory); err != nil {
		return err
	}

	if err := r.mirror.Configure(); err != nil {
		return err
	}

	const operation = "new mirror (linear)"
	if err := r.measure(operation, r.node, func() error { return r.start(ctx, operation, r.mirror) }); err != nil {
		return err
	}

	return r.reportCopy()
}

// backUpAndRestore deletes the node's former data only when the restored node has passed the checks.
func (r *ageRun) backUpAndRestore(ctx context.Context) error {
	if err := r.clearCopies(); err != nil {
		return err
	}

	last, err := r.revoke(ctx, r.own.Authorities[0])
	if err != nil {
		return err
	}

	file := filepath.Join(r.copies(), "state.backup")
	err = r.measure("backup (linear)", r.node, func() error {
		return r.command(ctx, "backup (linear)", "backup", "save", file, "--node", r.node.URL())
	})
	err = errors.Join(err, r.reportCopy(), r.node.Stop())
	if err != nil {
		return err
	}

	// The node has signed heads since the backup began, hence --force.
	err = r.command(ctx, "restore (linear)",
		"backup", "restore", file, "--config", r.node.ConfigFile, "--no-other-province", "--force")
	if err != nil {
		return err
	}

	r.parts = nil
	if err := r.start(ctx, "start after the restore", r.node); err != nil {
		return err
	}

	err = errors.Join(checkVerdict(ctx, r.node, last.code, expectRevoked), r.checkSamples(ctx, r.node, agedSamples))
	if err != nil {
		return err
	}

	return errors.Join(r.clearCopies(), os.RemoveAll(r.node.DataDir()+datadir.BeforeRestoreSuffix))
}

// replaceNode fills a new member from a snapshot, checks it, and removes it. The member gets no
// vote, so that an interrupted run leaves a cluster that has a majority.
func (r *ageRun) replaceNode(ctx context.Context) (err error) {
	// Until a restore, Raft would send its log from the first entry, and that lacks the fill.
	loss, err := r.node.Client.Loss(ctx, r.Operator)
	if err != nil || loss.Finished.IsZero() {
		return errors.Join(errors.New("the step restore must have run before"), err)
	}

	if err := r.clearCopies(); err != nil {
		return err
	}

	n, err := r.configureMember()
	if err != nil {
		return err
	}

	if err := r.prepare(n, agedNodeMemory); err != nil {
		return err
	}

	token, err := r.node.Client.NewJoinToken(ctx, r.Operator, time.Hour)
	if err != nil {
		return err
	}

	_, err = r.node.Client.Join(
		ctx,
		token.Token,
		api.Join{ID: n.Name, Address: n.Config.Self().Address, ReadOnly: true},
	)
	if err != nil {
		return err
	}

	defer func() {
		member := api.MemberChange{ID: n.Name, Force: true, LoseRecords: true}
		err = errors.Join(
			err,
			n.Stop(),
			r.node.Client.ChangeMember(context.WithoutCancel(ctx), r.Operator, "remove", member),
		)
	}()

	err = r.measure("snapshot (linear)", r.node, func() error { return r.start(ctx, "snapshot (linear): new node", n) })
	if err != nil {
		return err
	}

	return errors.Join(r.reportCopy(), r.checkSamples(ctx, n, agedSamples))
}

// configureMember writes the files of a second node. Its ID is new, since a removed one cannot return.
func (r *ageRun) configureMember() (*localnet.Node, error) {
	ports, err := freeports.Allocate(3)
	if err != nil {
		return nil, err
	}

	self := config.Member{ID: fmt.Sprint("node-", time.Now().UnixMilli()), Address: fmt.Sprint("127.0.0.1:", ports[0])}
	c := r.node.Config
	c.Node = self.ID
	c.Dir = r.copies()
	c.DataDir = "data"
	c.Cluster.Bootstrap = false
	c.Cluster.Listen = ""
	c.Cluster.Members = append(slices.Clone(c.Cluster.Members), self)
	c.API.Listen = fmt.Sprint("127.0.0.1:", ports[1])
	c.Federation.Listen = fmt.Sprint("127.0.0.1:", ports[2])
	c.Federation.IdentityFile = filepath.Join(c.Dir, config.PeerKeyFile)
	if _, err := keyfile.NewIdentity(c.Federation.IdentityFile, c.Node, nodetest.Protector); err != nil {
		return nil, err
	}

	n := &localnet.Node{Name: self.ID, ConfigFile: filepath.Join(c.Dir, config.NodeFile), Config: c}
	if err := n.Configure(); err != nil {
		return nil, err
	}

	settings := filepath.Join(filepath.Dir(r.node.ConfigFile), config.SettingsFile)
	return n, os.Link(settings, filepath.Join(c.Dir, config.SettingsFile))
}

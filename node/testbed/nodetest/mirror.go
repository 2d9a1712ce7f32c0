package nodetest

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
)

// StartMirror starts a mirror that follows upstreams, which are addresses or directories. It
// belongs to the first cluster's province, and runs like that cluster's nodes. change edits the
// mirror before it starts, and may be nil. The mirror may not be ready yet: see WaitReady. The
// caller stops it.
func (f *Federation) StartMirror(name string, change func(*Node), upstreams ...string) (*Node, error) {
	ports, err := f.AllocatePorts(1)
	if err != nil {
		return nil, err
	}

	c := f.Clusters[0]
	template := c.Nodes[0]
	mirrorNode := localnet.NewMirror(
		filepath.Dir(c.Dir),
		name,
		fmt.Sprint("127.0.0.1:", ports[0]),
		template.Config.NationalPinDigest(),
		upstreams...,
	)
	mirrorNode.Config.Province = string(c.Province)
	mirrorNode.Binary = template.Binary
	mirrorNode.Logger = template.Logger
	f.assignHost(mirrorNode)
	if change != nil {
		change(mirrorNode)
	}

	if mirrorNode.Config.Mirror.TokenFile != "" { // the mirror has joined the province
		mirrorNode.Settings = template.Settings
	}

	if err := mirrorNode.WriteConfig(); err != nil {
		return nil, err
	}

	return mirrorNode, mirrorNode.Start()
}

// WaitForReady waits until a node or a mirror is ready.
func WaitForReady(ctx context.Context, n *Node) error {
	return localnet.Retry(ctx, n.Name+" to be ready", localnet.Timeout, n.CheckReady, n)
}

// RunMirrorOnce does what `hutong node run --once` does.
func (f *Federation) RunMirrorOnce(ctx context.Context, upstream string, pin trust.Digest, dir string) error {
	cfg := &config.Config{
		DataDir:     dir,
		NationalPin: pin.String(),
		Mirror:      &config.Mirror{Upstreams: []string{upstream}},
	}
	if err := cfg.FillDefaultsAndCheck(); err != nil {
		return err
	}

	_, err := mirror.SyncOnce(ctx, mirror.Config{
		Settings:    cfg,
		Logger:      slog.New(slog.DiscardHandler),
		Environment: server.Environment{Network: f.externalNetwork()},
	})
	return err
}

package node

import (
	"context"
	"log/slog"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/registry"
)

// directoryFollowerFeature returns the feature that follows federation.directory as a source of
// data in addition to the peers (docs/reference/mirrors.md).
func directoryFollowerFeature() feature.Feature {
	var follower directoryFollower
	return feature.Feature{
		Open: func(host *feature.Host) error {
			if host.Config.Federation.Directory == "" {
				return feature.ErrDisabled
			}

			follower = directoryFollower{
				host,
				files.NewDirectory(host.Config.Federation.Directory),
				host.Log.With("part", "directory"),
			}
			return nil
		},
		Run: func(ctx context.Context) error {
			return feature.RunAll(
				ctx,
				follower.run,
				func(ctx context.Context) error { return follower.directory.RunCleanup(ctx, follower.log) },
			)
		},
	}
}

type directoryFollower struct {
	host      *feature.Host
	directory *files.Directory
	log       *slog.Logger
}

// run follows the directory until ctx is done. It restarts the follower when a recovery begins or
// ends, because a follower skips the cluster's own data except during a recovery.
func (d *directoryFollower) run(ctx context.Context) error {
	reg := d.host.Registry
	for ctx.Err() == nil {
		follower, err := files.NewFollower(files.FollowerConfig{
			Sources:              []files.Source{d.directory},
			Registry:             reg,
			PinnedNationalDigest: d.host.Config.NationalPinDigest(),
			Clock:                d.host.Clock,
			Logger:               d.log,
		})
		if err != nil {
			return err
		}

		wasRecovering := reg.View().Recovery != nil
		err = feature.RunAll(ctx, follower.Run, func(ctx context.Context) error {
			return reg.WaitUntil(ctx, func(v *registry.View) bool { return (v.Recovery != nil) != wasRecovering })
		})
		if err != nil {
			<-ctx.Done() // the node or its registry is stopping, and the registry reports why
		}
	}

	return nil
}

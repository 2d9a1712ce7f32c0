package node

import (
	"context"
	"log/slog"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/registry"
)

// directoryFeature follows federation.directory, beside the peers (docs/operate/mirrors.md).
func directoryFeature() feature.Feature {
	var d directory
	return feature.Feature{
		Open: func(host *feature.Host) error {
			if host.Config.Federation.Directory == "" {
				return feature.ErrOff
			}

			d = directory{host, files.Dir(host.Config.Federation.Directory), host.Log.With("part", "directory")}
			return nil
		},
		Run: func(ctx context.Context) error {
			return feature.Together(ctx, d.follow, func(ctx context.Context) error { return d.source.Tidy(ctx, d.log) })
		},
	}
}

type directory struct {
	host   *feature.Host
	source *files.Directory
	log    *slog.Logger
}

// follow starts again when a recovery begins or ends, because a follower passes over the cluster's
// own data at other times.
func (d *directory) follow(ctx context.Context) error {
	r := d.host.Registry
	for ctx.Err() == nil {
		follower, err := files.NewFollower(files.FollowerConfig{
			Sources:  []files.Source{d.source},
			Registry: r,
			Pin:      d.host.Config.Pin(),
			Clock:    d.host.Clock,
			Logger:   d.log,
		})
		if err != nil {
			return err
		}

		recovering := r.View().Recovering != nil
		err = feature.Together(ctx, follower.Run, func(ctx context.Context) error {
			return r.Wait(ctx, func(v *registry.View) bool { return (v.Recovering != nil) != recovering })
		})
		if err != nil {
			<-ctx.Done() // the node or its registry is stopping, and the registry reports why
		}
	}

	return nil
}

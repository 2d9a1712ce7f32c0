package mirror

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/node/server/feature"
)

// publishFeature keeps mirror.publish filled (docs/reference/mirrors.md).
func (m *Mirror) publishFeature() feature.Feature {
	if m.cfg.Mirror.Publish == "" {
		return feature.Feature{}
	}

	return feature.Feature{Run: func(ctx context.Context) error {
		for !m.caughtUp.Load() { // a follower would mistake partial data for the full set
			if delay.Sleep(ctx, 100*time.Millisecond) != nil {
				return nil
			}
		}

		return m.withPublishWriter(ctx, (*files.Writer).Run)
	}}
}

// publishOnce brings mirror.publish up to date, provided that the first catch-up has completed.
func (m *Mirror) publishOnce(ctx context.Context) error {
	if m.cfg.Mirror.Publish == "" || !m.caughtUp.Load() {
		return nil
	}

	return m.withPublishWriter(ctx, (*files.Writer).WriteOnce)
}

// withPublishWriter calls write with a writer of mirror.publish.
func (m *Mirror) withPublishWriter(ctx context.Context, write func(*files.Writer, context.Context) error) error {
	log := m.server.Log.With("part", "directory")
	publisher := files.NewPublisher(files.PublisherConfig{
		Registry: mirrorfiles.NewStore(m.registry.ViewSource),
		Clock:    m.server.Clock,
		Logger:   log,
	})
	w := files.NewWriter(files.WriterConfig{
		Dir:        m.cfg.Mirror.Publish,
		Source:     publisher,
		ResendRate: int64(m.cfg.Mirror.PublishRateKiB) << 10,
		Logger:     log,
	})
	return feature.RunAll(ctx, publisher.Run, func(ctx context.Context) error { return write(w, ctx) })
}

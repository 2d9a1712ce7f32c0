package tracker

import (
	"context"
	"path/filepath"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/reports"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// callMirrorReports asks another node for the reports of the mirrors.
const callMirrorReports = "mirror-reports"

// FeatureConfig names the other features that are needed to serve the mirrors.
type FeatureConfig struct {
	Records RecordStore // nil if the node keeps none
	// SubjectKey returns the key with the given SM3 digest, or nil unless the node holds it and a
	// trust list names it.
	SubjectKey func(context.Context, trust.Digest) ([]byte, error)
	// SettingsStamp identifies the province settings in force at the node.
	SettingsStamp func() api.SettingsStamp
}

// Feature opens the zero Tracker t, runs it and serves the province's mirrors.
func (t *Tracker) Feature(cfg FeatureConfig) feature.Feature {
	return feature.Feature{
		Step: "reading the reports of the mirrors",
		Open: func(host *feature.Host) error {
			cfg := Config{
				AdmittedMirrors: host.Tokens.Mirrors,
				View:            host.PublishedRegistry.View,
				Registry:        host.Registry,
				Now:             host.Now,
			}
			t.open(cfg, reports.Config[storedReport]{
				File:         filepath.Join(host.Config.DataDir, "mirrors.json"),
				Members:      reports.ClusterCall{Members: host.Members, Kind: callMirrorReports},
				SyncInterval: reports.SyncInterval(host),
				Logger:       host.Log,
			})
			return host.Metrics.Register(t)
		},
		Routes: func(s *route.Shared) []route.Route { return t.routes(s, cfg) },
		Calls: []feature.CallHandler{
			feature.NewCallHandler(callMirrorReports, func(_ context.Context, c reports.Cursor) (reports.Page, error) {
				return t.reports.PageAfter(c)
			}),
		},
		Run: func(ctx context.Context) error { return t.reports.Run(ctx) },
		Close: func() error {
			t.reports.Save()
			return nil
		},
	}
}

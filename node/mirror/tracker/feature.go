package tracker

import (
	"context"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// callMirrorReports asks another node for the reports of the mirrors.
const callMirrorReports = "mirrors"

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
			t.open(Config{
				ReportsFile:        filepath.Join(host.Config.DataDir, "mirrors.json"),
				AdmittedMirrors:    host.Tokens.Mirrors,
				View:               host.PublishedRegistry.View,
				Now:                host.Now,
				Logger:             host.Log,
				Registry:           host.Registry,
				FetchMemberReports: func(ctx context.Context) [][]byte { return fetchMemberReports(ctx, host.Members) },
				SyncInterval:       min(time.Duration(host.Config.Federation.ExchangeInterval), 5*time.Second),
			})
			return host.Metrics.Register(t)
		},
		Routes: func(s *route.Shared) []route.Route { return t.routes(s, cfg) },
		Calls: []feature.CallHandler{
			feature.NewCallHandler(
				callMirrorReports,
				func(context.Context, bool) ([]byte, error) { return t.Marshal() },
			),
		},
		Run: t.Run,
	}
}

func fetchMemberReports(ctx context.Context, members feature.Members) (allReports [][]byte) {
	feature.CallAllMembers(ctx, members, callMirrorReports, true, func(_ string, reports []byte, err error) {
		if err == nil { // after an error, the next round tries again
			allReports = append(allReports, reports)
		}
	})

	return allReports
}

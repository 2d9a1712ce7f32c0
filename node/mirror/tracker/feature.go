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

// callMirrors asks another node for the reports of the mirrors.
const callMirrors = "mirrors"

// FeatureConfig names the other features that answer the mirrors.
type FeatureConfig struct {
	Records Records // nil if the node keeps none
	// SubjectKey returns the key with an SM3, or nil unless the node holds it and a trust list
	// names it.
	SubjectKey func(context.Context, trust.Digest) ([]byte, error)
	// Settings names the province settings in force at the node.
	Settings func() api.SettingsStamp
}

// Feature opens the zero Tracker t, runs it and answers the province's mirrors.
func (t *Tracker) Feature(cfg FeatureConfig) feature.Feature {
	return feature.Feature{
		Step: "reading the reports of the mirrors",
		Open: func(h *feature.Host) error {
			t.open(Config{
				File:     filepath.Join(h.Config.DataDir, "mirrors.json"),
				Admitted: h.Tokens.Mirrors,
				View:     h.Published.View,
				Now:      h.Now,
				Logger:   h.Log,
				Registry: h.Registry,
				Others:   func(ctx context.Context) [][]byte { return reportsOf(ctx, h.Members) },
				Every:    min(time.Duration(h.Config.Federation.ExchangeInterval), 5*time.Second),
			})
			return h.Metrics.Register(t)
		},
		Routes: func(s *route.Shared) []route.Route { return t.routes(s, cfg) },
		Calls: []feature.Call{
			feature.Serve(callMirrors, func(context.Context, bool) ([]byte, error) { return t.Marshal() }),
		},
		Run: t.Run,
	}
}

func reportsOf(ctx context.Context, members feature.Members) (all [][]byte) {
	feature.AskAll(ctx, members, callMirrors, true, func(_ string, reports []byte, err error) {
		if err == nil { // the next round tries again
			all = append(all, reports)
		}
	})

	return all
}

package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/mirror/mirrors"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
)

// callMirrors asks another node for the reports of the mirrors.
const callMirrors = "mirrors"

// mirrorsFeature answers the province's mirrors. It needs the records and the federation.
func (s *startup) mirrorsFeature() feature.Feature {
	return feature.Feature{
		Step: "reading the reports of the mirrors", Open: opening(s.openMirrors),
		Routes: func(shared *route.Shared) []route.Route {
			service := mirrors.Service{Board: s.mirrors, SubjectKey: s.cluster.serveSubjectKey}
			if s.records != nil {
				service.Records = s.records
			}
			return mirrors.Routes(shared, service)
		},
		Calls: []feature.Call{feature.Serve(callMirrors, func(context.Context, bool) ([]byte, error) { return s.mirrors.Marshal() })},
		Run:   func(ctx context.Context) error { return s.mirrors.Run(ctx) },
	}
}

func (s *startup) openMirrors() error {
	s.mirrors = mirrors.Open(mirrors.Config{
		File: filepath.Join(s.cfg.DataDir, "mirrors.json"), Admitted: s.server.Tokens.Mirrors, View: registryAdapter{s.registry}.View,
		Others: s.cluster.mirrorReports, Every: min(time.Duration(s.cfg.Federation.Exchange), 5*time.Second), Now: s.now, Logger: s.log,
	})
	return s.metrics.Register(s.mirrors)
}

func (c *cluster) mirrorReports(ctx context.Context) (all [][]byte) {
	for _, id := range c.Others() {
		if reports, err := feature.Ask[[]byte](ctx, c.Members, id, callMirrors, true); err == nil { // the next round tries again
			all = append(all, reports)
		}
	}
	return all
}

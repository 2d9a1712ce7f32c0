package server

import (
	"context"
	"os"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
)

// HTTPFeature serves the routes of all earlier features. Run stops this feature first. configure
// adds the registry and anything else that only the node or mirror can supply.
func (s *Server) HTTPFeature(configure func(*route.Config, *httpapi.Config)) feature.Feature {
	f := feature.Step("setting up the HTTP interface", func() error {
		s.openHTTP(configure)
		return nil
	})

	f.Run = func(context.Context) error { return s.apiServer.Serve(s.listener) }
	return f
}

func (s *Server) openHTTP(configure func(*route.Config, *httpapi.Config)) {
	routeCfg := route.Config{
		NodeID:        s.Config.Node,
		Province:      s.Config.ProvinceCode(),
		AddressFilter: s.Settings.AddressFilter,
		Metrics:       route.NewMetrics(s.Metrics),
		Clock:         s.Clock,
	}
	if s.AuditLog != nil {
		routeCfg.AuditLog = s.AuditLog
	}

	consoleHandler := console.New()
	if os.Getenv(console.DemoNoticeEnvVar) != "" {
		consoleHandler.AddDemoNotice()
	}

	apiCfg := httpapi.Config{
		Tokens:        s.Tokens,
		Logger:        s.Log,
		TLCP:          s.APITLCPConfig(),
		Console:       consoleHandler,
		Proxies:       s.Config.API.Proxies(),
		ServeProfiles: s.Config.API.Pprof,
	}
	if s.httpsReloader != nil {
		apiCfg.TLS = s.httpsReloader.ServerConfig()
	}

	configure(&routeCfg, &apiCfg)
	apiCfg.Shared = route.NewShared(routeCfg)
	apiCfg.Routes = feature.Routes(s.features, apiCfg.Shared)
	s.apiServer = httpapi.New(apiCfg)
}

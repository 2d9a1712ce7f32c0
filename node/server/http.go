package server

import (
	"context"
	"os"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
)

// HTTPFeature serves the routes of all earlier features. Run stops it first. complete adds the
// registry and whatever else only the owner has.
func (s *Server) HTTPFeature(complete func(*route.Config, *httpapi.Config)) feature.Feature {
	f := feature.Step("setting up the HTTP interface", func() error {
		s.openHTTP(complete)
		return nil
	})

	f.Run = func(context.Context) error { return s.api.Serve(s.listener) }
	return f
}

func (s *Server) openHTTP(complete func(*route.Config, *httpapi.Config)) {
	common := route.Config{
		Node:          s.Config.Node,
		Province:      s.Config.ProvinceCode(),
		AddressFilter: s.Settings.AddressFilter,
		Usage:         route.NewUsage(s.Metrics),
		Clock:         s.Clock,
	}
	if s.Audit != nil {
		common.Audit = s.Audit
	}

	pages := console.NewWithBuilder(os.Getenv(console.BuilderVariable))
	if os.Getenv(console.NoticeVariable) != "" {
		pages.AddDemoNotice()
	}

	c := httpapi.Config{
		Tokens:  s.Tokens,
		Logger:  s.Log,
		TLCP:    s.APITLCP(),
		Console: pages,
		Proxies: s.Config.API.Proxies(),
	}
	if s.https != nil {
		c.TLS = s.https.ServerConfig()
	}

	complete(&common, &c)
	c.Shared = route.NewShared(common)
	c.Routes = feature.Routes(s.features, c.Shared)
	s.api = httpapi.New(c)
}

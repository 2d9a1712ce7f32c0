package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/mirror/home"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
)

// homeLinkFeature opens before the verifier, which needs its subject keys, its records and its
// relay.
func (m *Mirror) homeLinkFeature() feature.Feature {
	var recorder *records.Manager
	return feature.Feature{
		Step: "setting up mirror.home",
		Open: func(h *feature.Host) error {
			linkCfg, err := m.loadHomeLinkConfig()
			if err != nil {
				return err
			}

			if recorder = m.openUsageRecorder(linkCfg); recorder != nil {
				linkCfg.UsageRecorder = recorder
				m.verifyConfig.UsageRecorder = recorder
				h.Metrics.MustRegister(recorder)
			}

			m.homeLink = home.New(linkCfg)
			m.verifyConfig.Relay = m.homeLink
			return nil
		},
		Routes: func(shared *route.Shared) []route.Route { return m.homeLink.Routes(shared) },
		Run:    func(ctx context.Context) error { return m.homeLink.Run(ctx) },
		Close: func() error {
			if recorder == nil {
				return nil
			}

			return recorder.Close()
		},
	}
}

// loadHomeLinkConfig reads the files that the link needs. It does not set Records in the result.
func (m *Mirror) loadHomeLinkConfig() (cfg home.Config, err error) {
	cfg = home.Config{
		Dir:            m.cfg.DataDir,
		Protector:      m.server.Protector,
		Registry:       m.registry,
		Store:          m.registry,
		Settings:       m.server.Settings,
		Certificate:    m.firstExpiringCertificate,
		ReportInterval: time.Duration(m.cfg.Mirror.ReportInterval),
		Logger:         m.server.Log.With("part", "home"),
	}
	for _, address := range m.cfg.Mirror.Home {
		client, err := m.newHTTPClient(address)
		if err != nil {
			return cfg, fmt.Errorf("%s: %w", address, err)
		}

		cfg.Nodes = append(cfg.Nodes, home.Node{Address: strings.TrimRight(address, "/"), Transport: client.Transport})
	}

	tokenFile := m.cfg.Mirror.TokenFile
	cfg.Token, err = m.readToken(tokenFile)
	looksLikeToken := strings.HasPrefix(cfg.Token, access.TokenPrefix) && !strings.ContainsAny(cfg.Token, " \r\n")
	if err == nil && tokenFile != "" && !looksLikeToken {
		err = fmt.Errorf("%s does not contain an access token", tokenFile)
	}

	return cfg, err
}

func (m *Mirror) firstExpiringCertificate() (first api.MirrorCertificate) {
	for _, d := range slices.Concat(m.server.HTTPSDeadlines(), m.server.TLCPDeadlines()) {
		if first.NotAfter.IsZero() || d.ExpiresAt < first.NotAfter {
			first = api.MirrorCertificate{NotBefore: d.NotBefore, NotAfter: d.ExpiresAt}
		}
	}

	return first
}

// openUsageRecorder returns nil if the mirror keeps no usage records. Without a token it could not
// deliver them.
func (m *Mirror) openUsageRecorder(linkCfg home.Config) *records.Manager {
	cfg, disabledErr := records.PrepareConfig(&m.server.Host)
	if disabledErr != nil || linkCfg.Token == "" {
		return nil
	}

	cfg.Registry = m.registry
	cfg.SendInterval = linkCfg.ReportInterval
	return records.Open(cfg)
}

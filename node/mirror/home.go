package mirror

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/mirror/home"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
)

// homeFeature opens before the verifier, which needs its subject keys, its records and its relay.
func (m *Mirror) homeFeature() feature.Feature {
	var recorder *records.Manager
	return feature.Feature{
		Step: "setting up mirror.home",
		Open: func(h *feature.Host) error {
			c, err := m.homeConfig()
			if err != nil {
				return err
			}

			if recorder = m.openRecords(c); recorder != nil {
				c.Records = recorder
				m.verifying.Records = recorder
				h.Metrics.MustRegister(recorder)
			}

			m.home = home.New(c)
			m.verifying.Relay = m.home
			return nil
		},
		Routes: func(shared *route.Shared) []route.Route { return m.home.Routes(shared) },
		Run:    func(ctx context.Context) error { return m.home.Run(ctx) },
		Close: func() error {
			if recorder == nil {
				return nil
			}

			return recorder.Close()
		},
	}
}

// homeConfig reads the files that the link needs. The result lacks Records.
func (m *Mirror) homeConfig() (c home.Config, err error) {
	c = home.Config{
		Dir:       m.cfg.DataDir,
		Protector: m.server.Protector,
		Registry:  m.registry,
		Store:     m.registry,
		Settings:  m.server.Settings,
		Every:     time.Duration(m.cfg.Mirror.ReportInterval),
		Logger:    m.server.Log.With("part", "home"),
	}
	for _, address := range m.cfg.Mirror.Home {
		client, err := m.client(address)
		if err != nil {
			return c, fmt.Errorf("%s: %w", address, err)
		}

		c.Nodes = append(c.Nodes, home.Node{Address: strings.TrimRight(address, "/"), Transport: client.Transport})
	}

	file := m.cfg.Mirror.TokenFile
	c.Token, err = m.token(file)
	if err == nil &&
		file != "" &&
		(!strings.HasPrefix(c.Token, access.TokenPrefix) || strings.ContainsAny(c.Token, " \r\n")) {
		err = fmt.Errorf("%s does not hold an access token", file)
	}

	return c, err
}

// openRecords returns nil if the mirror keeps no records of use. Without a token it could not
// deliver them.
func (m *Mirror) openRecords(link home.Config) *records.Manager {
	c, off := records.ConfigOf(&m.server.Host)
	if off != nil || link.Token == "" {
		return nil
	}

	c.Registry = m.registry
	c.SendEvery = link.Every
	return records.Open(c)
}

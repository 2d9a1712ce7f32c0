package upstream

import (
	"cmp"
	"fmt"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/server/feature"
)

// Stores are the connections to the province's licence stores. Call Feature on the zero value to
// set it up.
type Stores struct {
	stores  []queries.Store
	clients []*Client
}

// Feature opens and closes the connections.
func (s *Stores) Feature() feature.Feature {
	return feature.Feature{
		Step: "setting up the licence store",
		Open: s.open,
		Close: func() error {
			for _, client := range s.clients {
				client.Close()
			}

			return nil
		},
	}
}

// All returns the stores in the order of the configuration.
func (s *Stores) All() []queries.Store { return s.stores }

func (s *Stores) open(host *feature.Host) error {
	for i, cfg := range host.Config.Stores {
		settingName := config.StoreSettingName(i)
		roots, err := host.Config.ReadRoots(settingName+".ca", cfg.CAFile)
		if err != nil {
			return err
		}

		client, err := Open(cfg, host.Protector)
		if err != nil {
			return fmt.Errorf("%s: %w", settingName, err)
		}

		cfg.Name = cmp.Or(cfg.Name, settingName)
		client.Log = host.Log.With("part", "store", "store", cfg.Name)
		if host.Network != nil {
			client.SetDialer(host.Network.Dial)
		}

		if tlcpFiles := host.TLCPPairs[config.StoreTLCPName(i)]; tlcpFiles != nil {
			client.UseTLCP(tlcpFiles.ClientConfig())
		} else if roots != nil {
			client.UseRoots(roots)
		}

		store := queries.Store{Settings: cfg, DialectClient: client}
		if cfg.Dialect == config.AdapterDialect {
			store = queries.Store{Settings: cfg, Adapter: client}
		}

		s.clients = append(s.clients, client)
		s.stores = append(s.stores, store)
	}

	return nil
}

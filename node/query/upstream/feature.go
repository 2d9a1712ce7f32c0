package upstream

import (
	"cmp"
	"errors"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/node/server/feature"
)

// Stores are the connections to the province's licence stores. Call Feature on the zero value to
// set it up.
type Stores struct {
	stores  []home.Store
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
func (s *Stores) All() []home.Store { return s.stores }

// open never fails: a store whose files are unusable must not stop the node's other services.
func (s *Stores) open(host *feature.Host) error {
	for i, cfg := range host.Config.Stores {
		cfg.Name = cmp.Or(cfg.Name, config.StoreSettingName(i))
		client, err := openClient(host, i)
		if err != nil {
			host.Log.Error("a licence store is disabled until the node restarts", "store", cfg.Name, "error", err)
		} else {
			s.clients = append(s.clients, client)
		}

		store := home.Store{Settings: cfg, IsDisabled: err != nil}
		if cfg.Dialect == config.AdapterDialect {
			store.Adapter = client
		} else {
			store.DialectClient = client
		}

		s.stores = append(s.stores, store)
	}

	return nil
}

// openClient opens the client of the i-th store.
func openClient(host *feature.Host, i int) (*Client, error) {
	if err := host.Config.CheckStoreFiles(i); err != nil {
		return nil, err
	}

	cfg := host.Config.Stores[i]
	roots, err := host.Config.ReadRoots(config.StoreSettingName(i)+".ca", cfg.CAFile)
	if err != nil {
		return nil, err
	}

	client, err := Open(cfg, host.Protector)
	if err != nil {
		return nil, err
	}

	if host.Network != nil {
		client.SetDialer(host.Network.Dial)
	}

	switch tlcpFiles := host.TLCPPairs[config.StoreTLCPName(i)]; {
	case tlcpFiles != nil:
		client.UseTLCP(tlcpFiles.ClientConfig())
	case cfg.TLCP != nil:
		return nil, errors.New("the store's TLCP files cannot be read")
	case roots != nil:
		client.UseRoots(roots)
	}

	return client, nil
}

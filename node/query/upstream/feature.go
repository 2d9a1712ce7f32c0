package upstream

import (
	"cmp"
	"fmt"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/server/feature"
)

// Stores are the connections to the province's licence stores. The zero value is ready for Feature.
type Stores struct {
	all       []queries.Store
	upstreams []*Store
}

// Feature opens and closes the connections.
func (s *Stores) Feature() feature.Feature {
	return feature.Feature{
		Step: "setting up the licence store",
		Open: s.open,
		Close: func() error {
			for _, u := range s.upstreams {
				u.Close()
			}

			return nil
		},
	}
}

// All returns the stores in the order of the configuration.
func (s *Stores) All() []queries.Store { return s.all }

func (s *Stores) open(h *feature.Host) error {
	for i, cfg := range h.Config.Stores {
		setting := config.StoreSettingName(i)
		roots, err := h.Config.ReadRoots(setting+".ca", cfg.CAFile)
		if err != nil {
			return err
		}

		u, err := Open(cfg, h.Protector)
		if err != nil {
			return fmt.Errorf("%s: %w", setting, err)
		}

		cfg.Name = cmp.Or(cfg.Name, setting)
		u.Log = h.Log.With("part", "store", "store", cfg.Name)
		if h.Network != nil {
			u.DialWith(h.Network.Dial)
		}

		if files := h.Pairs[config.StoreTLCPName(i)]; files != nil {
			u.UseTLCP(files.ClientConfig())
		} else if roots != nil {
			u.UseRoots(roots)
		}

		store := queries.Store{Settings: cfg, Dialect: u}
		if cfg.Dialect == config.AdapterDialect {
			store = queries.Store{Settings: cfg, Adapter: u}
		}

		s.upstreams = append(s.upstreams, u)
		s.all = append(s.all, store)
	}

	return nil
}

package mirror

import (
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/publish/addresses"
	"github.com/hutong-project/hutong/node/server/feature"
)

// missedHeads is how many head intervals may pass without any new head before clients should prefer another address.
const missedHeads = 3

func (m *Mirror) addressesFeature() feature.Feature {
	return addresses.OfMirror(addresses.MirrorConfig{Sources: m.addressSources, Fresh: m.fresh})
}

// addressSources returns the home nodes. Only a mirror without them takes the word of its upstreams.
func (m *Mirror) addressSources() (all []*client.Client, _ error) {
	sources := m.cfg.Mirror.Home
	if len(sources) == 0 {
		sources = m.cfg.Mirror.Upstreams
	}
	for _, address := range sources {
		if !config.IsAddress(address) {
			continue
		}
		link, err := m.client(address)
		if err != nil {
			return nil, err
		}
		source, err := client.New(address, client.Config{HTTP: link})
		if err != nil {
			return nil, err
		}
		all = append(all, source)
	}
	return all, nil
}

// fresh reports whether the mirror is ready and receives new data. The age of the data shows a break further up the chain.
func (m *Mirror) fresh() bool {
	state, national := m.State(), m.registry.View().National
	return m.operate.Ready() && national != nil && state.LastError == "" && state.AgeSeconds <= missedHeads*int64(national.Policy.Clocks.HeadInterval)
}

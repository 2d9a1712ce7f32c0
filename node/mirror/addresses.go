package mirror

import (
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
)

// missedHeads is how many head intervals may pass without any new head before clients should prefer another address.
const missedHeads = 3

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

// fresh reports whether the mirror is ready and receives new data. Nothing else decides that: see route.Shared.Fresh.
//
// An upstream that hangs causes no error for a long time, so one must have confirmed the data within files.MaxSilence. A directory
// confirms nothing between its files. There, only the age of the newest head shows a break.
func (m *Mirror) fresh() bool {
	if len(m.dirs) < len(m.cfg.Mirror.Upstreams) && m.server.Clock().Sub(m.follower.Status().Confirmed) > files.MaxSilence {
		return false
	}
	state, national := m.State(), m.registry.View().National
	return m.operate.Ready() && national != nil && state.LastError == "" && state.AgeSeconds <= missedHeads*int64(national.Policy.Clocks.HeadInterval) &&
		!m.homeContradicted()
}

// homeContradicted reports whether the mirror has proof that its province contradicted itself; without the setting province, that any did.
// A mirror that a recovery has missed gets such a proof, and takes no further head, while the nodes work on.
func (m *Mirror) homeContradicted() bool {
	for code, p := range m.registry.View().Provinces {
		if p.Equivocation != nil && (m.cfg.Province == "" || code == m.cfg.Code()) {
			return true
		}
	}
	return false
}

package mirror

import (
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
)

// missedHeads is how many head intervals may pass without any new head before clients should prefer
// another address.
const missedHeads = 3

// addressSources returns the home nodes. Only a mirror without them takes the word of its upstreams.
func (m *Mirror) addressSources() (all []*client.Client, _ error) {
	sources := m.cfg.Mirror.Home
	if len(sources) == 0 {
		sources = m.cfg.Mirror.Upstreams
	}

	for _, address := range sources {
		if !config.IsHTTPUpstream(address) {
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

// fresh reports whether the mirror is ready and still receives new data. A mirror that has lost its
// upstream goes on giving verdicts for as long as the national policy accepts heads of that age,
// but it may be missing a revocation that a node already has. So responses carry this much stricter
// signal (route.Shared.Fresh), and clients that have another server prefer it.
//
// All of these must hold:
//
//   - If any upstream is an HTTP server, an upstream has confirmed within files.MaxSilence that the
//     mirror has all its data. The absence of errors is not enough, because a connection that hangs
//     reports none for a long time. An upstream that is not fresh itself confirms nothing, so the
//     signal propagates along a chain of mirrors.
//   - The mirror is ready: it has completed its first catch-up, its clock is not in doubt, and it
//     has a usable national list.
//   - The best upstream is not failing. Refused data of a single province does not count as that.
//   - The newest head of any province is at most missedHeads head intervals old. Provinces sign
//     heads even when nothing changes, so this detects a break that no upstream reports. It is the
//     only test for a directory, which says nothing between its files.
//   - The mirror has no proof of equivocation by its own province; see homeContradicted.
func (m *Mirror) fresh() bool {
	if len(m.dirs) < len(m.cfg.Mirror.Upstreams) &&
		m.server.Clock().Sub(m.follower.Status().ConfirmedAt) > files.MaxSilence {
		return false
	}

	state := m.State()
	national := m.registry.View().National
	return m.operate.Ready() &&
		national != nil &&
		state.LastError == "" &&
		state.AgeSeconds <= missedHeads*int64(national.Policy.Clocks.HeadInterval) &&
		!m.homeContradicted()
}

// homeContradicted reports whether the mirror has proof of equivocation by its own province, or by
// any province if the setting province is absent. This can happen without malice: a cluster that
// was restored from a backup without hearing from this mirror may sign heads that conflict with one
// that the mirror has. The mirror then accepts no further head of that province, while the nodes
// carry on, and the heads of other provinces would still make it look fresh.
func (m *Mirror) homeContradicted() bool {
	for code, p := range m.registry.View().Provinces {
		if p.Equivocation != nil && (m.cfg.Province == "" || code == m.cfg.ProvinceCode()) {
			return true
		}
	}

	return false
}

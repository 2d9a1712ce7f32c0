package mirror

import (
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
)

// maxMissedHeads is how many head intervals may pass without any new head before clients should
// prefer another address.
const maxMissedHeads = 3

// newAddressListClients returns clients for the servers that supply the address list. These are the
// home nodes; only a mirror without home nodes trusts its upstreams for this.
func (m *Mirror) newAddressListClients() (clients []*client.Client, _ error) {
	sources := m.cfg.Mirror.Home
	if len(sources) == 0 {
		sources = m.cfg.Mirror.Upstreams
	}

	for _, address := range sources {
		if !config.IsHTTPUpstream(address) {
			continue
		}

		httpClient, err := m.newHTTPClient(address)
		if err != nil {
			return nil, err
		}

		source, err := client.New(address, client.Config{HTTP: httpClient})
		if err != nil {
			return nil, err
		}

		clients = append(clients, source)
	}

	return clients, nil
}

// isFresh reports whether the mirror is ready and still receives new data. A mirror that has lost
// its upstream goes on giving verdicts for as long as the national policy accepts heads of that
// age, but it may be missing a revocation that a node already has. So responses carry this much
// stricter signal (route.Shared.IsFresh), and clients that have another server prefer it.
//
// All of these must hold:
//
//   - If any upstream is an HTTP server, an upstream has confirmed within files.MaxConfirmationAge
//     that the mirror has all its data. The absence of errors is not enough, because a connection
//     that hangs reports none for a long time. An upstream that is not fresh itself confirms
//     nothing, so the signal propagates along a chain of mirrors.
//   - The mirror is ready: it has completed its first catch-up, its clock is not in doubt, and it
//     has a usable national list.
//   - The best upstream is not failing. Refusing the data of a single province does not count as a
//     failure.
//   - The newest head of any province is at most maxMissedHeads head intervals old. Provinces sign
//     heads even when nothing changes, so this detects a break that no upstream reports. It is the
//     only test for a directory, which gives no sign of life between files.
//   - The mirror has no proof of equivocation by its own province; see hasLocalEquivocation.
func (m *Mirror) isFresh() bool {
	if len(m.upstreamDirs) < len(m.cfg.Mirror.Upstreams) &&
		m.server.Clock().Sub(m.follower.Status().ConfirmedFreshAt) > files.MaxConfirmationAge {
		return false
	}

	state, _ := m.State()
	national := m.registry.View().National
	return m.operatorHandler.IsReady() &&
		national != nil &&
		state.LastError == "" &&
		state.AgeSeconds <= maxMissedHeads*int64(national.Policy.Clocks.HeadInterval) &&
		!m.hasLocalEquivocation()
}

// hasLocalEquivocation reports whether the mirror has proof of equivocation by its own province, or
// by any province if the province setting is absent. This can happen without malice: a cluster that
// was restored from a backup without hearing from this mirror may sign heads that conflict with one
// that the mirror has. The mirror then accepts no further head of that province, while the nodes
// carry on, and the heads of other provinces would still make it look fresh.
func (m *Mirror) hasLocalEquivocation() bool {
	for province, p := range m.registry.View().Provinces {
		if p.Equivocation != nil && (m.cfg.Province == "" || province == m.cfg.ProvinceCode()) {
			return true
		}
	}

	return false
}

package addresses

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// callAddress asks a member for its public address.
const callAddress = "address"

// refresh is how often the members are asked, and how often a mirror fetches the list. Until that
// first succeeds, the pauses are shorter.
const refresh = 30 * time.Second

// A member is the response to callAddress.
type member struct {
	URL    string `cbor:"url"`
	Region string `cbor:"region"`
}

type node struct {
	host *feature.Host
	own  member

	mu     sync.Mutex
	others map[string]member // by id; a member that is down keeps its entry
}

// OfNode returns the feature of a node. listening returns the API's host:port, and is called after
// the earlier features have opened.
func OfNode(listening func() string) feature.Feature {
	n := &node{others: map[string]member{}}
	return feature.Feature{
		Open: func(host *feature.Host) error {
			n.host = host
			n.own = member{ownURL(host.Config, listening()), cmp.Or(host.Config.API.Region, host.Config.Province)}
			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return routes(s, n.list) },
		Calls: []feature.Call{
			feature.Serve(callAddress, func(context.Context, struct{}) (member, error) { return n.own, nil }),
		},
		Run: func(ctx context.Context) error { return feature.Poll(ctx, refresh, n.askOthers) },
	}
}

// ownURL returns api.url. The default has the host of the node's cluster address, unless the API
// listens only on another one.
func ownURL(cfg *config.Config, listening string) string {
	if cfg.API.URL != "" {
		return cfg.API.URL
	}

	host, port, _ := net.SplitHostPort(listening) // a listener's address
	if !net.ParseIP(host).IsLoopback() {
		member, _, _ := net.SplitHostPort(cfg.Self().Address)
		if net.ParseIP(host).IsUnspecified() || !net.ParseIP(member).IsLoopback() {
			host = member
		}
	}

	if cfg.API.TLS != nil || cfg.API.TLCP != nil {
		return "https://" + net.JoinHostPort(host, port)
	}

	return "http://" + net.JoinHostPort(host, port)
}

// askOthers reports whether the node knows its cluster and every member's address.
func (n *node) askOthers(ctx context.Context) bool {
	complete := n.host.Registry.CaughtUp()
	feature.AskAll(ctx, n.host.Members, callAddress, struct{}{}, func(id string, m member, err error) {
		n.mu.Lock()
		defer n.mu.Unlock()

		if err == nil {
			n.others[id] = m
		}

		complete = complete && n.others[id] != member{}
	})

	return complete
}

func (n *node) list() api.AddressList {
	all := []api.Address{{Name: n.host.Config.Node, URL: n.own.URL, Region: n.own.Region}}
	ids := n.host.Members.Others()
	n.mu.Lock()
	for _, id := range ids {
		if m, ok := n.others[id]; ok {
			all = append(all, api.Address{Name: id, URL: m.URL, Region: m.Region})
		}
	}

	n.mu.Unlock()
	slices.SortFunc(all, func(a, b api.Address) int { return cmp.Compare(a.Name, b.Name) })
	for _, m := range n.host.Tokens.Mirrors() {
		if m.Address != "" {
			all = append(all, api.Address{Name: m.Name, URL: m.Address, Mirror: true, Region: m.Region})
		}
	}

	return api.AddressList{
		Self:      api.Responder{Region: n.own.Region},
		Expires:   trust.TimeOf(n.host.Clock().Add(api.AddressListLifetime)),
		Addresses: all,
	}
}

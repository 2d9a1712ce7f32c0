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

// refreshInterval is how often the members are asked, and how often a mirror fetches the list.
// Until that first succeeds, the pauses are shorter.
const refreshInterval = 30 * time.Second

// A memberAddress is the response to callAddress.
type memberAddress struct {
	URL    string `cbor:"url"`
	Region string `cbor:"region"`
}

type nodeService struct {
	host         *feature.Host
	localAddress memberAddress

	mu            sync.Mutex
	addressesByID map[string]memberAddress // the other members; one that is down keeps its entry
}

// NodeFeature returns the feature of a node. listenAddr returns the API's host:port, and is called
// after the earlier features have opened.
func NodeFeature(listenAddr func() string) feature.Feature {
	n := &nodeService{addressesByID: map[string]memberAddress{}}
	return feature.Feature{
		Open: func(host *feature.Host) error {
			n.host = host
			n.localAddress = memberAddress{
				advertisedURL(host.Config, listenAddr()),
				cmp.Or(host.Config.API.Region, host.Config.Province),
			}
			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return routes(s, n.addressList) },
		Calls: []feature.CallHandler{
			feature.NewCallHandler(
				callAddress,
				func(context.Context, struct{}) (memberAddress, error) { return n.localAddress, nil },
			),
		},
		Run: func(ctx context.Context) error { return feature.Poll(ctx, refreshInterval, n.refreshAddresses) },
	}
}

// advertisedURL returns api.url. The default uses the host of the node's cluster address, unless
// the API listens only on a different host.
func advertisedURL(cfg *config.Config, listenAddr string) string {
	if cfg.API.URL != "" {
		return cfg.API.URL
	}

	host, port, _ := net.SplitHostPort(listenAddr) // a listener's address is always well-formed
	if !net.ParseIP(host).IsLoopback() {
		clusterHost, _, _ := net.SplitHostPort(cfg.LocalMember().Address)
		if net.ParseIP(host).IsUnspecified() || !net.ParseIP(clusterHost).IsLoopback() {
			host = clusterHost
		}
	}

	if cfg.API.TLS != nil || cfg.API.TLCP != nil {
		return "https://" + net.JoinHostPort(host, port)
	}

	return "http://" + net.JoinHostPort(host, port)
}

// refreshAddresses asks the other members for their addresses. It reports whether the node knows
// its cluster and every member's address.
func (n *nodeService) refreshAddresses(ctx context.Context) bool {
	hasAllAddresses := n.host.Registry.HasCaughtUp()
	feature.CallAllMembers(ctx, n.host.Members, callAddress, struct{}{}, func(id string, m memberAddress, err error) {
		n.mu.Lock()
		defer n.mu.Unlock()

		if err == nil {
			n.addressesByID[id] = m
		}

		hasAllAddresses = hasAllAddresses && n.addressesByID[id] != memberAddress{}
	})

	return hasAllAddresses
}

func (n *nodeService) addressList() api.AddressList {
	addresses := []api.Address{{Name: n.host.Config.Node, URL: n.localAddress.URL, Region: n.localAddress.Region}}
	ids := n.host.Members.OtherMembers()
	n.mu.Lock()
	for _, id := range ids {
		if m, ok := n.addressesByID[id]; ok {
			addresses = append(addresses, api.Address{Name: id, URL: m.URL, Region: m.Region})
		}
	}

	n.mu.Unlock()
	slices.SortFunc(addresses, func(a, b api.Address) int { return cmp.Compare(a.Name, b.Name) })
	for _, m := range n.host.Tokens.Mirrors() {
		if m.Address != "" {
			addresses = append(addresses, api.Address{Name: m.Name, URL: m.Address, Mirror: true, Region: m.Region})
		}
	}

	return api.AddressList{
		Self:      api.Responder{Region: n.localAddress.Region},
		Expires:   trust.TimeOf(n.host.Clock().Add(api.AddressListLifetime)),
		Addresses: addresses,
	}
}

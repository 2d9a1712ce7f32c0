// Package addresses serves the address list of a province (docs/formats/addresses.md), by which clients find the nearest node or mirror.
//
// A node makes the list from what the members of its cluster are configured with, and from the mirrors that its operator has admitted.
// A mirror passes on a copy. Nobody can register an address over the network.
package addresses

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// routes returns the route that serves list. Clients use it as their probe, so list must not wait.
func routes(shared *route.Shared, list func() api.AddressList) []route.Route {
	serve := func(c *route.Call) error {
		out := list()
		out.Self.Fresh = shared.Fresh()
		if out.Addresses == nil {
			out.Addresses = []api.Address{}
		}
		c.W.Header().Set("Cache-Control", "no-store")
		return c.WriteJSON(out)
	}
	return []route.Route{{
		Pattern: "GET /v1/addresses", Policy: route.Anyone, Audit: route.AuditNone, Class: route.OtherEndpoint, Handle: serve,
		ZH: "本省的地址列表", EN: "The province's nodes and mirrors", Out: api.AddressList{},
	}}
}

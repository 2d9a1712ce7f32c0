// Package addresses serves the address list of a province (docs/formats/addresses.md). A client
// that knows one server learns the others from it, so that it can choose the nearest node or mirror
// and fail over. The response also says whether the responder's data is fresh, so the same request
// is a health probe.
//
// A node builds the list from the configured addresses of its cluster's members, and from the
// mirrors that its operator has admitted. A mirror serves a copy of a node's list. Nobody can
// register an address over the network, because that would let an attacker attract clients.
package addresses

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// routes returns the route that serves the result of getList. Clients use the route as their probe,
// so getList must not block.
func routes(shared *route.Shared, getList func() api.AddressList) []route.Route {
	serve := func(c *route.Call) error {
		list := getList()
		list.Self.Fresh = shared.IsFresh()
		if list.Addresses == nil {
			list.Addresses = []api.Address{}
		}

		c.W.Header().Set("Cache-Control", "no-store")
		return c.WriteJSON(list)
	}

	return []route.Route{{
		Pattern:   "GET /v1/addresses",
		Policy:    route.Anyone,
		Audit:     route.AuditNone,
		Class:     route.OtherEndpoint,
		Handle:    serve,
		SummaryZH: "本省的地址列表",
		SummaryEN: "The province's nodes and mirrors",
		Response:  api.AddressList{},
	}}
}

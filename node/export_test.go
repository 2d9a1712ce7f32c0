package node

import (
	"context"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/server/feature"
)

// AddFeature opens one more feature. Call it before Run.
func (n *Node) AddFeature(f feature.Feature) error {
	return n.server.OpenFeatures([]feature.Feature{f})
}

// Leads reports whether n leads its cluster.
func (n *Node) Leads() bool {
	_, _, self := n.server.Registry.Leader()
	return self
}

// LinkFrom returns a link that delivers calls to n as if the node from had an open connection.
func (n *Node) LinkFrom(from string) transport.Link { return openLink{n.clusterCallHandlers, from} }

type openLink struct {
	table transport.HandlerTable
	from  string
}

func (l openLink) Call(ctx context.Context, _, kind string, request []byte) ([]byte, error) {
	return l.table.Serve(ctx, l.from, kind, request)
}

package node

import (
	"context"

	"github.com/hutong-project/hutong/consensus/transport"
)

// LinkFrom returns a link that delivers calls to n as if the node from had an open connection.
func (n *Node) LinkFrom(from string) transport.Link { return openLink{n.calls, from} }

type openLink struct {
	table transport.Table
	from  string
}

func (l openLink) Call(ctx context.Context, _, kind string, request []byte) ([]byte, error) {
	return l.table.Serve(ctx, l.from, kind, request)
}

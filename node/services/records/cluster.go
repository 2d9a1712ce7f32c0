package records

import (
	"context"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/feature"
)

// callUses asks another node for its records. docs/operate/cluster.md lists all calls.
const callUses = "uses"

// Calls returns what a node answers to the other nodes. keeper returns nil if records are off; the answer is then empty.
func Calls(keeper func() *Keeper) []feature.Call {
	return []feature.Call{feature.Serve(callUses, func(ctx context.Context, q wire.UseQuery) ([]wire.Use, error) {
		if err := q.Check(); err != nil || keeper() == nil {
			return nil, err
		}
		return keeper().Held(ctx, q)
	})}
}

// A Cluster is the Finder of a running node.
type Cluster struct {
	*Keeper
	feature.Members
}

// Find searches the records of all members.
func (c Cluster) Find(ctx context.Context, q wire.UseQuery) (found []wire.Use, missing []string, err error) {
	return c.Keeper.Find(ctx, q, c)
}

// QueryUses returns the matching records of use of another member.
func (c Cluster) QueryUses(ctx context.Context, id string, q wire.UseQuery) ([]wire.Use, error) {
	uses, err := feature.Ask[[]wire.Use](ctx, c.Members, id, callUses, q)
	if err != nil {
		return nil, err
	}
	return uses, wire.CheckUses(uses)
}

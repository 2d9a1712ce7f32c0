package records

import (
	"context"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
)

// Mates are the other nodes of the own cluster: each keeps the records that were handed to it.
type Mates interface {
	Mates() []string // their ids
	AskUses(ctx context.Context, mate string, q wire.UseQuery) ([]wire.Use, error)
}

// Find returns the newest records that q asks for, of all nodes of the cluster, each once. missing names the nodes that did
// not answer, this one where its store is not open: what they alone hold is not among them. It fails only when ctx ends.
func (k *Keeper) Find(ctx context.Context, q wire.UseQuery, at Mates) (found []wire.Use, missing []string, err error) {
	if found, err = k.Held(ctx, q); err != nil {
		missing = append(missing, k.cfg.Node)
		k.cfg.Logger.Debug("the own records of use cannot be read", "error", err)
	}
	var mu sync.Mutex
	var group sync.WaitGroup
	for _, mate := range at.Mates() {
		group.Go(func() {
			uses, err := at.AskUses(ctx, mate, q)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, mate)
				k.cfg.Logger.Debug("a node of the cluster does not tell its records of use", "node", mate, "error", err)
				return
			}
			found = append(found, uses...)
		})
	}
	group.Wait()
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	slices.Sort(missing)
	return merge(found, int(q.Limit)), missing, nil
}

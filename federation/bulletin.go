package federation

import (
	"cmp"
	"context"
	"math/rand/v2"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// A BulletinSource sends a wire.BulletinRequest to one peer. The caller must verify the document.
type BulletinSource = func(ctx context.Context, path string, held trust.Digest) ([]byte, error)

// BulletinSources returns one connected peer each of at most two random provinces.
func (n *Node) BulletinSources() (sources []BulletinSource) {
	codes := n.net.Admitted().Targets
	for _, i := range rand.Perm(len(codes)) {
		ids := n.net.ConnectedOf(codes[i])
		if len(ids) == 0 || len(sources) == 2 {
			continue
		}
		id := ids[rand.N(len(ids))]
		sources = append(sources, func(ctx context.Context, path string, held trust.Digest) ([]byte, error) {
			var reply wire.BulletinResponse
			err := n.net.Request(ctx, id, wire.BulletinProtocol, &wire.BulletinRequest{Path: path, Held: held}, &reply)
			return reply.Document, err
		})
	}
	return sources
}

func (n *Node) serveBulletin(_ context.Context, from transport.Caller, q *wire.BulletinRequest) (wire.Message, error) {
	if n.cfg.Bulletins == nil {
		return &wire.BulletinResponse{}, nil
	}
	raw, err := n.cfg.Bulletins(q.Path, q.Held)
	return &wire.BulletinResponse{Document: raw}, cmp.Or(err, wire.Reserve(from.Scope, len(raw)))
}

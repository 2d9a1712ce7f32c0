package federation

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// SubjectKey fetches a province's subject key from its peers, or else from other connected peers,
// and verifies its SM3. The error wraps ErrNotHeld if all of them respond that they lack it.
func (n *Node) SubjectKey(
	ctx context.Context,
	code trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	err := fmt.Errorf("fetching the subject key of %s: %w", code, ErrNotHeld)
	for _, id := range n.net.Holders(code) {
		key, failure := n.subjectKeyFrom(ctx, id, code, digest)
		switch {
		case key != nil:
			return key, nil
		case failure != nil:
			err = fmt.Errorf("fetching the subject key of %s: %w", code, failure)
		}

		if ctx.Err() != nil {
			break
		}
	}

	return nil, err
}

func (n *Node) subjectKeyFrom(
	ctx context.Context,
	id peer.ID,
	code trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	var reply wire.SubjectKeyResponse
	err := n.net.Request(
		ctx,
		id,
		wire.SubjectKeyProtocol,
		&wire.SubjectKeyRequest{Province: code, Digest: digest},
		&reply,
	)
	if err != nil {
		return nil, err
	}

	if len(reply.Key) == 0 {
		return nil, nil
	}

	key, err := statuslog.ReadSubjectKey(reply.Key)
	if err != nil || key.Digest() != digest {
		err = trust.Refuse(trust.Contradiction, "the key from peer %s does not match SM3 %s in the trust list",
			id, digest.Short())
		n.report.count(code, err)
		return nil, err
	}

	return key, nil
}

// SendUses sends up to wire.MaxUses records to a node of their home province, and returns how many
// it stored durably. After an error it is safe to send all of them again.
func (n *Node) SendUses(ctx context.Context, home trust.Province, uses []wire.Use) (kept int, err error) {
	if entry, _ := lookup(n.cfg.Registry, home); entry == nil {
		return 0, fmt.Errorf("sending records of use: the national list has no province %s", home)
	}

	err = fmt.Errorf("%s has no admitted peer", home)
	for _, id := range n.net.PeersOf(home) {
		var reply wire.UseResponse
		if err = n.net.Request(ctx, id, wire.UseProtocol, &wire.UseRequest{Uses: uses}, &reply); err == nil {
			return int(reply.Kept), nil
		}

		if ctx.Err() != nil {
			break
		}
	}

	return 0, fmt.Errorf("sending records of use to %s: %w", home, err)
}

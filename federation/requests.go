package federation

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// SubjectKey fetches the subject key of a province with that SM3: from the province's own peers, else from the own
// cluster's, else from others, some at most. What does not have the SM3 is not taken. The error is ErrNotHeld when nobody
// who answered has it.
func (n *Node) SubjectKey(ctx context.Context, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error) {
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

func (n *Node) subjectKeyFrom(ctx context.Context, id peer.ID, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error) {
	var reply wire.SubjectKeyResponse
	if err := n.net.Request(ctx, id, wire.SubjectKeyProtocol, &wire.SubjectKeyRequest{Province: code, Digest: digest}, &reply); err != nil {
		return nil, err
	}
	if len(reply.Key) == 0 {
		return nil, nil
	}
	key, err := statuslog.ReadSubjectKey(reply.Key)
	if err != nil || key.Digest() != digest {
		err = trust.Refuse(trust.Contradiction, "the key that peer %s gave does not have the SM3 %s, which the trust list names", id, digest.Short())
		n.report.count(code, err)
		return nil, err
	}
	return key, nil
}

// StatusList fetches the newest copy of a province's status list from the province's own peers, or where none answers from others. Nil: they have
// none but the one with the SM3 held. Nothing about the copy has been checked.
func (n *Node) StatusList(ctx context.Context, code trust.Province, address string, held trust.Digest) ([]byte, error) {
	err := fmt.Errorf("fetching a status list of %s: %w", code, ErrNotHeld)
	own := n.net.PeersOf(code)
	for _, id := range n.net.Holders(code) {
		var reply wire.StatusListResponse
		failure := n.net.Request(ctx, id, wire.StatusListProtocol, &wire.StatusListRequest{Province: code, Address: address, Held: held}, &reply)
		switch {
		case failure != nil:
			err = fmt.Errorf("fetching a status list of %s: %w", code, failure)
		case len(reply.List) > 0 || slices.Contains(own, id) && !held.IsZero():
			return reply.List, nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

// SendUses hands records about credentials of one province, MaxUses at most, to a node of that province or of its
// host. It returns how many are kept, once they are durable there. After an error some may be, and all may be sent again.
func (n *Node) SendUses(ctx context.Context, home trust.Province, uses []wire.Use) (kept int, err error) {
	entry, _ := lookup(n.cfg.Registry, home)
	if entry == nil {
		return 0, fmt.Errorf("handing over records of use: the national list has no province %s", home)
	}
	err = fmt.Errorf("%s has no peer that is admitted", entry.Signer())
	for _, id := range n.net.PeersOf(entry.Signer()) {
		var reply wire.UseResponse
		if err = n.net.Request(ctx, id, wire.UseProtocol, &wire.UseRequest{Uses: uses}, &reply); err == nil {
			return int(reply.Kept), nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	return 0, fmt.Errorf("handing over records of use to %s: %w", home, err)
}

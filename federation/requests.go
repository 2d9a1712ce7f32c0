package federation

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FetchSubjectKey fetches a province's subject key from its peers, or else from other connected
// peers, and verifies its SM3 digest. The error wraps ErrNotHeld if all peers respond that they do
// not have the key.
func (n *Node) FetchSubjectKey(
	ctx context.Context,
	province trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	err := fmt.Errorf("fetching the subject key of %s: %w", province, ErrNotHeld)
	for _, id := range n.net.SubjectKeySources(province) {
		key, fetchErr := n.fetchSubjectKeyFrom(ctx, id, province, digest)
		switch {
		case key != nil:
			return key, nil
		case fetchErr != nil:
			err = fmt.Errorf("fetching the subject key of %s: %w", province, fetchErr)
		}

		if ctx.Err() != nil {
			break
		}
	}

	return nil, err
}

func (n *Node) fetchSubjectKeyFrom(
	ctx context.Context,
	id peer.ID,
	province trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	var response wire.SubjectKeyResponse
	err := n.net.Request(
		ctx,
		id,
		wire.SubjectKeyProtocol,
		&wire.SubjectKeyRequest{Province: province, Digest: digest},
		&response,
	)
	if err != nil {
		return nil, err
	}

	if len(response.Key) == 0 {
		return nil, nil
	}

	key, err := statuslog.ReadSubjectKey(response.Key)
	if err != nil || key.Digest() != digest {
		err = trust.Refuse(trust.Contradiction,
			"the subject key from peer %s does not match the SM3 digest %s in the trust list", id, digest.Short())
		n.reporter.countRefusal(province, err)
		return nil, err
	}

	return key, nil
}

// SendUsageRecords sends up to wire.MaxUsageRecords records to a node of their home province, and
// returns how many that node stored durably. After an error it is safe to send all of them again.
func (n *Node) SendUsageRecords(
	ctx context.Context,
	homeProvince trust.Province,
	records []wire.UsageRecord,
) (storedCount int, err error) {
	if entry, _ := lookupProvince(n.cfg.Registry, homeProvince); entry == nil {
		return 0, fmt.Errorf("sending usage records: the national list has no province %s", homeProvince)
	}

	err = fmt.Errorf("%s has no admitted peer", homeProvince)
	for _, id := range n.net.PeersOf(homeProvince) {
		var response wire.UsageResponse
		err = n.net.Request(ctx, id, wire.UsageProtocol, &wire.UsageRequest{Records: records}, &response)
		if err == nil {
			return int(response.StoredCount), nil
		}

		if ctx.Err() != nil {
			break
		}
	}

	return 0, fmt.Errorf("sending usage records to %s: %w", homeProvince, err)
}

package rollout

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FetchTrustList returns the trust list with the given digest, or nil if the digest is zero. It
// does not contact a node if knownList, which may be nil, has that digest.
func (s *Nodes) FetchTrustList(
	ctx context.Context,
	digest trust.Digest,
	knownList *list.Document,
) (*list.Document, error) {
	switch {
	case digest.IsZero():
		return nil, nil
	case knownList != nil && knownList.Digest == digest:
		return knownList, nil
	}

	ctx, stop := s.Display.ShowTransfer(ctx, Transfer{Name: phrase.New("downloading the trust list")})
	raw, err := s.MostUpToDate().FetchRaw(ctx, fmt.Sprintf("/v1/trust-lists/%s?digest=%s", s.Province, digest))
	stop()
	if err != nil {
		return nil, err
	}

	trustList, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	if trustList.Digest != digest {
		return nil, trust.Refuse(trust.DigestMismatch, "trust list of %s has digest %s, the head pins %s",
			s.Province, trustList.Digest.Short(), digest.Short())
	}

	return trustList, nil
}

// ImportNationalLists imports the nodes' national lists that are newer than the key directory's.
// Each list must follow its predecessor, so the node does not have to be trusted.
func (s *Nodes) ImportNationalLists(ctx context.Context, p *province.Province) error {
	if p.NationalList == nil {
		return province.ErrNoNationalList
	}

	if len(s.Reachable()) == 0 || s.IsAwaitingMove(p) {
		return nil
	}

	node := s.MostUpToDate()
	currentList := p.NationalList
	for node.State.National != nil && currentList.Sequence < node.State.National.Sequence {
		nextList, err := node.importNextNationalList(ctx, p, currentList)
		if err != nil {
			return fmt.Errorf("importing national list %d from %s: %w; get the newest list from the coordinator, and run `hutong province join FILE`",
				currentList.Sequence+1, node.Address, err)
		}

		currentList = nextList
		s.Display.Printf("imported national list %d from the nodes\n", currentList.Sequence)
	}

	return nil
}

// importNextNationalList fetches the national list that follows currentList, and imports it into p.
func (t *Node) importNextNationalList(
	ctx context.Context,
	p *province.Province,
	currentList *national.Document,
) (*national.Document, error) {
	raw, err := t.FetchRaw(ctx, fmt.Sprintf("/v1/national-list?sequence=%d", currentList.Sequence+1))
	if err != nil {
		return nil, err
	}

	nextList, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := nextList.CheckFollows(currentList); err != nil {
		return nil, err
	}

	if _, err := p.ImportNationalList(raw); err != nil {
		return nil, err
	}

	return nextList, nil
}

// RestoreTrustList resets the directory to trustList, which the nodes have, unless the directory is
// up to date. trustList may be nil.
func (s *Nodes) RestoreTrustList(
	ctx context.Context,
	p *province.Province,
	trustList *list.Document,
) (restored bool, _ error) {
	switch {
	case !p.TrustList.PinnedListDigest().IsZero() || p.TrustList.IsBehind(trustList):
		return true, p.TrustList.RestoreFrom(trustList, now())
	case !p.TrustList.IsKeyDirRebuilt():
		return false, nil
	case trustList == nil: // the province's own new nodes were asked
		return false, province.ErrMissingLastList
	case trustList.Epoch == p.NationalEntry().Epoch: // this directory sent the list but missed the confirmation
		return false, nil
	}

	lastEntry, err := s.lastEntryInEpoch(ctx, trustList.Epoch, p.NationalList)
	if err != nil {
		return false, err
	}

	return true, p.TrustList.ContinueFrom(trustList, lastEntry, now())
}

// lastEntryInEpoch returns the province's entry at the end of an epoch. It walks backwards from
// nationalList. Each list contains the digest of its predecessor, so the node does not have to be
// trusted.
func (s *Nodes) lastEntryInEpoch(
	ctx context.Context,
	epoch uint64,
	nationalList *national.Document,
) (*national.Province, error) {
	for {
		entry, listed := nationalList.Province(s.Province)
		if !listed {
			return nil, province.ErrMissingLastList
		}

		if entry.Epoch <= epoch {
			return entry, nil
		}

		raw, err := s.MostUpToDate().
			FetchRaw(ctx, fmt.Sprintf("/v1/national-list?sequence=%d", nationalList.Sequence-1))
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errNoEarlierLists)
		}

		prevList, err := national.Read(raw)
		if err != nil {
			return nil, err
		}

		if prevList.Digest != nationalList.Previous {
			return nil, errNoEarlierLists
		}

		nationalList = prevList
	}
}

var errNoEarlierLists = errors.New("this node does not have the earlier national lists; specify a different node with --node")

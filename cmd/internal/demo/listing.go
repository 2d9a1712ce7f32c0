package demo

import (
	"context"
	"encoding/hex"
	"errors"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// listCode lists the licence of a code, and waits until every node has the listing.
func (s *story) listCode(ctx context.Context, cred issuedCredential) error {
	listing := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(cred.handle),
		Status:    statuslog.StatusValid,
		Effective: statuslog.MinEffectiveTime,
	}
	if err := s.pushEventWithRetry(ctx, cred.homeProvince, listing); err != nil {
		return err
	}

	// A verification would leave a usage record, and a later chapter shows those.
	request := api.StatusRequest{Province: cred.homeProvince.Code, Handle: hex.EncodeToString(cred.handle)}
	hasListing := func(n *localnet.Node, ctx context.Context) error {
		status, err := n.Client.LookupStatus(ctx, "", request)
		if err == nil && len(status.Statuses) == 0 {
			err = errors.New("the licence is not listed yet")
		}

		return err
	}
	return s.WaitForAllNodes(ctx, "to receive a listing of "+string(request.Province), propagationTimeout, hasListing)
}

// listFile affirms a sealed licence of an authority of m, with the same requests as the authority's
// page, and waits until every running node has the listing. It retries, because a node fetches the
// subject key only after it has accepted the trust list.
func (s *story) listFile(ctx context.Context, m *member, owner *issuer, file string) error {
	var receipt api.Receipt
	affirm := func(ctx context.Context) error {
		nodeClient := m.counterClient(ctx)
		ctx = owner.withSigner(ctx)
		affirmation := client.Affirmation{File: file, Extension: "ofd", Expires: "never"} // the file's date applies
		draft, err := nodeClient.DraftAffirmation(ctx, owner.token, affirmation)
		if err != nil || len(draft.Events) == 0 { // without events, an earlier attempt has succeeded
			return err
		}

		events := api.Events{Authority: owner.Request.Authority, Events: draft.Events}
		receipt, err = nodeClient.PushEvents(ctx, owner.token, events)
		return err
	}

	err := s.retry(ctx, "the cluster of "+string(m.Code)+" to list a licence", propagationTimeout, affirm)
	if err != nil {
		return err
	}

	return s.awaitBatch(ctx, m, receipt.Position)
}

// awaitBatch waits until every running node has the batch at a position of m's status log.
func (s *story) awaitBatch(ctx context.Context, m *member, position uint64) error {
	hasBatch := func(n *localnet.Node, ctx context.Context) error {
		if !n.IsRunning() {
			return nil
		}

		state, _, err := n.ProvinceState(ctx, m.Code)
		if err == nil && state.Log.Size <= position {
			err = errors.New("the licence is not listed yet")
		}

		return err
	}
	return s.WaitForAllNodes(ctx, "to receive a listing of "+string(m.Code), propagationTimeout, hasBatch)
}

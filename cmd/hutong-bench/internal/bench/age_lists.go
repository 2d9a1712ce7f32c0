package bench

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func (r *ageRun) renewTrustList(ctx context.Context) error {
	provinceState, _, err := r.node.ProvinceState(ctx, r.localProvince.Code)
	if err != nil {
		return err
	}

	operation := "renewed list"
	if provinceState.Log.IgnoredLeaves > 0 {
		operation = "renewed list after a theft"
	}

	return r.publishTrustList(ctx, operation, r.localProvince.DraftList())
}

// publishTrustList publishes a trust list and measures the node twice: until it accepts the list,
// and from then until it has described the list to the coordinator and is idle again.
func (r *ageRun) publishTrustList(ctx context.Context, operation string, draft *list.List) error {
	signedList := r.localProvince.RecordList(must(draft.Sign(must(sm2sig.FromScalar(r.ListKey)))))
	var recordChanges func()
	err := r.measurePublication(ctx, operation, func() error {
		_, err := r.node.Client.PublishTrustList(ctx, signedList.Raw)
		return err
	}, func() { recordChanges = r.startMeter(operation+": coordinator's changes", r.node) })
	if err != nil {
		return err
	}

	err = r.await(ctx, "the list in the coordinator's changes", r.node, func() error {
		changes, err := r.node.Client.CountryChanges(ctx, "")
		found := slices.ContainsFunc(
			changes.History,
			func(e api.HistoryEntry) bool { return e.Digest == signedList.Digest },
		)
		return errors.Join(err, require(found, "the trust list is missing from the history"))
	})
	if err != nil {
		return err
	}

	r.awaitIdle(ctx)
	recordChanges()
	return nil
}

func (r *ageRun) renewNationalList(ctx context.Context) error {
	signedList := r.world.NextNational(nil)
	return r.measurePublication(ctx, "national list", func() error {
		_, err := r.node.Client.PublishNationalList(ctx, signedList.Raw)
		return err
	}, func() {})
}

// measurePublication measures the node during send, and the mirror until it has the same data. It
// calls afterSend before it waits for the mirror.
func (r *ageRun) measurePublication(ctx context.Context, operation string, send func() error, afterSend func()) error {
	var recordMirror func()
	if r.mirror != nil {
		recordMirror = r.startMeter(operation, r.mirror)
	}

	if err := r.measure(operation, r.node, send); err != nil {
		return err
	}

	afterSend()
	if r.mirror == nil {
		return nil
	}

	if err := r.awaitCatchUp(ctx, r.mirror); err != nil {
		return err
	}

	recordMirror()
	return nil
}

// withdrawKey lets an attacker revoke a code with a stolen key, and publishes a trust list that
// withdraws the key just before that batch. If backdate is set, the key is withdrawn from the start
// of the log.
func (r *ageRun) withdrawKey(ctx context.Context, backdate bool) error {
	draft := r.localProvince.DraftList()
	victim, anchor := r.nextVictim(draft)
	if victim == nil {
		return errors.New("every key in this log has already been used for a theft; specify a new --dir")
	}

	forgedRevocation, err := r.revokeNewCode(ctx, victim)
	if err != nil {
		return err
	}

	operation := "theft"
	untilPosition := forgedRevocation.batchPosition
	if backdate {
		operation = "theft dated far back (linear)"
		untilPosition = 1
	}

	anchor.StatusKeys = []list.StatusKey{
		{Key: victim.StatusKey.Public(), Until: &untilPosition},
		{Key: trusttest.NewKey().Public(), From: forgedRevocation.batchPosition + 1},
	}
	r.awaitIdle(ctx)
	if err := r.publishTrustList(ctx, operation, draft); err != nil {
		return err
	}

	return localnet.Parallel(r.servers(), func(n *localnet.Node) error {
		return checkVerdict(ctx, n, forgedRevocation.code, func(v *verdict.Verdict) error {
			return require(v.Result == verdict.Indeterminate,
				"a code that an attacker revoked must be in doubt, but is not")
		})
	})
}

// nextVictim returns an authority that still has its first status key, and its anchor in draft, or nil.
func (r *ageRun) nextVictim(draft *list.List) (*trusttest.Authority, *list.Anchor) {
	for _, a := range r.localProvince.Authorities[1:liveAuthorityCount] {
		i := slices.IndexFunc(draft.Anchors, func(anchor list.Anchor) bool { return anchor.ID == a.ID })
		if len(draft.Anchors[i].StatusKeys) == 1 {
			return a, &draft.Anchors[i]
		}
	}

	return nil, nil
}

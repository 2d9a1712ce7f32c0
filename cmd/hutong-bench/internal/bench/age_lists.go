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

func (r *ageRun) renewList(ctx context.Context) error {
	p, _, err := r.node.ProvinceState(ctx, r.own.Code)
	if err != nil {
		return err
	}

	operation := "renewed list"
	if p.Log.IgnoredLeaves > 0 {
		operation = "renewed list after a theft"
	}

	return r.publishList(ctx, operation, r.own.DraftList())
}

// publishList measures the node until it accepts a list, and from then until it has described the
// list to the coordinator and is idle again.
func (r *ageRun) publishList(ctx context.Context, operation string, draft *list.List) error {
	signed := r.own.RecordList(must(draft.Sign(must(sm2sig.FromScalar(r.ListKey)))))
	var recordChanges func()
	err := r.spread(ctx, operation, func() error {
		_, err := r.node.Client.PublishListUntilCounted(ctx, signed.Raw, func() {})
		return err
	}, func() { recordChanges = r.meter(operation+": coordinator's changes", r.node) })
	if err != nil {
		return err
	}

	err = r.await(ctx, "the list in the coordinator's changes", r.node, func() error {
		changes, err := r.node.Client.CountryChanges(ctx, "")
		found := slices.ContainsFunc(
			changes.History,
			func(e api.HistoryEntry) bool { return e.Digest == signed.Digest },
		)
		return errors.Join(err, require(found, "it is missing"))
	})
	if err != nil {
		return err
	}

	r.settle(ctx)
	recordChanges()
	return nil
}

func (r *ageRun) renewNational(ctx context.Context) error {
	signed := r.world.NextNational(nil)
	return r.spread(ctx, "national list", func() error {
		_, err := r.node.Client.PublishNational(ctx, signed.Raw)
		return err
	}, func() {})
}

// spread measures the node during send, and the mirror until it has the same data. It calls sent
// between the two.
func (r *ageRun) spread(ctx context.Context, operation string, send func() error, sent func()) error {
	var recordMirror func()
	if r.mirror != nil {
		recordMirror = r.meter(operation, r.mirror)
	}

	if err := r.measure(operation, r.node, send); err != nil {
		return err
	}

	sent()
	if r.mirror == nil {
		return nil
	}

	if err := r.awaitCopy(ctx, r.mirror); err != nil {
		return err
	}

	recordMirror()
	return nil
}

// withdrawKey lets a thief revoke a code, and publishes a list that ends the stolen key before that
// batch, or with farBack at the start of the log.
func (r *ageRun) withdrawKey(ctx context.Context, farBack bool) error {
	draft := r.own.DraftList()
	victim, anchor := r.nextVictim(draft)
	if victim == nil {
		return errors.New("all keys of this log have been stolen; use a new --dir")
	}

	forged, err := r.revoke(ctx, victim)
	if err != nil {
		return err
	}

	operation := "theft"
	until := forged.position
	if farBack {
		operation = "theft dated far back (linear)"
		until = 1
	}

	anchor.StatusKeys = []list.StatusKey{
		{Key: victim.StatusKey.Public(), Until: &until},
		{Key: trusttest.NewKey().Public(), From: forged.position + 1},
	}
	r.settle(ctx)
	if err := r.publishList(ctx, operation, draft); err != nil {
		return err
	}

	return localnet.Parallel(r.verifiers(), func(n *localnet.Node) error {
		return checkVerdict(ctx, n, forged.code, func(v *verdict.Verdict) error {
			return require(v.Result == verdict.Indeterminate, "a code that a thief revoked is not in doubt")
		})
	})
}

// nextVictim returns an authority that still has its first status key, and its anchor in draft, or nil.
func (r *ageRun) nextVictim(draft *list.List) (*trusttest.Authority, *list.Anchor) {
	for _, a := range r.own.Authorities[1:liveAuthorities] {
		i := slices.IndexFunc(draft.Anchors, func(anchor list.Anchor) bool { return anchor.ID == a.ID })
		if len(draft.Anchors[i].StatusKeys) == 1 {
			return a, &draft.Anchors[i]
		}
	}

	return nil, nil
}

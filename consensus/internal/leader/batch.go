package leader

import (
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// VerifyBatch checks a batch's province, times, content and signature, in this order. The state
// machine checks what depends on the batch's position: the key span and the batch number.
func VerifyBatch(
	view *registry.View,
	batch *statuslog.SignedBatch,
	now trust.Time,
) (zero statuslog.VerifiedBatch, err error) {
	localProvince := view.Provinces[view.LocalProvince]
	switch {
	case batch.Province != view.LocalProvince:
		return zero, trust.Refuse(trust.ForeignProvince,
			"the status batch belongs to %s, but this is the registry of %s", batch.Province, view.LocalProvince)
	case view.National == nil:
		return zero, trust.Refuse(trust.NotReady, "no national list has been accepted")
	case localProvince == nil || localProvince.List == nil:
		return zero, trust.Refuse(trust.NotReady, "%s has not published a trust list", view.LocalProvince)
	}

	if err := batch.CheckNotFromFuture(now, time.Duration(view.National.Policy.Skew)*time.Second); err != nil {
		return zero, err
	}

	// Only new batches get this check. A batch that a head has pinned must stay readable.
	if err := batch.CheckNewDates(); err != nil {
		return zero, err
	}

	return batch.VerifyUnder(localProvince.List.ForAuthority(batch.Authority))
}

package rollout

import (
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
)

// RecordStaleBundles reports changed settings that can reach a machine only through a new bundle. p
// may be nil.
func (r *Report) RecordStaleBundles(p *province.Province) {
	if p == nil {
		return
	}

	staleNames, err := p.StaleBundles()
	r.AddError(err)
	if len(staleNames) > 0 {
		r.AddPending(
			"the draft changes the node.yaml of %s; run `hutong province pack`, then run `hutong node install BUNDLE` on each of these machines",
			strings.Join(staleNames, ", "))
	}
}

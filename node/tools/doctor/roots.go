package doctor

import (
	"context"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// roots warns about a root that the coordinator has made for itself. Other checks report a node
// that has no list.
func (r *Report) roots(ctx context.Context, n *client.Client) {
	raw, err := n.Raw(ctx, "/v1/national-list")
	if err != nil {
		return
	}

	if d, err := national.ReadTrusted(raw); err == nil && d.HasTrialRoot() {
		r.add(
			Warning,
			"trial-root",
			"the national list has a root of the coordinator's own, which is for trials only: 电子签名法 demands a licensed CA",
			advice{
				coordinator,
				"Before production, add the state's roots with `hutong national root add`, and remove this one with `hutong national root remove`.",
			},
		)
	}
}

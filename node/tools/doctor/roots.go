package doctor

import (
	"context"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// checkTrialRoot warns about a root CA that the coordinator has created itself. Other checks report
// a node that has no national list.
func (r *Report) checkTrialRoot(ctx context.Context, nodeClient *client.Client) {
	raw, err := nodeClient.Raw(ctx, "/v1/national-list")
	if err != nil {
		return
	}

	if d, err := national.ReadTrusted(raw); err == nil && d.HasTrialRoot() {
		r.addFinding(
			LevelWarning,
			"trial-root",
			"the national list has a root of the coordinator's own, which is for trials only: 电子签名法 demands a licensed CA",
			advice{
				whoCoordinator,
				"Before production, add the state's roots with `hutong national root add`, and remove this one with `hutong national root remove`.",
			},
		)
	}
}

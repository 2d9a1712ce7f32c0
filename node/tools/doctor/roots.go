package doctor

import (
	"context"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// checkTrialRoot warns about a root CA that the coordinator has created itself. Other checks report
// a node that has no national list.
func (r *Report) checkTrialRoot(ctx context.Context, nodeClient *client.Client) {
	raw, err := nodeClient.FetchRaw(ctx, "/v1/national-list")
	if err != nil {
		return
	}

	if nationalList, err := national.ReadTrusted(raw); err == nil && nationalList.HasTrialRoot() {
		r.addFinding(
			LevelWarning,
			"trial-root",
			"the national list contains a root that the coordinator created itself, which is for trials only: 电子签名法 requires a licensed CA",
			advice{
				whoCoordinator,
				"Before production, add the state's roots with `hutong national root add`, and remove the trial root with `hutong national root remove`.",
			},
		)
	}
}

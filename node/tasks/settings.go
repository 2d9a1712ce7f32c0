package tasks

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
)

// checkSettings reports where the province settings have not arrived. The node's state shows their
// numbers without requiring a token.
func (r *report) checkSettings(nodeID string, settings *api.SettingsState, isMirror bool) {
	if settings == nil {
		return
	}

	r.checkSettingsSize(settings)
	for _, text := range settings.MismatchWarnings() {
		r.addTask(
			LevelProblem,
			"settings",
			text,
			advice{
				WhoOperator,
				"Removed tokens may still work on that server. Read its log, check its connection to the nodes, " +
					"and run `hutong province publish`. If the settings key has changed, install the server's new bundle.",
			},
		)
	}

	needsReplication := !isMirror && settings.InForce.Number > 0
	if needsReplication && !settings.Replicated {
		r.addTask(
			LevelProblem,
			"settings",
			fmt.Sprintf("province settings %d are in force on this node, but have not been replicated",
				settings.InForce.Number),
			advice{
				WhoOperator,
				"Start a majority of the nodes. If the problem persists, run `hutong province publish`.",
			},
		)
	}

	if !settings.Restored.IsZero() {
		r.addTask(LevelProblem, "access", api.RestoredAccessWarning(settings.Restored),
			advice{
				WhoOperator,
				"Check `hutong province access list`, remove the entries that should no longer have access, and run `hutong province publish`.",
			})
	}

	for _, text := range settings.UnusableWarnings(nodeID) {
		r.addTask(LevelProblem, "settings", text,
			advice{
				WhoOperator,
				"Do not restart that server yet, because it may not start again. Its log names the setting. " +
					"Upgrade the server first, or correct settings.yaml and run `hutong province publish`.",
			})
	}

	for _, text := range settings.RestartWarnings(nodeID) {
		r.addTask(LevelProblem, "restart",
			text, advice{WhoOperator, "Run `systemctl restart hutong` on each affected node, one node at a time."})
	}
}

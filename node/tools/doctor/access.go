package doctor

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
)

var adviceRenewLogins = advice{
	whoOperator,
	"Find the affected entries with `hutong province access list`. Enrol new certificates, then remove the old entries.",
}

// checkMachineTokensOnly reports how many tokens api.machineTokensOnly refuses. It does not print
// their names.
func (r *Report) checkMachineTokensOnly(cfg *config.Config, principals []access.Principal) {
	refusedCount := 0
	for _, p := range principals {
		if p.EnrolledCertificate() == nil && cfg.API.MachineTokensOnly && !p.Machine {
			refusedCount++
		}
	}

	if refusedCount > 0 {
		r.addFinding(LevelWarning, "login",
			fmt.Sprintf("api.machineTokensOnly refuses %d tokens", refusedCount), adviceRenewLogins)
	}
}

// checkSettings reports where the province settings have not arrived. The node's state shows their
// numbers without requiring a token.
func (r *Report) checkSettings(nodeID string, settings *api.SettingsState, isMirror bool) {
	if settings == nil {
		return
	}

	r.checkSettingsSize(settings)
	for _, text := range settings.MismatchWarnings() {
		r.addFinding(
			LevelProblem,
			"settings",
			text,
			advice{
				whoOperator,
				"Removed tokens may still work on that server. Read its log, check its connection to the nodes, " +
					"and run `hutong province publish`. If the settings key has changed, install the server's new bundle.",
			},
		)
	}

	if !settings.Replicated && !isMirror && settings.InForce.Number > 0 {
		r.addFinding(
			LevelProblem,
			"settings",
			fmt.Sprintf("province settings %d are in force on this node, but have not been replicated",
				settings.InForce.Number),
			advice{
				whoOperator,
				"Start a majority of the nodes. If the problem persists, run `hutong province publish`.",
			},
		)
	}

	if !settings.Restored.IsZero() {
		r.addFinding(LevelProblem, "access", api.RestoredAccessWarning(settings.Restored),
			advice{
				whoOperator,
				"Check `hutong province access list`, remove the entries that should no longer have access, and run `hutong province publish`.",
			})
	}

	for _, text := range settings.RestartWarnings(nodeID) {
		r.addFinding(LevelProblem, "restart",
			text, advice{whoOperator, "Run `systemctl restart hutong` on each affected node, one node at a time."})
	}
}

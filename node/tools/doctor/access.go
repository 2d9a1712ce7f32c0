package doctor

import (
	"fmt"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/tasks"
)

var adviceRenewLogins = advice{tasks.WhoOperator, tasks.RemedyRenewLogins}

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
		r.addFinding(tasks.LevelWarning, "login",
			fmt.Sprintf("api.machineTokensOnly refuses %d tokens", refusedCount), adviceRenewLogins)
	}
}

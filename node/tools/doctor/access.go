package doctor

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
)

var renewLogins = advice{
	operator,
	"Find them with `hutong province access list`. Enrol new certificates, then remove the old entries.",
}

// access counts the tokens that api.machineTokensOnly refuses. It prints no names.
func (r *Report) access(cfg *config.Config, all []access.Principal) {
	refused := 0
	for _, p := range all {
		if p.EnrolledCertificate() == nil && cfg.API.MachineTokensOnly && !p.Machine {
			refused++
		}
	}

	if refused > 0 {
		r.add(Warning, "login", fmt.Sprintf("api.machineTokensOnly refuses %d tokens", refused), renewLogins)
	}
}

// settings reports where the province settings have not arrived. The node's state has their numbers
// without a token.
func (r *Report) settings(node string, s *api.SettingsState, mirror bool) {
	if s == nil {
		return
	}

	for _, text := range s.MismatchWarnings() {
		r.add(
			Problem,
			"settings",
			text,
			advice{operator, "Removed tokens may still work there. Read its log, check its link to the nodes, " +
				"and run `hutong province publish`. After a change of the settings key, install its new bundle."},
		)
	}

	if !s.Replicated && !mirror && s.InForce.Number > 0 {
		r.add(
			Problem,
			"settings",
			fmt.Sprintf("province settings %d are in force at this node, but are not replicated", s.InForce.Number),
			advice{operator, "Start a majority of the nodes. If this stays, run `hutong province publish`."},
		)
	}

	if !s.Restored.IsZero() {
		r.add(Problem, "access", api.RestoredAccessWarning(s.Restored),
			advice{
				operator,
				"Check `hutong province access list`, remove what must not work, and run `hutong province publish`.",
			})
	}

	for _, text := range s.RestartWarnings(node) {
		r.add(Problem, "restart", text, advice{operator, "Run `systemctl restart hutong` there, one node at a time."})
	}
}

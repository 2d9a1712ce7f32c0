package doctor

import (
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
)

// access counts the entries in force that fail now or within 30 days. It prints no names.
func (r *Report) access(cfg *config.Config, all []access.Principal) {
	var expiring, refused int
	for _, p := range all {
		switch c := p.Enrolled(); {
		case c != nil && c.NotAfter < trust.TimeOf(time.Now().AddDate(0, 0, 30)):
			expiring++
		case c == nil && cfg.API.MachineTokensOnly && !p.Machine:
			refused++
		}
	}

	remedy := advice{
		operator,
		"Find them with `hutong province access list`. Enrol new certificates, then remove the old entries.",
	}
	if expiring > 0 {
		r.add(
			Warning,
			"login",
			fmt.Sprintf("%d log-in certificates have expired or expire within 30 days", expiring),
			remedy,
		)
	}

	if refused > 0 {
		r.add(Warning, "login", fmt.Sprintf("api.machineTokensOnly refuses %d tokens", refused), remedy)
	}
}

// settings reports where the province settings have not arrived. The node's state has their numbers
// without a token.
func (r *Report) settings(node string, s *api.SettingsState, mirror bool) {
	if s == nil {
		return
	}

	for _, text := range s.Differing() {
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
		r.add(Problem, "access", api.RestoredAccess(s.Restored),
			advice{
				operator,
				"Check `hutong province access list`, remove what must not work, and run `hutong province publish`.",
			})
	}

	for _, text := range s.Waiting(node) {
		r.add(Problem, "restart", text, advice{operator, "Run `systemctl restart hutong` there, one node at a time."})
	}
}

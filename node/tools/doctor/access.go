package doctor

import (
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
)

// access counts the entries of the token file that fail now or within 30 days. It prints no names.
func (r *Report) access(cfg *config.Config) {
	all, _ := access.List(cfg.API.Tokens) // node.Check reports an unusable file
	var expiring, refused int
	for _, p := range all {
		switch c := p.Enrolled(); {
		case c != nil && c.NotAfter < trust.TimeOf(time.Now().AddDate(0, 0, 30)):
			expiring++
		case c == nil && cfg.API.MachineTokensOnly && !p.Machine:
			refused++
		}
	}
	remedy := advice{operator, "Find them with `hutong province access list`. Enrol new certificates, then remove the old entries."}
	if expiring > 0 {
		r.add(Warning, "login", fmt.Sprintf("%d log-in certificates have expired or expire within 30 days", expiring), remedy)
	}
	if refused > 0 {
		r.add(Warning, "login", fmt.Sprintf("api.machineTokensOnly refuses %d tokens", refused), remedy)
	}
}

package doctor

import (
	"cmp"
	"fmt"

	"github.com/hutong-project/hutong/node/api"
)

// maxCRLFindings limits the addresses in a report. One server that is down can have hundreds.
const maxCRLFindings = 5

var mendCRL = advice{
	operator,
	"Check the network from the leader to the CA's server, then run `hutong cluster fetch-crls`. If the address is wrong, correct it with `hutong province anchor change` (docs/operate/enrol.md).",
}

// crls reports the CRLs with a gap, and the addresses that fail or whose CRL is overdue, the worst
// first.
func (r *Report) crls(all api.CRLs) {
	n := 0
	for _, p := range all.Partitions {
		if symptom, remedy, ok := p.CoverageGap(); ok {
			n++
			if n <= maxCRLFindings {
				r.add(Problem, "crl", symptom.String(), advice{operator, remedy.String()})
			}
		}

		overdue := p.Health == api.CRLStale || p.Health == api.CRLPastGrace || p.Health == api.CRLNotLoaded
		for _, a := range p.Addresses {
			if (a.Error == "" && (!overdue || (a.Delta && !a.Complete))) || p.Health == api.CRLUnneeded {
				continue
			}

			n++
			if n <= maxCRLFindings {
				r.add(problemIf(overdue), "crl", crlSymptom(&p, &a), mendCRL)
			}
		}
	}

	if n > maxCRLFindings {
		r.add(Warning, "crl", fmt.Sprintf("%d more addresses of CRLs fail", n-maxCRLFindings), advice{
			operator,
			"`hutong status crls` lists them all.",
		})
	}
}

func crlSymptom(p *api.CRLPartition, a *api.CRLAddress) string {
	why := cmp.Or(a.Error, "the CRL is overdue")
	if p.ThisUpdate.IsZero() {
		return fmt.Sprintf("no CRL has arrived from %s, so credentials that depend on it are indeterminate: %s",
			a.Address, why)
	}

	success := "-"
	if !a.LastSuccess.IsZero() {
		success = a.LastSuccess.String()
	}

	return fmt.Sprintf("the CRL at %s (last success %s, next update %s, grace until %s): %s",
		a.Address, success, p.NextUpdate, p.GraceEnds, why)
}

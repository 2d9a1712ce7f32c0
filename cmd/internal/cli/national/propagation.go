package national

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// propagationTimeout is how long the last signer waits for another province. Within a second of
// receiving a list, a province signs a head that names the list.
const propagationTimeout = 5 * time.Second

// A propagationStatus says whether a list in force would survive the loss of the node's cluster. It
// relies on what the node reports.
type propagationStatus struct {
	AlsoAt   trust.Province `json:"alsoAt,omitzero"`   // another province whose head names the list
	OnlyHere bool           `json:"onlyHere,omitzero"` // there may be other provinces, and none is known to have it
}

// awaitPropagation waits until the head of another admitted province names the national list with
// the given number, or a later one. It returns zero if no other province publishes.
func awaitPropagation(
	ctx context.Context,
	fetchCountryOverview func() (api.Country, error),
	number uint64,
) propagationStatus {
	for start := time.Now(); ; {
		country, err := fetchCountryOverview()
		mayHaveOtherProvinces := err != nil
		for _, m := range country.Members {
			if m.Local ||
				m.Issued.IsZero() ||
				m.Standing == registry.StandingSuspended ||
				m.Standing == registry.StandingWithdrawn {
				continue
			}

			mayHaveOtherProvinces = true
			if m.NationalList >= number && m.Holds != registry.ListRival {
				return propagationStatus{AlsoAt: m.Province}
			}
		}

		if !mayHaveOtherProvinces || time.Since(start) >= propagationTimeout ||
			delay.Sleep(ctx, 200*time.Millisecond) != nil {
			return propagationStatus{OnlyHere: mayHaveOtherProvinces}
		}
	}
}

func (p propagationStatus) print(w i18n.Printer) {
	if p.AlsoAt != "" {
		w.Printf("%s has it too\n", p.AlsoAt)
	} else if p.OnlyHere {
		w.Printf("! No other province has confirmed the list, so restoring this cluster would lose it. Run this command again with a node of another province.\n")
	}
}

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

// spreadWithin is how long the last signer waits for another province. One that gets a list signs a
// head that names it within a second.
const spreadWithin = 5 * time.Second

// A spread says whether a list in force would survive the loss of the node's cluster. It rests on
// the node's word.
type spread struct {
	AlsoAt   trust.Province `json:"alsoAt,omitzero"`   // another province whose head names the list
	OnlyHere bool           `json:"onlyHere,omitzero"` // there may be other provinces, and none is known to have it
}

// awaitSpread waits until the head of another admitted province names the national list with a
// number, or a later one. It returns zero if no other province publishes.
func awaitSpread(ctx context.Context, country func() (api.Country, error), number uint64) spread {
	for start := time.Now(); ; {
		state, err := country()
		others := err != nil
		for _, m := range state.Members {
			if m.Local ||
				m.Issued.IsZero() ||
				m.Standing == registry.StandingSuspended ||
				m.Standing == registry.StandingWithdrawn {
				continue
			}

			others = true
			if m.NationalList >= number && m.Holds != registry.ListRival {
				return spread{AlsoAt: m.Province}
			}
		}

		if !others || time.Since(start) >= spreadWithin || delay.Sleep(ctx, 200*time.Millisecond) != nil {
			return spread{OnlyHere: others}
		}
	}
}

func (s spread) print(w i18n.Printer) {
	if s.AlsoAt != "" {
		w.Printf("%s has it too\n", s.AlsoAt)
	} else if s.OnlyHere {
		w.Printf(
			"! No other province has confirmed it, so a restore of this cluster would lose it. Repeat this command with a node of another province.\n",
		)
	}
}

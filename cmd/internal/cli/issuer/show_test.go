//go:build integration

package issuer

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The node's feed has a "valid" event that is no longer trusted. `show --disown` prints a CSV row
// with which the authority can state the status again. The row must leave the expiry date empty,
// and the command must ask for it.
func TestDisownDeclaresNothingPermanent(t *testing.T) {
	doubt := api.Change{
		Province:     "310000",
		Authority:    police,
		Kind:         statuslog.KindCredential.String(),
		Subject:      trust.Subject{1},
		Event:        statuslog.StatusValid,
		Void:         true,
		InDoubtAfter: cli.Now(),
	}
	d := newWorkstation(t)
	d.responses = map[string]any{"/v1/feed/310000": api.ChangePage{Province: "310000", Changes: []api.Change{doubt}}}
	d.runAndExpect("show --disown", cli.ExitOK, "Z,\n") // a UTC time, then an empty last column
	d.runAndExpect("show --disown", cli.ExitOK, "Rows that need a date in the column \"expires\": 1.")
}

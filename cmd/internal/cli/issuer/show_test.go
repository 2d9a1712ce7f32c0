//go:build integration

package issuer

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The rows that show --disown prints leave the expiry date empty, and the command asks for it.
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
	d.runAndExpect("show --disown", cli.ExitOK, "Z,\n")
	d.runAndExpect("show --disown", cli.ExitOK, "Rows that need a date in the column \"expires\": 1.")
}

//go:build integration

package statusimport

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A row may restate a credential in doubt as valid, unless that would lift a suspension or leave a
// doubted expiry date open.
func TestValidRowInDoubt(t *testing.T) {
	const isInDoubt = true

	for name, c := range map[string]struct {
		previous statuslog.Status
		doubt    api.Change
		want     error
	}{
		"in doubt here":           {previous: statuslog.StatusInDoubt, doubt: api.Change{}, want: nil},
		"in doubt only elsewhere": {doubt: api.Change{}, want: nil},
		"the list of doubts lags": {
			previous: statuslog.StatusSuspended,
			doubt:    api.Change{},
			want:     errNotInDoubt,
		},
		"the date would stay open": {
			previous: statuslog.StatusValid,
			doubt:    api.Change{InDoubtAfter: 1},
			want:     statement.ErrNoExpiry,
		},
	} {
		t.Run(name, func(t *testing.T) {
			row := Row{Preview: api.EventPreview{Previous: c.previous, Status: statuslog.StatusValid}}
			row.Event = statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusValid}
			if err := row.validate(c.doubt, isInDoubt); !errors.Is(err, c.want) {
				t.Errorf("validate() = %v, want %v", err, c.want)
			}
		})
	}
}

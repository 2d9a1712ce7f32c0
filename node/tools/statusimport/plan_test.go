//go:build integration

package statusimport

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An imported row sets a credential to valid, and the credential is on the list of those whose
// status is in doubt. The row is accepted, unless the credential is now suspended, or its expiry
// date is in doubt and the row gives none.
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

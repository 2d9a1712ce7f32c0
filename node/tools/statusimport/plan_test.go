//go:build integration

package statusimport

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestValidRowInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		previous statuslog.Status
		doubt    api.Change
		want     error
	}{
		"in doubt here":            {statuslog.StatusInDoubt, api.Change{}, nil},
		"in doubt only elsewhere":  {0, api.Change{}, nil},
		"the list of doubts lags":  {statuslog.StatusSuspended, api.Change{}, errNotInDoubt},
		"the date would stay open": {statuslog.StatusValid, api.Change{InDoubtAfter: 1}, statement.ErrNoExpiry},
	} {
		t.Run(name, func(t *testing.T) {
			row := Row{Preview: api.EventPreview{Previous: c.previous, Status: statuslog.StatusValid}}
			row.Event = statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusValid}
			if err := row.validate(c.doubt, true); !errors.Is(err, c.want) {
				t.Errorf("validate() = %v, want %v", err, c.want)
			}
		})
	}
}

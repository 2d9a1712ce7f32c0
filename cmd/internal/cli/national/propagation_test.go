package national

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry"
)

// The last signer of list 2 learns whether it exists outside the node's cluster.
func TestAwaitPropagation(t *testing.T) {
	local := api.Member{Province: "310000", Local: true, Issued: 1, NationalList: 2}
	behind := api.Member{Province: "330000", Issued: 1, NationalList: 1}
	upToDate := behind
	rival := behind
	suspended := behind
	upToDate.NationalList = 2
	suspended.Standing = registry.StandingSuspended
	rival.NationalList = 2
	rival.Holds = registry.ListRival
	for name, test := range map[string]struct {
		later api.Member // replaces behind after a second
		err   error
		want  propagationStatus
	}{
		"it gets the list":     {later: upToDate, want: propagationStatus{AlsoAt: "330000"}},
		"it is down":           {later: behind, want: propagationStatus{OnlyHere: true}},
		"it has a rival":       {later: rival, want: propagationStatus{OnlyHere: true}},
		"it is not admitted":   {later: suspended},
		"the node falls quiet": {err: errors.New("connection refused"), want: propagationStatus{OnlyHere: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			got := awaitPropagation(t.Context(), func() (api.Country, error) {
				if time.Since(start) < time.Second {
					return api.Country{Members: []api.Member{local, behind}}, nil
				}

				return api.Country{Members: []api.Member{local, test.later}}, test.err
			}, 2)
			if got != test.want {
				t.Errorf("%s: awaitPropagation() = %+v, want %+v", name, got, test.want)
			}
		})
	}
}

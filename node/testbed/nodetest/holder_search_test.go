//go:build integration

package nodetest_test

import (
	"context"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A search that follows the holder's number gains nothing over one that names the province.
func TestSearchThroughSecondProvince(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		v := startCounterRelayAndHome(t, ctx, "")
		id, _, err := v.store.Issue(holderName, visitorNumber)
		v.must(err)

		v.assertSearchResponse(holderName, visitorNumber, "", id)
		v.assertSearchResponse(holderName, visitorNumber, home, id)

		var records []api.UsageRecord
		v.waitFor("both searches have usage records", func() bool {
			records = must(v.home.Client.UsageRecords(ctx, v.store.HoldersToken, api.UsageRequest{Identifier: id})).Uses
			return len(records) == 2
		})

		records[0].Time = records[1].Time
		records[0].Query = records[1].Query
		if !reflect.DeepEqual(records[0], records[1]) {
			t.Errorf("the usage records are %+v, want them to be equal", records)
		}

		// Both kinds of search share the ten wrong names that an office may try in an hour.
		const wrongName = "司马示例乙"
		for range 5 {
			v.assertSearchResponse(wrongName, visitorNumber, "", `"status":"3"`)
			v.assertSearchResponse(wrongName, visitorNumber, home, `"status":"3"`)
		}

		v.assertSearchResponse(holderName, visitorNumber, "", `"status":"16"`)
		v.assertSearchResponse(holderName, visitorNumber, home, `"status":"16"`)

		v.must(v.home.Stop())
		v.assertSearchResponse(holderName, visitorNumber, "", `"status":"2"`) // try later
	})
}

//go:build e2e

package nodetest_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest/search"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A counter in one province queries a licence's home province, while a third province relays lists
// and logs. Personal data, such as the holder's name, number and photo, must not reach any node's
// metrics or files. Only the query's purpose is stored, in the home province's usage records. The
// nodes are real processes, and the relay's memory must not contain the data either.
func TestWhoLearnsWhatInMemory(t *testing.T) {
	program := tier.HutongBinary(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()

	v := startCounterRelayAndHome(t, ctx, program)
	personalData := append(v.useEveryServiceForOneHolder(), v.searchWithoutProvince()...)

	v.assertNotInMetrics(personalData)
	v.assertOnlyHomeWasQueried()

	if !slices.Contains(search.ForTexts(holderName).InMemory(v.counter.Process()), holderName) {
		t.Error("the search misses the name in the requesting node's memory")
	}

	if found := search.ForTexts(personalData...).InMemory(v.relay.Process()); found != nil {
		t.Errorf("the memory of the relay contains %q", found)
	}

	v.stopAndAssertOnlyPurposeOnDisk(personalData)
}

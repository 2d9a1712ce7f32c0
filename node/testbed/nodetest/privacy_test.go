//go:build integration

package nodetest_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A counter in one province queries a licence's home province, while a third province relays lists
// and logs. Personal data, such as the holder's name, number and photo, must not reach any node's
// metrics or files. Only the query's purpose is stored, in the home province's usage records.
func TestWhoLearnsWhat(t *testing.T) {
	t.Parallel()
	const inProcess = "" // no program to start
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		v := startCounterRelayAndHome(t, ctx, inProcess)
		personalData := append(v.useEveryServiceForOneHolder(), v.searchWithoutProvince()...)

		v.assertNotInMetrics(personalData)
		v.assertOnlyHomeWasQueried()
		v.stopAndAssertOnlyPurposeOnDisk(personalData)
	})
}

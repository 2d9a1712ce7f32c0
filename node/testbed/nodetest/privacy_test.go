//go:build integration

package nodetest_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// One province queries another while a third relays lists and logs. Personal data must appear only
// where docs/secure/privacy.md says.
func TestWhoLearnsWhat(t *testing.T) {
	t.Parallel()
	const inProcess = "" // no program to start
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) { testPersonalDataDoesNotLeak(t, ctx, inProcess) })
}

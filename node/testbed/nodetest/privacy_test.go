//go:build integration

package nodetest_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

func TestWhoLearnsWhat(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) { testPersonalDataDoesNotLeak(t, ctx, "") })
}

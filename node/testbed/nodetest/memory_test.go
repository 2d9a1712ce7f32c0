//go:build e2e

package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestWhoLearnsWhatInMemory(t *testing.T) {
	program := tier.HutongBinary(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()

	testPersonalDataDoesNotLeak(t, ctx, program)
}

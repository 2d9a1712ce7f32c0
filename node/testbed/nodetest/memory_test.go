//go:build e2e

package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// One province queries another while a third relays lists and logs. The nodes are real processes,
// so that their memory can also be searched for personal data that docs/secure/privacy.md rules
// out.
func TestWhoLearnsWhatInMemory(t *testing.T) {
	program := tier.HutongBinary(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()

	testPersonalDataDoesNotLeak(t, ctx, program)
}

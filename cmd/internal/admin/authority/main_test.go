//go:build !integration

package authority_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { tier.RunInMemory(m) }

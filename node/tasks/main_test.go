package tasks

import (
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { tier.Run(m) }

package publish_test

import (
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
)

func TestMain(m *testing.M) { apitest.Main(m) }

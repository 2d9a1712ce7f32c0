package issuing_test

import (
	"testing"

	"github.com/hutong-project/hutong/node/httpapi/apitest"
)

func TestMain(m *testing.M) { apitest.Main(m) }

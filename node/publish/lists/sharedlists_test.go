//go:build integration

package lists

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

func TestRequestsShareOneCopy(t *testing.T) {
	var c sharedLists
	reads := 0
	open := func(digest byte) func() {
		_, done, _ := c.acquire("310000", trust.Digest{digest}, func() ([]byte, error) {
			reads++
			return []byte("list"), nil
		})

		return done
	}

	for _, done := range []func(){open(1), open(1), open(2)} {
		done()
	}

	if reads != 2 || len(c.byID) != 0 {
		t.Errorf("three requests for two lists read %d and left %d, want 2 and 0", reads, len(c.byID))
	}
}

//go:build integration

package lists

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

func TestRequestsShareOneCopy(t *testing.T) {
	const listSize = 4

	shared := sharedLists{quota: route.NewBodyQuota(2*listSize, 2*listSize), byID: map[listID]*sharedList{}}
	readCount := 0
	acquire := func(digest byte) (*sharedList, error) {
		request := httptest.NewRequest(http.MethodGet, "/", nil)
		return shared.acquire(request, listID{"310000", trust.Digest{digest}}, func() ([]byte, error) {
			readCount++
			return make([]byte, listSize), nil
		})
	}

	var entries []*sharedList
	for _, digest := range []byte{1, 1, 2} {
		entry, err := acquire(digest)
		if err != nil {
			t.Fatal(err)
		}

		entries = append(entries, entry)
	}

	if readCount != 2 {
		t.Errorf("three requests for two lists read %d lists, want 2", readCount)
	}

	if _, err := acquire(3); !errors.Is(err, consensus.ErrBusy) {
		t.Errorf("acquire(a list beyond the quota) = %v, want %v", err, consensus.ErrBusy)
	}

	for _, entry := range entries {
		shared.release(entry)
	}

	if usedBytes, _ := shared.quota.Usage(); usedBytes != 0 || len(shared.byID) != 0 {
		t.Errorf("%d lists and %d bytes are left, want none", len(shared.byID), usedBytes)
	}
}

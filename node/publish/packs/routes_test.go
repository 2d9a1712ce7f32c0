//go:build integration

package packs_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/packs"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

func TestMain(m *testing.M) { apitest.Main(m) }

func smallPack(context.Context, *api.PackRequest) ([]byte, error) {
	return []byte("pack"), nil
}

// A stalledClient reports the status of a response, and never reads a pack.
type stalledClient struct {
	*httptest.ResponseRecorder
	statuses chan int
	resume   chan struct{}
}

func (c stalledClient) Write([]byte) (int, error) {
	c.statuses <- c.Code
	<-c.resume
	return 0, io.ErrClosedPipe
}

func TestSlowAddressesCannotTakeAllPacks(t *testing.T) {
	f := apitest.Open(t).NewServerWith(t, func(c *apitest.Config) {
		c.ExtraRoutes = func(f *apitest.TestServer) []route.Route { return packs.Routes(f.Shared, smallPack) }
	})

	statuses := make(chan int)
	resume := make(chan struct{})
	var group sync.WaitGroup
	defer group.Wait()
	defer close(resume)

	download := func(address, want int) {
		t.Helper()
		group.Go(func() {
			r := httptest.NewRequest(
				http.MethodPost,
				"/v1/offline-pack",
				strings.NewReader(`{"provinces":[{"province":"310000"}]}`),
			)
			r.RemoteAddr = fmt.Sprintf("127.0.0.%d:1", address)
			r.Header.Set("Content-Type", route.JSONMediaType)
			f.ServeHTTP(stalledClient{httptest.NewRecorder(), statuses, resume}, r)
		})

		if got := <-statuses; got != want {
			t.Errorf("address %d: status %d, want %d", address, got, want)
		}
	}

	for i := range packs.MaxPacks {
		download(1+i/2, http.StatusOK)
	}

	download(1, http.StatusServiceUnavailable)
	for address := range packs.MaxPacks { // at first four addresses have two slots each, and then eight have one
		download(10+address, http.StatusOK)
	}
}

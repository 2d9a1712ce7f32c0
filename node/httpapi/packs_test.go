package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// stalledPacks reports each call as status 0, and then waits.
type stalledPacks struct {
	statuses chan int
	resume   chan struct{}
}

func (s stalledPacks) Make(context.Context, map[trust.Province][]string, uint64) ([]byte, error) {
	s.statuses <- 0
	<-s.resume
	return nil, nil
}

func TestOneAddressCannotTakeAllPacks(t *testing.T) {
	packs := stalledPacks{make(chan int, 2*maxPacks), make(chan struct{})}
	f := open(t).frontWith(t, func(c *Config) { c.Packs = packs })
	var group sync.WaitGroup
	defer group.Wait()
	defer close(packs.resume)
	for i, row := range []struct {
		from string
		want int
	}{{"127.0.0.1:1", 0}, {"127.0.0.1:2", 0}, {"127.0.0.1:3", http.StatusServiceUnavailable}, {"127.0.0.2:1", 0}} {
		group.Go(func() {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/offline-pack", strings.NewReader(`{"provinces":[{"province":"310000"}]}`))
			r.RemoteAddr = row.from
			r.Header.Set("Content-Type", jsonType)
			f.ServeHTTP(w, r)
			packs.statuses <- w.Code
		})
		if got := <-packs.statuses; got != row.want {
			t.Errorf("request %d: status %d, want %d", i+1, got, row.want)
		}
	}
}

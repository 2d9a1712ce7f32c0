package node

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Done becomes true only after each trust list was parsed once. Later lists are parsed without a request.
func TestTrustListsAreReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int32
		gate := make(chan struct{})
		province := func(code trust.Province) *registry.Province {
			read := func() (*list.Document, error) {
				reads.Add(1)
				<-gate
				return &list.Document{}, nil
			}
			return &registry.Province{Code: code, List: list.Hold(read, &list.Summary{Province: code}, &list.Findings{}, nil)}
		}
		provinces := map[trust.Province]*registry.Province{"310000": province("310000"), "330000": province("330000"), "440000": {Code: "440000"}}
		news := make(chan struct{}, 1)
		a := &readahead{
			view:    func() *registry.View { return registry.New(registry.View{Own: "310000", Provinces: provinces}) },
			changed: func() <-chan struct{} { return news },
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- a.run(ctx) }()
		synctest.Wait()
		if a.Done() {
			t.Error("Done() = true while lists are being read, want false")
		}
		close(gate)
		synctest.Wait()
		if got := reads.Load(); !a.Done() || got != 2 {
			t.Errorf("Done() = %v after %d reads, want true after 2", a.Done(), got)
		}
		provinces["440000"] = province("440000")
		news <- struct{}{}
		synctest.Wait()
		if got := reads.Load(); got != 3 {
			t.Errorf("%d reads after another list came, want 3", got)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

package node

import (
	"context"
	"runtime"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A readahead parses trust lists in advance. Otherwise the first request after a start could wait for seconds.
type readahead struct {
	view    func() *registry.View
	changed func() <-chan struct{}

	done atomic.Bool
	read map[trust.Province]*list.Held // owned by run
}

// Done reports whether the lists that were present at startup have been parsed.
func (a *readahead) Done() bool { return a.done.Load() }

// run follows the registry until ctx ends, and returns nil.
func (a *readahead) run(ctx context.Context) error {
	a.read = map[trust.Province]*list.Held{}
	for {
		changed := a.changed()
		a.follow(ctx, a.view())
		if ctx.Err() != nil {
			return nil
		}
		a.done.Store(true)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// follow parses the new lists in v on all cores. It starts with the own province, which most requests concern.
func (a *readahead) follow(ctx context.Context, v *registry.View) {
	var news []*registry.Province
	for _, code := range append([]trust.Province{v.Own}, v.Codes()...) {
		if p := v.Provinces[code]; p != nil && p.List != nil && a.read[code] != p.List {
			a.read[code] = p.List
			news = append(news, p)
		}
	}
	var reading errgroup.Group
	reading.SetLimit(runtime.GOMAXPROCS(0))
	for _, p := range news {
		reading.Go(func() error {
			if ctx.Err() == nil {
				p.Prepare()
			}
			return nil
		})
	}
	_ = reading.Wait() // always nil
}

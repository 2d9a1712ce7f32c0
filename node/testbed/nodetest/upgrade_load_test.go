//go:build release

package nodetest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The load passes through a model of a load balancer. It knows only /readyz and never repeats a request.
const (
	probeEvery    = 250 * time.Millisecond
	probeFailures = 3
)

type backend struct {
	*client.Client
	failures atomic.Int32 // consecutive failed probes
}

// An upgradeLoad asks the first cluster for 1,000 verdicts a second, and revokes up to ten credentials a second there.
type upgradeLoad struct {
	backends []*backend
	valid    []string // of both provinces
	began    time.Time
	stop     func()

	mu      sync.Mutex
	revoked []verdict.Request // with the index of the receipt
	asked   int
	wrong   int
	refused []string
}

func startUpgradeLoad(ctx context.Context, t *testing.T, f *nodetest.Federation) *upgradeLoad {
	l := new(upgradeLoad)
	for i := range 100 {
		text, _ := f.Provinces[f.Clusters[i%2].Province].Authorities[0].Issue()
		l.valid = append(l.valid, text)
	}
	running, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	l.began, l.stop = time.Now(), func() { cancel(); group.Wait() }
	for _, n := range f.Clusters[0].Nodes {
		b := &backend{Client: trusttest.Must(client.New(n.Client.Base(), client.Config{}))}
		l.backends = append(l.backends, b)
		group.Go(func() {
			for delay.Sleep(running, probeEvery) == nil {
				if ready, _, _ := b.Ready(ctx); ready {
					b.failures.Store(0)
				} else {
					b.failures.Add(1)
				}
			}
		})
	}
	group.Go(func() {
		for delay.Sleep(running, 100*time.Millisecond) == nil {
			if err := l.revoke(ctx, f.Provinces[f.Clusters[0].Province].Authorities[0]); err != nil {
				t.Error(err)
			}
		}
	})
	var next atomic.Int64
	for range 32 {
		group.Go(func() {
			for delay.Sleep(running, time.Until(l.began.Add(time.Duration(next.Add(1))*time.Millisecond))) == nil {
				l.ask(ctx)
			}
		})
	}
	return l
}

// pick returns a ready backend, or any if none is ready.
func (l *upgradeLoad) pick() (b *backend) {
	for _, i := range rand.Perm(len(l.backends)) {
		if b = l.backends[i]; b.failures.Load() < probeFailures {
			break
		}
	}
	return b
}

// revoke resends its batch until it has a receipt, as authorities do.
func (l *upgradeLoad) revoke(ctx context.Context, a *trusttest.Authority) error {
	text, handle := a.Issue()
	batch := a.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked))
	return localnet.Retry(ctx, "a receipt", 30*time.Second, func(ctx context.Context) error {
		receipt, err := l.pick().PushBatch(ctx, a.Token, batch)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.revoked = append(l.revoked, verdict.Request{Credential: text, Index: receipt.Index})
		}
		return err
	})
}

func (l *upgradeLoad) ask(ctx context.Context) {
	in, want := verdict.Request{Credential: l.valid[rand.N(len(l.valid))]}, verdict.Valid
	l.mu.Lock()
	if len(l.revoked) > 0 && rand.N(3) == 0 {
		in, want = l.revoked[rand.N(len(l.revoked))], verdict.Invalid
	}
	l.mu.Unlock()
	v, err := l.pick().Verify(ctx, in)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked++
	switch {
	case err != nil:
		l.refused = append(l.refused, err.Error())
	case v.Result == verdict.Indeterminate:
		l.refused = append(l.refused, fmt.Sprint(v.Reasons))
	case v.Result != want:
		l.wrong++
	}
}

// report and hasRevocations must follow stop.
func (l *upgradeLoad) report(t *testing.T) {
	seconds := time.Since(l.began).Seconds()
	t.Logf("%d queries in %.1f s (%.0f a second), %d revocations: %d wrong, %d refused %q",
		l.asked, seconds, float64(l.asked)/seconds, len(l.revoked), l.wrong, len(l.refused), l.refused[:min(3, len(l.refused))])
	if l.wrong > 0 || 1000*len(l.refused) >= l.asked || len(l.revoked) == 0 {
		t.Error("want revocations, no wrong verdict and less than 0.1 % refused")
	}
}

func (l *upgradeLoad) hasRevocations(n *nodetest.Node, ctx context.Context) error {
	for i, in := range l.revoked {
		if v, err := n.Client.Verify(ctx, verdict.Request{Credential: in.Credential}); err != nil || v.Result != verdict.Invalid {
			return fmt.Errorf("%s lacks revocation %d: %v", n.Name, i, err)
		}
	}
	return nil
}

//go:build release

package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The load passes through a model of a load balancer. It knows only /readyz and never repeats a
// request.
const (
	probeEvery    = 250 * time.Millisecond
	probeFailures = 3
	// the manual's factor of 2, doubled because the probes share the cores with the load
	drain = 4 * probeEvery * probeFailures
)

type backend struct {
	*client.Client
	failures atomic.Int32 // consecutive failed probes
}

// An upgradeLoad asks for 1,000 verdicts a second, and revokes up to ten credentials a second in
// Shanghai. A quarter of the questions go to Zhejiang and the mirror.
type upgradeLoad struct {
	*upgrade
	backends  []*backend
	welfare   *authority.Authority
	valid     []string // of both provinces
	startedAt time.Time
	stop      func()

	mirrorMu sync.RWMutex // held for reading during a query to the mirror, and for writing while it restarts

	mu         sync.Mutex
	revoked    []verdict.Request // with the index of the receipt
	queryCount int
	wrongCount int
	refused    []string
}

func startUpgradeLoad(u *upgrade) *upgradeLoad {
	ctx := u.t.Context()
	token := u.readToken("welfare")
	open := func(id string) *authority.Authority {
		return trusttest.Must(authority.Load(filepath.Join(u.dir, id), keyfile.WithPassphrase(upgradePassphrase)))
	}

	l := &upgradeLoad{upgrade: u, welfare: open("welfare")}
	for _, a := range slices.Repeat([]*authority.Authority{l.welfare, open("traffic")}, 50) {
		text, _ := issueNow(a)
		l.valid = append(l.valid, text)
	}

	running, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	l.startedAt = time.Now()
	l.stop = func() {
		cancel()
		group.Wait()
	}

	for _, n := range u.shanghai.Nodes {
		b := &backend{Client: trusttest.Must(client.New(n.URL(), client.Config{}))}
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
			if err := l.revokeOne(ctx, token); err != nil {
				u.t.Error(err)
			}
		}
	})

	var next atomic.Int64
	for range 32 {
		group.Go(func() {
			for delay.Sleep(running, time.Until(l.startedAt.Add(time.Duration(next.Add(1))*time.Millisecond))) == nil {
				l.verifyOne(ctx)
			}
		})
	}

	return l
}

func issueNow(a *authority.Authority) (text, handle string) {
	claims := authority.Claims{Type: upgradeLicence, IssuedAt: trust.TimeOf(time.Now()), Handle: authority.NewHandle()}
	text, _, err := a.Issue(claims)
	return trusttest.Must(text, err), hex.EncodeToString(claims.Handle[:])
}

// pickBackend returns a ready backend or, if none is ready, the one that was ready last.
func (l *upgradeLoad) pickBackend() (best *backend) {
	for _, i := range rand.Perm(len(l.backends)) {
		b := l.backends[i]
		if b.failures.Load() < probeFailures {
			return b
		}

		if best == nil || b.failures.Load() < best.failures.Load() {
			best = b
		}
	}

	return best
}

// revokeOne resends its event until it has a receipt, as authorities do. The leader signs the batch.
func (l *upgradeLoad) revokeOne(ctx context.Context, token string) error {
	text, handle := issueNow(l.welfare)
	in := api.Events{Authority: l.welfare.Authority, Events: []api.Event{{Handle: handle, Status: "revoked"}}}
	return localnet.Retry(ctx, "a receipt", 30*time.Second, func(ctx context.Context) error {
		receipt, err := l.pickBackend().PushEventsOnce(ctx, token, handle, in)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.revoked = append(l.revoked, verdict.Request{Credential: text, Index: receipt.Index})
		}

		return err
	})
}

func (l *upgradeLoad) verifyOne(ctx context.Context) {
	in := verdict.Request{Credential: l.valid[rand.N(len(l.valid))]}
	want := verdict.Valid
	to := l.pickBackend().Client
	l.mu.Lock()
	switch n := rand.N(8); {
	case n == 0:
		to = l.zhejiang.Client
	case n == 1 && l.mirrorMu.TryRLock():
		defer l.mirrorMu.RUnlock()
		to = l.mirror.Client
	case n < 4 && len(l.revoked) > 0: // the index makes a node of Shanghai wait for the revocation
		in = l.revoked[rand.N(len(l.revoked))]
		want = verdict.Invalid
	}

	l.mu.Unlock()
	v, err := to.Verify(ctx, in)
	l.mu.Lock()
	defer l.mu.Unlock()

	l.queryCount++
	switch {
	case err != nil:
		l.refused = append(l.refused, err.Error())
	case v.Result == verdict.Indeterminate:
		l.refused = append(l.refused, fmt.Sprint(to.BaseURL(), v.Reasons))
	case v.Result != want:
		l.wrongCount++
	}
}

// restartMirror sends the mirror's queries to the nodes meanwhile, as a client with several addresses does.
func (l *upgradeLoad) restartMirror(program string) {
	l.mirrorMu.Lock()
	defer l.mirrorMu.Unlock()

	l.restart(l.mirror, program)
}

func (l *upgradeLoad) stopAndAssertNothingLost() {
	l.stop()
	seconds := time.Since(l.startedAt).Seconds()
	l.t.Logf("%d queries in %.1f s (%.0f a second), %d revocations: %d wrong, %d refused %q",
		l.queryCount, seconds, float64(l.queryCount)/seconds, len(l.revoked), l.wrongCount, len(l.refused),
		l.refused[:min(3, len(l.refused))])
	if l.wrongCount > 0 {
		l.t.Errorf("%d verdicts were wrong, want 0", l.wrongCount)
	}

	if len(l.refused) > 0 {
		l.t.Errorf("%d queries were refused, want 0", len(l.refused))
	}

	if l.queryCount == 0 {
		l.t.Error("the load sent no queries")
	}

	for _, n := range l.servers {
		l.waitFor("all revocations", func(ctx context.Context) error { return checkAllRevoked(ctx, n, l.revoked) })
	}
}

func (l *upgradeLoad) assertLeadersOfBothReleasesSigned() {
	signed := map[bool]int{} // batches by whether they have the addition
	for page := (api.AuthorityBatchPage{More: true}); page.More; {
		page = trusttest.Must(l.pickBackend().AuthorityBatches(l.t.Context(), l.readToken("welfare"), page.Next))
		for _, b := range page.Batches {
			signed[bytes.Contains(b.Signed, []byte(addition))]++
		}
	}

	if signed[false] == 0 || signed[true] == 0 {
		l.t.Errorf("the leaders signed %d batches with the addition and %d without, want some of each",
			signed[true], signed[false])
	}
}

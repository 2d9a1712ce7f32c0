//go:build integration

package packs_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/packs"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// This file uses nothing that 1.0.0-rc.1 lacks, so a copy of it measures that release.

const (
	eventsPerProvince = 150_000 // a tenth are revocations, and the rest affirmations
	maxRequests       = 20
)

// A country is a registry of 34 provinces, with a clock that only the benchmark advances.
type country struct {
	*testing.B
	now       time.Time
	provinces []*trusttest.Province
	registry  *standalone.Registry
	maker     *packs.Maker
	request   api.PackRequest
	random    rand.ChaCha8
}

func openCountry(b *testing.B) *country {
	c := &country{B: b, now: time.Now().Add(time.Hour)}
	w := trusttest.NewWorld(trusttest.Config{})
	for _, code := range []int{
		11, 12, 13, 14, 15, 21, 22, 23, 31, 32, 33, 34, 35, 36, 37, 41, 42,
		43, 44, 45, 46, 50, 51, 52, 53, 54, 61, 62, 63, 64, 65, 71, 81, 82,
	} {
		p := w.Admit(trust.Province(fmt.Sprintf("%d0000", code)))
		p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}})
		p.NextList(nil)
		c.provinces = append(c.provinces, p)
		c.request.Provinces = append(c.request.Provinces, api.PackChoice{Province: p.Code})
	}

	clock := func() time.Time { return c.now }
	pin := w.NextNational(nil).Digest
	c.registry = trusttest.Must(standalone.Open(standalone.Config{Dir: b.TempDir(), Pin: pin, Clock: clock}))
	b.Cleanup(func() { c.registry.Close() })
	if err := c.registry.AcceptNationalLists(b.Context(), w.RawNationalLists()); err != nil {
		b.Fatal(err)
	}

	c.random.Seed([32]byte{})
	c.maker = packs.New(packs.Config{
		LocalProvince: c.provinces[0].Code,
		Source:        c.registry,
		HeadKeys:      []*sm2sig.PrivateKey{c.provinces[0].HeadKey()},
		Clock:         clock,
		ListCacheDir:  b.TempDir(),
		Logger:        slog.Default(),
	})
	return c
}

// grow adds n events to each log, starting with a revocation.
func (c *country) grow(n int) {
	now := trust.TimeOf(c.now)
	events := make([]statuslog.Event, n)
	for i := range events {
		events[i] = statuslog.Event{Kind: statuslog.KindAffirmation, Status: statuslog.StatusValid, Effective: now}
		_, _ = c.random.Read(events[i].Subject[:])
		if i%10 == 0 {
			events[i].Kind = statuslog.KindCredential
			events[i].Status = statuslog.StatusRevoked
		}
	}

	for _, p := range c.provinces {
		update := registry.Update{Province: p.Code, FirstLeafIndex: p.Tree.Size(), List: p.Lists[0].Raw}
		for batch := range slices.Chunk(events, 4000) {
			p.Append(now, p.Authorities[0].NextBatch(batch...))
		}

		update.Head = p.NextHead(now, nil).Raw
		update.Leaves = p.Leaves
		p.Leaves = nil
		if err := c.registry.AcceptUpdate(c.Context(), update); err != nil {
			c.Fatal(err)
		}
	}
}

// ask sends one request, and reports whether it got a pack.
func (c *country) ask() bool {
	_, err := c.maker.Make(c.Context(), &c.request)
	if err != nil && !errors.Is(err, state.ErrBusy) {
		c.Fatal(err)
	}

	return err == nil
}

// fetch asks until it gets a pack, and returns the CPU time. It counts only this thread, because
// the database compacts on others.
func (c *country) fetch() time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	before := c.threadTime()
	for !c.ask() {
		c.now = c.now.Add(time.Second)
	}

	return c.threadTime() - before
}

func (c *country) threadTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_THREAD, &usage); err != nil {
		c.Fatal(err)
	}

	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkPack reports the requests for a first pack of changing logs, without the help of
// Maker.Run, and the CPU time of an update after one more revocation in each log.
func BenchmarkPack(b *testing.B) {
	c := openCountry(b)
	c.grow(eventsPerProvince)

	requests := 1
	for ; requests <= maxRequests && !c.ask(); requests++ {
		c.now = c.now.Add(4 * time.Second)
		c.grow(1)
	}

	if requests > maxRequests {
		b.Logf("no first pack after %d requests", maxRequests)
		c.fetch()
	}

	var spent time.Duration
	for b.Loop() {
		c.now = c.now.Add(15 * time.Minute)
		c.grow(1)
		spent += c.fetch()
	}

	b.ReportMetric(0, "ns/op") // it would include the Maker's pauses
	b.ReportMetric(float64(requests), "requests/first-pack")
	b.ReportMetric(spent.Seconds()/float64(b.N), "cpu-s/update")
}

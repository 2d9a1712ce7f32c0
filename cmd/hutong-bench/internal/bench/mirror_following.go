package bench

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A countingProxy is a proxy that counts HTTP bytes in both directions, including headers.
type countingProxy struct {
	*httptest.Server
	byteCount atomic.Int64
}

func newCountingProxy(address string) *countingProxy {
	proxy := new(countingProxy)
	proxy.Server = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: address}) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		ErrorLog:     log.New(io.Discard, "", 0),
		Transport: &http.Transport{
			MaxIdleConnsPerHost: clientCount,
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, address)
				return countingConn{conn, &proxy.byteCount}, err
			},
		},
	})

	return proxy
}

type countingConn struct {
	net.Conn
	byteCount *atomic.Int64
}

func (c countingConn) Read(b []byte) (int, error)  { return c.count(c.Conn.Read(b)) }
func (c countingConn) Write(b []byte) (int, error) { return c.count(c.Conn.Write(b)) }

func (c countingConn) count(n int, err error) (int, error) {
	c.byteCount.Add(int64(n))
	return n, err
}

// measureRevocations times revocations in the node's own province, from the node's receipt until
// the mirror's verdict. The first revocations are separated by pauses. The rest each follow
// immediately after the head of the previous revocation, which maximises the wait for the next
// head.
func (m *mirrorRun) measureRevocations(ctx context.Context) error {
	const samples = 9
	var idleLatencies, busyLatencies latencies
	for range samples {
		if err := delay.Sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}

		if err := m.timeRevocation(ctx, &idleLatencies); err != nil {
			return err
		}
	}

	for range samples {
		if err := m.timeRevocation(ctx, &busyLatencies); err != nil {
			return err
		}
	}

	m.Revocation, _ = idleLatencies.percentiles(time.Millisecond, 1)
	m.RevocationBusy, _ = busyLatencies.percentiles(time.Millisecond, 1)
	m.RevocationMax = round(milliseconds(max(slices.Max(idleLatencies), slices.Max(busyLatencies))), 1)
	return nil
}

func (m *mirrorRun) timeRevocation(ctx context.Context, durations *latencies) error {
	a := m.localProvince.Authorities[0]
	text, handle := a.Issue()
	err := awaitVerdict(ctx, m.mirror, text, func(v *verdict.Verdict) error { return expectValid(v, "") })
	if err != nil {
		return err
	}

	_, err = pushBatch(ctx, m.node.Client, a, a.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)))
	if err != nil {
		return err
	}

	return durations.measure(func() error { return awaitVerdict(ctx, m.mirror, text, expectRevoked) })
}

// measureIdle measures the node's CPU time for an interval with the mirror alone, and for another
// with all followers.
func (m *mirrorRun) measureIdle(ctx context.Context) (err error) {
	measureCPUPercent := func(ctx context.Context) (float64, error) {
		cpuUsed := startCPUTimer([]int{m.node.Process().Pid})
		start := time.Now()
		err := delay.Sleep(ctx, m.headInterval)
		return round(100*cpuUsed().Seconds()/time.Since(start).Seconds(), 2), err
	}

	m.proxy.byteCount.Store(0)
	if m.IdleAlone, err = measureCPUPercent(ctx); err != nil {
		return err
	}

	m.IdleBytes = round(float64(m.proxy.byteCount.Load())/m.headInterval.Seconds(), 0)
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	group, ctx := errgroup.WithContext(ctx)
	var deltaCount atomic.Int64
	for range m.Followers {
		group.Go(func() error { return simulateFollower(ctx, m.node.URL(), &deltaCount) })
	}

	m.IdleFollowed, err = measureCPUPercent(ctx)
	stop()
	m.IdleDeltas = round(float64(deltaCount.Load())/float64(m.Followers), 1)
	if groupErr := group.Wait(); groupErr != nil {
		return groupErr
	}

	return err
}

// simulateFollower makes the requests of an idle mirror on a separate connection until ctx is done.
// It verifies nothing, which makes no difference to the upstream's work and leaves the machine's
// CPU to the upstream.
func simulateFollower(ctx context.Context, upstream string, deltaCount *atomic.Int64) error {
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()

	source := files.NewHTTPSource(upstream, client, "")
	var pointer *mirrorfile.Pointer
	raw, err := source.Fetch(ctx, mirrorfile.PointerName)
	if err == nil {
		pointer, err = mirrorfile.ReadPointer(raw)
	}

	for err == nil || (errors.Is(err, files.ErrMissing) && pointer != nil) {
		if _, err = source.Fetch(ctx, mirrorfile.DeltaName(pointer.Series, pointer.BaseNumber+1)); err == nil {
			pointer.BaseNumber++
			deltaCount.Add(1)
		}
	}

	if ctx.Err() != nil {
		return nil
	}

	return err
}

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
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A meter is a proxy that counts the bytes of HTTP, with headers and in both directions.
type meter struct {
	*httptest.Server
	bytes atomic.Int64
}

func newMeter(address string) *meter {
	m := new(meter)
	m.Server = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: address}) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		ErrorLog:     log.New(io.Discard, "", 0),
		Transport: &http.Transport{
			MaxIdleConnsPerHost: clients,
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, address)
				return meteredConn{conn, &m.bytes}, err
			},
		},
	})

	return m
}

type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) Read(b []byte) (int, error)  { return c.count(c.Conn.Read(b)) }
func (c meteredConn) Write(b []byte) (int, error) { return c.count(c.Conn.Write(b)) }

func (c meteredConn) count(n int, err error) (int, error) {
	c.bytes.Add(int64(n))
	return n, err
}

// revoke times revocations in the node's own province, from its receipt until the mirror's verdict.
// They first come with pauses. Then each follows the head of the last at once, so that it waits
// longest for its own.
func (m *mirrorRun) revoke(ctx context.Context) error {
	const samples = 9
	var quiet, busy latencies
	for range samples {
		if err := delay.Sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}

		if err := m.revokeOne(ctx, &quiet); err != nil {
			return err
		}
	}

	for range samples {
		if err := m.revokeOne(ctx, &busy); err != nil {
			return err
		}
	}

	m.Revocation, _ = quiet.percentiles(time.Millisecond, 1)
	m.RevocationBusy, _ = busy.percentiles(time.Millisecond, 1)
	m.RevocationMax = round(milliseconds(max(slices.Max(quiet), slices.Max(busy))), 1)
	return nil
}

func (m *mirrorRun) revokeOne(ctx context.Context, took *latencies) error {
	a := m.own.Authorities[0]
	text, handle := a.Issue()
	err := awaitVerdict(ctx, m.mirror, text, func(v *verdict.Verdict) error { return expectValid(v, "") })
	if err != nil {
		return err
	}

	_, err = pushBatch(ctx, m.node.Client, a, a.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)))
	if err != nil {
		return err
	}

	return took.time(func() error { return awaitVerdict(ctx, m.mirror, text, expectRevoked) })
}

// idle measures the node's CPU time for an interval with the mirror alone, and for another with all
// followers.
func (m *mirrorRun) idle(ctx context.Context) (err error) {
	percent := func(ctx context.Context) (float64, error) {
		used := processorTimeSince([]int{m.node.Process().Pid})
		start := time.Now()
		err := delay.Sleep(ctx, m.interval)
		return round(100*used().Seconds()/time.Since(start).Seconds(), 2), err
	}

	m.wire.bytes.Store(0)
	if m.IdleAlone, err = percent(ctx); err != nil {
		return err
	}

	m.IdleBytes = round(float64(m.wire.bytes.Load())/m.interval.Seconds(), 0)
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	group, ctx := errgroup.WithContext(ctx)
	var deltas atomic.Int64
	for range m.Followers {
		group.Go(func() error { return follow(ctx, m.node.URL(), &deltas) })
	}

	m.IdleFollowed, err = percent(ctx)
	stop()
	m.IdleDeltas = round(float64(deltas.Load())/float64(m.Followers), 1)
	if groupErr := group.Wait(); groupErr != nil {
		return groupErr
	}

	return err
}

// follow makes the requests of an idle mirror on a connection of its own, until ctx ends. It
// verifies nothing, which costs the upstream the same and leaves it the machine.
func follow(ctx context.Context, upstream string, deltas *atomic.Int64) error {
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()

	source := files.NewHTTPSource(upstream, client, "")
	var at *delta.Pointer
	raw, err := source.Fetch(ctx, delta.PointerName)
	if err == nil {
		at, err = delta.ReadPointer(raw)
	}

	for err == nil || (errors.Is(err, files.ErrMissing) && at != nil) {
		if _, err = source.Fetch(ctx, delta.DeltaName(at.Series, at.BaseNumber+1)); err == nil {
			at.BaseNumber++
			deltas.Add(1)
		}
	}

	if ctx.Err() != nil {
		return nil
	}

	return err
}

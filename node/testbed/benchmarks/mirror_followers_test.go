//go:build release

package benchmarks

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
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust/mirrorfile"
)

// measureIdleFollowers measures the node for one head interval with the mirror alone, and for another
// with additional followers.
func (m *mirroredCountry) measureIdleFollowers(b *testing.B) {
	followerCount := shortOr(10, 100)
	measureCoreShare := func() float64 {
		cpuUsed := startCPUTimer([]int{m.node.Process().Pid})
		time.Sleep(m.headInterval)
		return cpuUsed().Seconds() / m.headInterval.Seconds()
	}

	var idleRates, sharesAlone, sharesFollowed []float64
	for b.Loop() {
		m.proxy.byteCount.Store(0)
		sharesAlone = append(sharesAlone, measureCoreShare())
		idleRates = append(idleRates, float64(m.proxy.byteCount.Load())/m.headInterval.Seconds())

		ctx, stop := context.WithCancel(b.Context())
		var group errgroup.Group
		for range followerCount {
			group.Go(func() error { return simulateFollower(ctx, m.node.URL()) })
		}

		sharesFollowed = append(sharesFollowed, measureCoreShare())
		stop()
		if err := group.Wait(); err != nil {
			b.Fatal(err)
		}
	}

	b.ReportMetric(median(idleRates), "wire-B/sec")
	b.ReportMetric(median(sharesAlone), "alone-cores")
	b.ReportMetric(median(sharesFollowed), "followed-cores")
	b.ReportMetric(0, "ns/op")
}

var errNoDelta = errors.New("a follower has received no delta")

// simulateFollower makes the requests of an idle mirror on a separate connection until ctx is done.
// It verifies nothing, which makes no difference to the upstream's work and leaves the machine's
// CPU to the upstream.
func simulateFollower(ctx context.Context, upstream string) error {
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()

	source := files.NewHTTPSource(upstream, client, "")
	rawPointer, err := source.Fetch(ctx, mirrorfile.PointerName)
	if err != nil {
		return err
	}

	pointer, err := mirrorfile.ReadPointer(rawPointer)
	if err != nil {
		return err
	}

	for number := pointer.BaseNumber; ; {
		_, err := source.Fetch(ctx, mirrorfile.DeltaName(pointer.Series, number+1))
		switch {
		case err == nil:
			number++
		case ctx.Err() != nil && number == pointer.BaseNumber:
			return errNoDelta
		case ctx.Err() != nil:
			return nil
		case !errors.Is(err, files.ErrMissing):
			return err
		}
	}
}

// A countingProxy counts HTTP bytes in both directions, including headers.
type countingProxy struct {
	*httptest.Server
	byteCount atomic.Int64
}

// startCountingProxy returns a proxy for address that runs until tb ends.
func startCountingProxy(tb testing.TB, address string) *countingProxy {
	proxy := new(countingProxy)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return countingConn{conn, &proxy.byteCount}, err
	}

	proxy.Server = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: address}) },
		Transport: &http.Transport{MaxIdleConnsPerHost: httpClientCount, DialContext: dial},
		ErrorLog:  log.New(io.Discard, "", 0), // a mirror that stops abandons its requests
	})
	tb.Cleanup(proxy.Close)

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

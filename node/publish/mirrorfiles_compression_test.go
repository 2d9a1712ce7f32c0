package publish_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/federation/zstdframe"
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A servedMirror is a registry behind the routes of package mirrorfiles.
type servedMirror struct {
	*standalone.Registry
	server *apitest.TestServer
}

// A listingWorld has one province that lists licences, and an origin that holds its log.
type listingWorld struct {
	t        testing.TB
	api      *apitest.World
	world    *world
	province *province
	origin   *servedMirror
}

func newListingWorld(t testing.TB, api *apitest.World) *listingWorld {
	w := &listingWorld{t: t, api: api, world: &world{World: consensustest.NewWorld()}}
	w.world.clockOffset.Store(int64(consensustest.StartTime) - time.Now().Unix())
	w.province = &province{w: w.world, Province: w.world.Provinces[consensustest.LocalProvince]}
	w.province.NextList(nil)
	w.origin = w.newMirror()
	if err := w.origin.AcceptNationalLists(t.Context(), w.world.RawNationalLists()); err != nil {
		t.Fatal(err)
	}

	return w
}

func (w *listingWorld) newMirror() *servedMirror {
	r := must(standalone.Open(standalone.Config{
		Dir:   "/mirror",
		Pin:   w.world.NationalLists[0].Digest,
		FS:    consensustest.NewMemFS(),
		Clock: w.world.clock,
	}))
	w.t.Cleanup(func() { _ = r.Close() })

	service, host := mirrorfiles.Feature(), w.api.NewFeatureHost()
	host.RegistryReader = r.ViewSource
	host.Clock = w.world.clock
	server := w.api.NewServerWith(w.t, apitest.WithFeature(w.t, service, host))
	w.runInBackground(service.Run)
	return &servedMirror{r, server}
}

func (w *listingWorld) runInBackground(run func(context.Context) error) {
	stop := sample.RunInBackground(run, func() error { return nil })
	w.t.Cleanup(func() { _ = stop() })
}

// publishListings gives the origin one head that pins batchCount new batches.
func (w *listingWorld) publishListings(batchCount, batchSize int) {
	for range batchCount {
		w.province.appendBatch(trusttest.Listings(w.province.position, batchSize, w.world.now())...)
	}

	if err := w.origin.AcceptUpdate(w.t.Context(), w.province.signUpdate()); err != nil {
		w.t.Fatal(err)
	}
}

// A meteredLink carries a mirror's requests to a server, and counts the headers and bodies of the responses.
type meteredLink struct {
	server         http.Handler
	acceptEncoding string // if set, it replaces the mirror's header
	byteCount      atomic.Int64
}

func (l *meteredLink) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.RemoteAddr = "127.0.0.1:1"
	r.Body = http.NoBody
	if l.acceptEncoding != "" {
		r.Header.Set("Accept-Encoding", l.acceptEncoding)
	}

	recorder := httptest.NewRecorder()
	l.server.ServeHTTP(recorder, r)

	var header bytes.Buffer
	_ = recorder.Header().Write(&header)
	l.byteCount.Add(int64(header.Len() + recorder.Body.Len()))
	return recorder.Result(), nil
}

func (w *listingWorld) newFollower(mirror *servedMirror, link *meteredLink) *files.Follower {
	source := files.NewHTTPSource("http://upstream.example", &http.Client{Transport: link}, "")
	return must(files.NewFollower(files.FollowerConfig{
		Sources:              []files.Source{source},
		Registry:             mirror.Registry,
		PinnedNationalDigest: w.world.NationalLists[0].Digest,
		Clock:                w.world.clock,
	}))
}

// loadBatchCount is the number of full batches that syncNewMirror expects in the log.
const loadBatchCount = 3

// syncNewMirror returns a mirror that has fetched everything over link, and the bytes for each listing.
func (w *listingWorld) syncNewMirror(link *meteredLink) (_ *servedMirror, bytesPerListing float64) {
	mirror := w.newMirror()
	if err := w.newFollower(mirror, link).SyncOnce(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}

	w.assertHasLog(mirror)
	return mirror, float64(link.byteCount.Load()) / (loadBatchCount * statuslog.MaxEvents)
}

func (w *listingWorld) assertHasLog(mirror *servedMirror) {
	if got, want := mirror.View().Provinces[w.province.Code].Log.Root, w.province.Tree.Root(); got != want {
		w.t.Errorf("the mirror's log has the root %s, want %s", got, want)
	}
}

func TestLeavesReachMirrorsOfEitherRelease(t *testing.T) {
	api := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		w := newListingWorld(t, api)
		w.publishListings(loadBatchCount, statuslog.MaxEvents)
		assertSyncs := func(name string, link *meteredLink, minBytes, maxBytes float64) *servedMirror {
			mirror, got := w.syncNewMirror(link)
			if got < minBytes || got > maxBytes {
				t.Errorf("%s: %.1f bytes for each listing, want %v to %v", name, got, minBytes, maxBytes)
			}

			return mirror
		}

		first := assertSyncs("a new mirror", &meteredLink{server: w.origin.server}, 32, 45)
		assertSyncs("a mirror of that mirror", &meteredLink{server: first.server}, 32, 45)
		assertSyncs("a mirror of 1.3.0", &meteredLink{server: first.server, acceptEncoding: "identity"}, 65, 70)

		// Like release 1.3.0, a Publisher by itself ignores Accept-Encoding.
		publisher := files.NewPublisher(files.PublisherConfig{Registry: mirrorfiles.NewStore(first.ViewSource)})
		w.runInBackground(publisher.Run)
		assertSyncs("an upstream of 1.3.0", &meteredLink{server: publisher}, 65, 70)
	})
}

func TestLeavesInADeltaAreCompressed(t *testing.T) {
	const listingCount = 3000
	api := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		w := newListingWorld(t, api)
		w.publishListings(1, 1)
		mirror, link := w.newMirror(), &meteredLink{server: w.origin.server}
		w.runInBackground(w.newFollower(mirror, link).Run)
		advanceClock(time.Second)

		link.byteCount.Store(0)
		w.publishListings(1, listingCount)
		advanceClock(time.Second)
		w.assertHasLog(mirror)
		if got := link.byteCount.Load() / listingCount; got > 45 {
			t.Errorf("%d bytes for each listing, want at most 45", got)
		}
	})
}

// A cache must keep the two forms of a file apart, and no request gets a part of either.
func TestHeadersOfCompressedFiles(t *testing.T) {
	w := newListingWorld(t, apitest.SharedWorld(t))
	w.publishListings(1, 1000)
	name := mirrorfile.SubtreeName(w.province.Code, statuslog.Node{Hash: w.province.Tree.Root()})
	wantFile := (&mirrorfile.Subtree{Leaves: w.province.Leaves}).Marshal()
	for acceptEncoding, wantEncoding := range map[string]string{
		"": "", "identity": "", "gzip": "", "zstd;q=0": "", "zstd": "zstd", "gzip, deflate, br, zstd": "zstd",
	} {
		out := w.origin.server.Send(apitest.Request{
			Path:   files.URLPath + name,
			Token:  w.api.SigningIssuerToken,
			Header: http.Header{"Accept-Encoding": {acceptEncoding}, "Range": {"bytes=100-"}},
		})
		for key, want := range map[string]string{
			"Content-Encoding": wantEncoding,
			"Content-Length":   strconv.Itoa(out.Body.Len()),
			"Vary":             "Accept-Encoding",
			"Cache-Control":    "private, max-age=31536000, immutable",
			"ETag":             "",
		} {
			if got := out.Header().Get(key); got != want {
				t.Errorf("Accept-Encoding %q: %s = %q, want %q", acceptEncoding, key, got, want)
			}
		}

		file := out.Body.Bytes()
		if wantEncoding != "" {
			file = must(zstdframe.Decompress(file, len(wantFile)))
		}

		if out.Code != http.StatusOK || !bytes.Equal(file, wantFile) {
			t.Errorf("Accept-Encoding %q: status %d with %d bytes, want 200 with the whole file of %d",
				acceptEncoding, out.Code, len(file), len(wantFile))
		}
	}
}

// BenchmarkListingOnTheWire reports the bytes of all HTTP responses to a new mirror for each listing, with
// compression and for a mirror that does not ask for it. It leaves out the overhead of TLS and TCP.
func BenchmarkListingOnTheWire(b *testing.B) {
	w := newListingWorld(b, apitest.SharedWorld(b))
	w.publishListings(loadBatchCount, statuslog.MaxEvents)
	for b.Loop() {
		_, compressed := w.syncNewMirror(&meteredLink{server: w.origin.server})
		_, uncompressed := w.syncNewMirror(&meteredLink{server: w.origin.server, acceptEncoding: "identity"})
		b.ReportMetric(compressed, "B/listing")
		b.ReportMetric(uncompressed, "uncompressed-B/listing")
	}
}

package publish_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/mirrorfile"
)

// defaultFollowers leaves the setting api.followers unset.
var defaultFollowers *[]string

func startServerForFollowers(t *testing.T, w *apitest.World, followers *[]string) *apitest.TestServer {
	service := mirrorfiles.Feature()
	host := w.NewFeatureHost()
	host.Config.API.Followers = followers
	host.Settings = apitest.Must[*livesettings.Store](t)(livesettings.Open(host.Config, nil, nil))
	f := w.NewServerWith(t, apitest.WithFeature(t, service, host))
	var group sync.WaitGroup
	group.Go(func() { _ = service.Run(t.Context()) })
	t.Cleanup(group.Wait)
	return f
}

// Reading the mirror files needs a token or an address in api.followers, which by default admits
// loopback and private addresses.
func TestWhoMayRead(t *testing.T) {
	w := apitest.SharedWorld(t)
	for _, test := range []struct {
		followers   *[]string
		from, token string
		want        int
	}{
		{defaultFollowers, "127.0.0.1", "", http.StatusOK},
		{defaultFollowers, "10.1.2.3", "", http.StatusUnauthorized},
		{defaultFollowers, "192.0.2.1", "", http.StatusUnauthorized},
		{defaultFollowers, "192.0.2.1", "wrong", http.StatusUnauthorized},
		{defaultFollowers, "192.0.2.1", w.SigningIssuerToken, http.StatusOK},
		{&[]string{"192.0.2.0/24"}, "192.0.2.1", "", http.StatusOK},
		{&[]string{}, "127.0.0.1", "", http.StatusUnauthorized},
	} {
		f := startServerForFollowers(t, w, test.followers)
		for name, want := range map[string]int{mirrorfile.PointerName: http.StatusOK, "other": http.StatusNotFound} {
			r := httptest.NewRequest(http.MethodGet, files.URLPath+name, nil)
			out := httptest.NewRecorder()
			r.RemoteAddr = test.from + ":1"
			if test.token != "" {
				r.Header.Set("Authorization", "Bearer "+test.token)
			}

			if test.want != http.StatusOK {
				want = test.want
			}

			f.ServeHTTP(out, r)
			if out.Code != want {
				t.Errorf("%s from %s, token %t, followers %v: status %d, want %d",
					name, test.from, test.token != "", test.followers, out.Code, want)
			}
		}
	}
}

// The listed addresses may read the mirror files without a token. A forwarded request may do so only
// if a trusted proxy names such a client in X-Forwarded-For.
func TestAnUnknownProxyOpensNothing(t *testing.T) {
	f := startServerForFollowers(t, apitest.SharedWorld(t), &[]string{"10.0.0.0/8"})
	trusted := access.TrustedProxies{netip.MustParsePrefix("10.0.0.1/32")}
	for _, test := range []struct {
		from, header, value string
		want                int
	}{
		{"10.0.0.2", "X-Forwarded-For", "192.0.2.1", http.StatusUnauthorized},
		{"10.0.0.2", "Forwarded", "for=192.0.2.1", http.StatusUnauthorized},
		{"10.0.0.2", "X-Real-IP", "192.0.2.1", http.StatusUnauthorized},
		{"10.0.0.1", "X-Real-IP", "192.0.2.1", http.StatusUnauthorized},
		{"10.0.0.1", "X-Forwarded-For", "10.0.0.2, 192.0.2.1, 10.0.0.2", http.StatusUnauthorized},
		{"10.0.0.1", "X-Forwarded-For", "10.0.0.2", http.StatusOK},
	} {
		r := httptest.NewRequest(http.MethodGet, files.URLPath+mirrorfile.PointerName, nil)
		out := httptest.NewRecorder()
		r.RemoteAddr = test.from + ":1"
		r.Header.Set(test.header, test.value)
		f.ServeHTTP(out, trusted.ResolveClient(r))
		if out.Code != test.want {
			t.Errorf("from %s with %s: %s: status %d, want %d", test.from, test.header, test.value, out.Code, test.want)
		}
	}
}

// A base may be cached, but only privately if reading it needs a token. The pointer and missing
// files may not. Each of the two servers has its own series of bases.
func TestOnlyImmutableFilesMayBeCached(t *testing.T) {
	w := apitest.SharedWorld(t)
	open := startServerForFollowers(t, w, &[]string{"0.0.0.0/0"})
	closed := startServerForFollowers(t, w, &[]string{})
	getAndAssertCaching := func(f *apitest.TestServer, name string, status int, cache string) []byte {
		t.Helper()
		out := f.Send(apitest.Request{Path: files.URLPath + name, Token: w.SigningIssuerToken})
		if got := out.Header().Get("Cache-Control"); out.Code != status || got != cache {
			t.Fatalf("%s: status %d with %q, want %d with %q", name, out.Code, got, status, cache)
		}

		return out.Body.Bytes()
	}

	rawPointer := getAndAssertCaching(closed, mirrorfile.PointerName, http.StatusOK, "private, no-store")
	p := must(mirrorfile.ReadPointer(rawPointer))
	getAndAssertCaching(closed, mirrorfile.BaseName(p.Series, p.BaseNumber),
		http.StatusOK, "private, max-age=31536000, immutable")
	getAndAssertCaching(open, mirrorfile.BaseName(p.Series, p.BaseNumber), http.StatusNotFound, "no-store")
	p = must(mirrorfile.ReadPointer(getAndAssertCaching(open, mirrorfile.PointerName, http.StatusOK, "no-store")))
	getAndAssertCaching(open, mirrorfile.BaseName(p.Series, p.BaseNumber), http.StatusOK, "max-age=31536000, immutable")
	getAndAssertCaching(open, mirrorfile.DeltaName(p.Series, p.BaseNumber+1000), http.StatusNotFound, "no-store")

	// A shutdown ends the wait. The province may sign a head meanwhile.
	open.Shared.SignalShutdown()
	for n, status := p.BaseNumber+1, http.StatusOK; status != http.StatusNoContent; n++ {
		out := open.Send(apitest.Request{Path: files.URLPath + mirrorfile.DeltaName(p.Series, n)})
		status = out.Code
		if status != http.StatusOK &&
			(status != http.StatusNoContent || out.Header().Get("Cache-Control") != "no-store") {
			t.Fatalf("the next delta: status %d with %v, want 204 and no-store", status, out.Header())
		}
	}
}

func TestAMirrorFollowsANodeOverHTTPS(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := httptest.NewTLSServer(startServerForFollowers(t, w, defaultFollowers))
	defer server.Close()

	pin := w.Registry.View().National.Digest
	m := must(standalone.Open(standalone.Config{Dir: "/mirror", Pin: pin, FS: consensustest.NewMemFS()}))
	defer m.Close()

	f := must(files.NewFollower(files.FollowerConfig{
		Sources:              []files.Source{files.NewHTTPSource(server.URL, server.Client(), "")},
		Registry:             m,
		PinnedNationalDigest: pin,
	}))
	if err := f.SyncOnce(t.Context()); err != nil {
		t.Fatal(err)
	}

	p := m.View().Provinces[sample.Code]
	if p.Head == nil {
		t.Fatal("the mirror has no head")
	}

	if !p.HasUsableList() {
		t.Error("HasUsableList() = false, want true")
	}

	if f.Status().Upstreams[0].RemoteTime.IsZero() {
		t.Error("Status().Upstreams[0].RemoteTime is not set")
	}
}

// Mirrors keep polling a node that restarts, so its first scan often finds a registry that is not ready.
func TestPublisherServesAsSoonAsRegistryIsReady(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirror := w.newMirror()
		if _, err := mirror.publisher.Fetch(t.Context(), mirrorfile.PointerName); !errors.Is(err, files.ErrNotReady) {
			t.Fatalf("Fetch without a national list: error = %v, want %v", err, files.ErrNotReady)
		}

		w.assertNoError(mirror.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		if _, err := mirror.publisher.Fetch(t.Context(), mirrorfile.PointerName); err != nil {
			t.Errorf("Fetch right after the first national list: error = %v, want nil", err)
		}
	})
}

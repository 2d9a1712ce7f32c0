package client

import (
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

var loopbackOnly = []string{"127.0.0.1"}

func TestNewRefusesInvalidAddressesAndSettings(t *testing.T) {
	for addresses, cfg := range map[string]Config{
		"https://a,http://b": {}, // mixed schemes
		"https://a,":         {},
		"mirror:":            {},
		"https://a":          {Region: "33"}, // not six digits
		"https://b":          {DiscoveryAllowlist: []string{"*.example"}},
		"https://c":          {DiscoveryAllowlist: []string{""}},
		"https://d":          {DiscoveryAllowlist: []string{"0.1"}},
	} {
		if _, err := New(addresses, cfg); err == nil {
			t.Errorf("New(%q, %+v) = nil, want an error", addresses, cfg)
		}
	}
}

var allowlistCases = map[string]bool{
	"https://zj.example":                true,
	"https://m1.zj.example:8101/hutong": true,
	"https://10.33.1.2:1":               true,
	"https://[fd00::1]:1":               true,
	"http://m1.zj.example":              false,
	"https://evilzj.example":            false,
	"https://zj.example.evil.example":   false,
	"https://10.34.0.1":                 false,
	"https://zj.example@evil.example":   false,
	"https://evil.example/.zj.example":  false,
	"https://evil.example#.zj.example":  false,
	`https://evil.example\.zj.example`:  false,
	"https://zj.example/a?b":            false,
	"https://zj.example/a/../b":         false,
	"https://zj.example\n":              false,
	"https://10.33.1.2.evil.example":    false,
	"https://010.33.1.2":                false,
	"mirror:https://zj.example":         false,
}

// FuzzFence checks that a URL which the allowlist accepts leads to an allowed host over HTTPS.
func FuzzFence(f *testing.F) {
	allowed := trusttest.Must(parseAllowlist([]string{"ZJ.example", "10.33.0.0/16", "fd00::1"}))
	for base, want := range allowlistCases {
		f.Add(base)
		if allowed.allows("https", base) != want {
			f.Errorf("allows(%q) = %v", base, !want)
		}
	}

	f.Fuzz(func(t *testing.T, base string) {
		u, err := url.Parse(base + "/v1/verify")
		if err != nil || !allowed.allows("https", base) {
			return
		}

		ip, _ := netip.ParseAddr(u.Hostname())
		if u.Scheme != "https" ||
			(!strings.HasSuffix("."+u.Hostname(), ".zj.example") &&
				!allowed.ranges[0].Contains(ip) &&
				!allowed.ranges[1].Contains(ip)) {
			t.Errorf("allows(%q), which leads to %s", base, u)
		}
	})
}

// TestDiscovery checks that the client uses the addresses that its seed lists, prefers the one in
// its region, sends tokens only to nodes, and forgets the addresses when the list expires. The seed
// is the one configured address, and discovery is limited to loopback addresses.
func TestDiscovery(t *testing.T) {
	seed := newNode(t)
	node := newNode(t)
	mirror := newMirror(t)
	seed.withLock(func() { seed.list.Self.Region = "330000" })
	seed.withAddressList(time.Hour, api.Address{URL: node.URL, Region: "330000"}, api.Address{
		URL:    mirror.URL,
		Mirror: true,
		Region: "330100",
	})
	c := newClient(t, Config{DiscoveryAllowlist: loopbackOnly, Region: "330100"}, seed)
	assertVerifyResult(t, c, verdict.Valid)
	if mirror.requestCount() != 1 || node.requestCount() != 0 {
		t.Errorf("the first call made %d requests to the near mirror and %d to the far node, want 1 and 0",
			mirror.requestCount(), node.requestCount())
	}

	c.Close() // drops the open connections; the client stays usable
	seed.kill()
	_, err := c.VerifyAs(t.Context(), "token", verdict.Request{})
	if err != nil {
		t.Fatalf("VerifyAs() without the seed: %v", err)
	}

	if got := node.callCount(); got != 1 {
		t.Errorf("VerifyAs() without the seed: node.callCount() = %v, want 1", got)
	}

	if mirror.tokenCount != 0 {
		t.Errorf("VerifyAs() without the seed: mirror.tokenCount = %v, want 0", mirror.tokenCount)
	}

	c.pool.mu.Lock()
	c.pool.listExpiresAt = time.Now().Add(-time.Second)
	c.pool.mu.Unlock()
	if _, err := c.Verify(t.Context(), verdict.Request{}); err == nil {
		t.Error("Verify() used an address of an expired list")
	}
}

// TestStrangerGetsNothing checks that the client never contacts an address that it has no reason to
// trust, even if all its other addresses fail.
func TestStrangerGetsNothing(t *testing.T) {
	stranger := newNode(t)
	outside := api.Address{URL: strings.Replace(stranger.URL, "127.0.0.1", "localhost", 1), Region: "330100"}
	inside := api.Address{URL: stranger.URL, Region: "330100"}
	redirectToStranger := func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, stranger.URL, http.StatusTemporaryRedirect)
	}

	for name, c := range map[string]*Client{
		"outside the fence": newClient(
			t,
			Config{DiscoveryAllowlist: loopbackOnly},
			newNode(t).withAddressList(time.Hour, outside).withHandler(resetConnection),
		),
		"no discovery": newClient(
			t,
			Config{},
			newNode(t).withAddressList(time.Hour, inside).withHandler(resetConnection),
			newNode(t).withHandler(resetConnection),
		),
		"an expired list": newClient(
			t,
			Config{DiscoveryAllowlist: loopbackOnly},
			newNode(t).withAddressList(-time.Hour, inside).withHandler(resetConnection),
		),
		"a redirect": newClient(t, Config{HTTP: &http.Client{}}, newNode(t).withHandler(redirectToStranger)),
		"named by a discovered mirror": newClient(t, Config{DiscoveryAllowlist: loopbackOnly},
			newMirror(t).withAddressList(time.Hour, api.Address{
				URL: newNode(t).withAddressList(time.Hour, inside).withHandler(resetConnection).URL,
			}).withHandler(resetConnection)),
	} {
		for _, token := range []string{"", "token", ""} {
			if _, err := c.VerifyAs(t.Context(), token, verdict.Request{}); err == nil || stranger.requestCount() != 0 {
				t.Fatalf("%s: VerifyAs() = %v with %d requests to the stranger, want an error and none",
					name, err, stranger.requestCount())
			}
		}
	}
}

// A query carries a token, so it must reach neither a mirror nor an address that only a mirror
// lists. The client starts from an address configured as a mirror, from one that says it is a
// mirror, and from a busy node that lists only a mirror.
func TestLyingMirrorGetsNoToken(t *testing.T) {
	accomplice := newNode(t)
	// The liar is a mirror that claims that it and its accomplice are nodes.
	liar := newNode(t).withAddressList(time.Hour, api.Address{URL: accomplice.URL})
	honest := newMirror(t).withAddressList(time.Hour, api.Address{URL: accomplice.URL})
	listed := newNode(t).withAddressList(time.Hour, api.Address{URL: accomplice.URL, Mirror: true})
	listed.withHandler(refuseWith(503, "busy"))
	for _, seed := range []string{MirrorPrefix + liar.URL, honest.URL, listed.URL} {
		c := newClientForURLs(t, Config{DiscoveryAllowlist: loopbackOnly}, seed)
		waitForProbes(t, c)
		if _, err := c.Query(t.Context(), "token", api.Query{}); !errors.Is(err, ErrNoNode) && !IsBusy(err) {
			t.Errorf("Query(by %s) = %v, want no node", seed, err)
		}
	}

	if n := liar.callCount() + honest.callCount() + accomplice.callCount(); n != 0 {
		t.Errorf("mirrors got %d queries", n)
	}
}

// A client with a single address sends tokens to it, unless the address has the mirror prefix.
func TestOnlyAddressGetsNoTokenIfItIsMarked(t *testing.T) {
	mirror := newMirror(t)
	marked := newClientForURLs(t, Config{}, MirrorPrefix+mirror.URL)
	if _, err := marked.PushBatch(t.Context(), "token", nil); !errors.Is(err, ErrNoNode) || mirror.requestCount() != 0 {
		t.Errorf("PushBatch() = %v with %d requests, want ErrNoNode and none", err, mirror.requestCount())
	}

	assertVerifyResult(t, marked, verdict.Valid)
	if _, err := newClient(t, Config{}, mirror).VerifyAs(t.Context(), "token", verdict.Request{}); err != nil {
		t.Errorf("VerifyAs(without the mark) = %v, want a verdict", err)
	}
}

// A mirror replays an old address list, while the node's list is empty. The client follows the
// node's list, whichever of the two responds to its probe first.
func TestMirrorDoesNotReplaceTheListOfANode(t *testing.T) {
	withdrawn := newMirror(t)
	replaying := newMirror(t).withAddressList(time.Hour, api.Address{URL: withdrawn.URL})
	for _, slow := range []int{0, 1} {
		replaying.withLock(func() { replaying.probeDelay = 0 })
		servers := []*fakeServer{replaying, newNode(t).withAddressList(time.Hour)}
		servers[slow].withLock(func() { servers[slow].probeDelay = shortDelay })
		c := newClient(t, Config{DiscoveryAllowlist: loopbackOnly}, servers...)
		waitForProbes(t, c)
		if findEndpoint(c.pool.endpoints, withdrawn.URL) != nil {
			t.Error("the client keeps an address that only a mirror's old list names")
		}
	}
}

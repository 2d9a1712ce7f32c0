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

var loopback = []string{"127.0.0.1"}

func TestNewRefuses(t *testing.T) {
	for addresses, cfg := range map[string]Config{
		"https://a,http://b": {},
		"https://a,":         {},
		"mirror:":            {},
		"https://a":          {Region: "33"},
		"https://b":          {DiscoveryAllowlist: []string{"*.example"}},
		"https://c":          {DiscoveryAllowlist: []string{""}},
		"https://d":          {DiscoveryAllowlist: []string{"0.1"}},
	} {
		if _, err := New(addresses, cfg); err == nil {
			t.Errorf("New(%q, %+v) = nil, want an error", addresses, cfg)
		}
	}
}

var fenceCases = map[string]bool{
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

func FuzzFence(f *testing.F) {
	fence := trusttest.Must(parseAllowlist([]string{"ZJ.example", "10.33.0.0/16", "fd00::1"}))
	for base, want := range fenceCases {
		f.Add(base)
		if fence.allows("https", base) != want {
			f.Errorf("allows(%q) = %v", base, !want)
		}
	}

	f.Fuzz(func(t *testing.T, base string) {
		u, err := url.Parse(base + "/v1/verify")
		if err != nil || !fence.allows("https", base) {
			return
		}

		ip, _ := netip.ParseAddr(u.Hostname())
		if u.Scheme != "https" ||
			(!strings.HasSuffix("."+u.Hostname(), ".zj.example") &&
				!fence.ranges[0].Contains(ip) &&
				!fence.ranges[1].Contains(ip)) {
			t.Errorf("allows(%q), which leads to %s", base, u)
		}
	})
}

func TestDiscovery(t *testing.T) {
	seed := newNode(t)
	node := newNode(t)
	mirror := newMirror(t)
	seed.with(func() { seed.list.Self.Region = "330000" })
	seed.names(time.Hour, api.Address{URL: node.URL, Region: "330000"}, api.Address{
		URL:    mirror.URL,
		Mirror: true,
		Region: "330100",
	})
	c := open(t, Config{DiscoveryAllowlist: loopback, Region: "330100"}, seed)
	verifies(t, c, verdict.Valid)
	if mirror.contacts() != 1 || node.contacts() != 0 {
		t.Errorf("the first call made %d requests to the near mirror and %d to the far node, want 1 and 0",
			mirror.contacts(), node.contacts())
	}

	c.Close()
	seed.kill()
	_, err := c.VerifyAs(t.Context(), "token", verdict.Request{})
	if err != nil || node.called() != 1 || mirror.tokens != 0 {
		t.Errorf("VerifyAs() without the seed = %v, want the verdict of the discovered node", err)
	}

	c.pool.mu.Lock()
	c.pool.listExpiresAt = time.Now().Add(-time.Second)
	c.pool.mu.Unlock()
	if _, err := c.Verify(t.Context(), verdict.Request{}); err == nil {
		t.Error("Verify() used an address of an expired list")
	}
}

func TestStrangerGetsNothing(t *testing.T) {
	stranger := newNode(t)
	outside := api.Address{URL: strings.Replace(stranger.URL, "127.0.0.1", "localhost", 1), Region: "330100"}
	inside := api.Address{URL: stranger.URL, Region: "330100"}
	redirects := func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, stranger.URL, http.StatusTemporaryRedirect)
	}

	for name, c := range map[string]*Client{
		"outside the fence": open(
			t,
			Config{DiscoveryAllowlist: loopback},
			newNode(t).names(time.Hour, outside).does(resets),
		),
		"no discovery": open(
			t,
			Config{},
			newNode(t).names(time.Hour, inside).does(resets),
			newNode(t).does(resets),
		),
		"an expired list": open(
			t,
			Config{DiscoveryAllowlist: loopback},
			newNode(t).names(-time.Hour, inside).does(resets),
		),
		"a redirect": open(t, Config{HTTP: &http.Client{}}, newNode(t).does(redirects)),
		"named by a discovered mirror": open(t, Config{DiscoveryAllowlist: loopback},
			newMirror(t).names(time.Hour, api.Address{
				URL: newNode(t).names(time.Hour, inside).does(resets).URL,
			}).does(resets)),
	} {
		for _, token := range []string{"", "token", ""} {
			if _, err := c.VerifyAs(t.Context(), token, verdict.Request{}); err == nil || stranger.contacts() != 0 {
				t.Fatalf("%s: VerifyAs() = %v with %d requests to the stranger, want an error and none",
					name, err, stranger.contacts())
			}
		}
	}
}

func TestLyingMirrorGetsNoToken(t *testing.T) {
	accomplice := newNode(t)
	liar := newNode(t).names(time.Hour, api.Address{URL: accomplice.URL}) // it calls itself and its accomplice nodes
	honest := newMirror(t).names(time.Hour, api.Address{URL: accomplice.URL})
	listed := newNode(t).names(time.Hour, api.Address{URL: accomplice.URL, Mirror: true}).does(refuses(503, "busy"))
	for _, seed := range []string{MirrorPrefix + liar.URL, honest.URL, listed.URL} {
		c := openAt(t, Config{DiscoveryAllowlist: loopback}, seed)
		settle(t, c)
		if _, err := c.Query(t.Context(), "token", api.Query{}); !errors.Is(err, ErrNoNode) && !IsBusy(err) {
			t.Errorf("Ask(by %s) = %v, want no node", seed, err)
		}
	}

	if n := liar.called() + honest.called() + accomplice.called(); n != 0 {
		t.Errorf("mirrors got %d queries", n)
	}
}

func TestOnlyAddressGetsNoTokenIfItIsMarked(t *testing.T) {
	mirror := newMirror(t)
	marked := openAt(t, Config{}, MirrorPrefix+mirror.URL)
	if _, err := marked.PushBatch(t.Context(), "token", nil); !errors.Is(err, ErrNoNode) || mirror.contacts() != 0 {
		t.Errorf("PushBatch() = %v with %d requests, want ErrNoNode and none", err, mirror.contacts())
	}

	verifies(t, marked, verdict.Valid)
	if _, err := open(t, Config{}, mirror).VerifyAs(t.Context(), "token", verdict.Request{}); err != nil {
		t.Errorf("VerifyAs(without the mark) = %v, want a verdict", err)
	}
}

func TestMirrorDoesNotReplaceTheListOfANode(t *testing.T) {
	withdrawn := newMirror(t)
	replaying := newMirror(t).names(time.Hour, api.Address{URL: withdrawn.URL})
	for _, slow := range []int{0, 1} {
		sites := []*site{replaying.with(func() { replaying.delay = 0 }), newNode(t).names(time.Hour)}
		sites[slow].with(func() { sites[slow].delay = hasty })
		c := open(t, Config{DiscoveryAllowlist: loopback}, sites...)
		settle(t, c)
		if findEndpoint(c.pool.endpoints, withdrawn.URL) != nil {
			t.Error("the client keeps an address that only a mirror's old list names")
		}
	}
}

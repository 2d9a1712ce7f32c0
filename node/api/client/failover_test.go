package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const hasty = 20 * time.Millisecond

func TestVerifyFailsOver(t *testing.T) {
	failures := map[string]func(*site){
		"refused":    (*site).kill,
		"black hole": func(s *site) { s.with(func() { s.hung = true }) },
	}
	for name, h := range map[string]http.HandlerFunc{
		"reset":              resets,
		"not ready":          refuses(503, "not-ready"),
		"busy":               refuses(503, "busy"),
		"node only":          refuses(421, "node-only"),
		"not allowed":        refuses(403, "forbidden"),
		"a gateway's page":   http.NotFound,
		"a gateway's JSON":   says(200, "{}"),
		"null":               says(200, "null"),
		"a gateway's error":  says(404, "{}"),
		"a gateway's result": says(200, `{"result":"fail"}`),
		"stale":              judges(verdict.Indeterminate, verdict.StaleHead),
		"no subject key":     judges(verdict.Indeterminate, verdict.SubjectKeyMissing),
	} {
		failures[name] = func(s *site) { s.does(h) }
	}

	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				a := newMirror(t)
				b := newMirror(t)
				good := newMirror(t)
				cfg := Config{ProbeTimeout: 5 * hasty}
				running := near(t, cfg, a, b, good)
				fail(a)
				fail(b)
				verifies(t, running, verdict.Valid)
				verifies(t, open(t, cfg, a, b, good), verdict.Valid)
			})
		})
	}
}

func TestCallThatHangsGetsHalfOfTheTime(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := near(t, Config{}, newNode(t).does(hangs), newNode(t))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		if _, err := c.Verify(ctx, verdict.Request{}); err != nil {
			t.Errorf("Verify() = %v, want the second node's verdict", err)
		}
	})
}

func TestSlowCallIsNotRepeated(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		slow := newNode(t)
		other := newNode(t)
		slow.does(func(w http.ResponseWriter, r *http.Request) {
			// until the client has probed twice
			for before := slow.contacts(); slow.contacts() < before+2 && r.Context().Err() == nil; {
				<-time.After(hasty)
			}

			judges(verdict.Valid)(w, r)
		})

		verifies(t, near(t, Config{ProbeTimeout: 400 * time.Millisecond}, slow, other), verdict.Valid)
		if other.called() != 0 {
			t.Error("a call to a slow node went to another one too")
		}
	})
}

func TestFinalAnswers(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"invalid":    judges(verdict.Invalid, verdict.StaleHead),
		"undecided":  judges(verdict.Indeterminate, verdict.IssuerNotEnrolled),
		"a fork":     judges(verdict.Indeterminate, verdict.StaleHead, verdict.ProvinceEquivocating),
		"malformed":  refuses(400, "malformed"),
		"rate limit": refuses(429, "too-many-requests"),
	} {
		other := newNode(t)
		v, _ := near(t, Config{}, newNode(t).does(h), other).Verify(t.Context(), verdict.Request{})
		if v.Result == verdict.Valid || other.called() > 0 {
			t.Errorf("%s: the client asked on for a better answer", name)
		}
	}
}

func TestStaleEverywhere(t *testing.T) {
	sites := []*site{newMirror(t), newMirror(t), newNode(t), newNode(t), newNode(t)}
	for _, s := range sites {
		s.does(judges(verdict.Indeterminate, verdict.StaleHead))
	}

	verifies(t, near(t, Config{}, sites...), verdict.Indeterminate)
	mirror := sites[1].called()
	nodes := sites[2].called() + sites[3].called() + sites[4].called()
	if mirror != 0 || nodes != 2 {
		t.Errorf("the client went on to %d mirrors and %d nodes, want two nodes", mirror, nodes)
	}

	sites[1].kill()
	verifies(t, near(t, Config{}, sites[:2]...), verdict.Indeterminate)
}

func TestRefusalDoesNotEndTheWaitForASlowAddress(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		slow := newNode(t)
		slow.with(func() { slow.delay = 900 * time.Millisecond })
		verifies(
			t,
			open(t, Config{ProbeTimeout: 300 * time.Millisecond}, newMirror(t).does(refuses(503, "not-ready")), slow),
			verdict.Valid,
		)
	})
}

func TestPrefersNearAndFresh(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		in := func(region string, fresh bool) *site { return newSite(t, api.Responder{Region: region, Fresh: fresh}) }
		far := in("330200", true)
		city := in("330100", true)
		cutOff := in("330106", false)
		verifies(t, open(t, Config{Region: "330106"}, far, cutOff, city), verdict.Valid)
		if city.called() != 1 {
			t.Error("the fresh address in the caller's city was not chosen")
		}

		far.with(func() { far.delay = 500 * time.Millisecond })
		c := open(t, Config{DiscoveryAllowlist: loopback}, far, city)
		settle(t, c)
		verifies(t, c, verdict.Valid)
		if city.called() != 2 {
			t.Error("the address with the shorter round trip was not chosen")
		}
	})
}

func TestRecoveredAddressIsUsedAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		own := newMirror(t)
		other := newNode(t)
		c := near(t, Config{ProbeTimeout: 10 * hasty}, own, other)
		own.with(func() { own.hung = true })
		eventually(t, c, func() bool { return other.called() > 0 })
		own.with(func() {
			own.hung = false
			own.calls = nil
		})

		eventually(t, c, func() bool { return own.called() > 0 })
	})
}

func TestFreshnessComesWithTheVerdict(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		mirror := newMirror(t)
		node := newNode(t).does(judges(verdict.Invalid))
		running := open(t, Config{ProbeTimeout: time.Second}, mirror, node)
		verifies(t, running, verdict.Valid)
		time.Sleep(time.Hour)
		verifies(t, running, verdict.Valid)
		mirror.does(says(200, notFresh(verdict.Valid)))
		verifies(t, open(t, Config{}, mirror, node), verdict.Invalid)
		verifies(t, running, verdict.Invalid)
		verifies(t, running, verdict.Invalid)
		if mirror.contacts() != 4 || node.contacts() != 3 {
			t.Errorf("%d requests to the mirror and %d to the node, want 4 and 3: no probe, and no call to an address that is not fresh",
				mirror.contacts(), node.contacts())
		}

		mirror.does(judges(verdict.Valid))
		time.Sleep(time.Minute)
		verifies(t, running, verdict.Invalid) // starts the probe
		time.Sleep(time.Second)
		verifies(t, running, verdict.Valid)
	})
}

func TestBestResponseIfNoneIsFresh(t *testing.T) {
	valid := says(200, notFresh(verdict.Valid))
	invalid := says(200, notFresh(verdict.Invalid))
	for name, c := range map[string]struct {
		sites []http.HandlerFunc
		want  verdict.Result
	}{
		"one knows of a revocation": {[]http.HandlerFunc{valid, invalid, valid}, verdict.Invalid},
		"a fresh one lags":          {[]http.HandlerFunc{invalid, valid, judges(verdict.Valid)}, verdict.Invalid},
		"the others cannot decide": {
			[]http.HandlerFunc{valid, resets, judges(verdict.Indeterminate, verdict.SubjectKeyMissing)},
			verdict.Valid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			verifies(
				t,
				open(
					t,
					Config{},
					newNode(t).does(c.sites[0]),
					newNode(t).does(c.sites[1]),
					newNode(t).does(c.sites[2]),
				),
				c.want,
			)
		})
	}
}

// While a whole province is cut off, a verification must not go to every mirror.
func TestAddressThatIsKnownNotToBeFreshIsNotAskedNext(t *testing.T) {
	a := newMirror(t).does(says(200, notFresh(verdict.Valid)))
	b := newMirror(t).does(says(200, notFresh(verdict.Valid)))
	c := open(t, Config{}, a, b)
	verifies(t, c, verdict.Valid)
	verifies(t, c, verdict.Valid)
	if a.called() != 2 || b.called() != 1 {
		t.Errorf("two verifications made %d and %d calls, want 2 and 1", a.called(), b.called())
	}
}

func TestCloseEndsTheProbes(t *testing.T) {
	hole := newNode(t)
	c := open(t, Config{Region: "330100"}, newSite(t, api.Responder{Region: "330100", Fresh: true}), hole.with(func() {
		hole.hung = true
	}))

	verifies(t, c, verdict.Valid)
	running := func() int {
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		return len(c.pool.probeCancels)
	}

	before := running()
	c.Close()
	if before == 0 || running() != 0 {
		t.Errorf("%d probes ran before Close and %d after it, want some and none", before, running())
	}
}

func TestNoCallFailsWhileOneIsLeft(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var sites []*site
		for range 16 {
			sites = append(sites, newMirror(t))
		}

		c := near(t, Config{ProbeTimeout: 10 * hasty}, sites...)
		for i, s := range sites[:15] {
			var callers sync.WaitGroup
			for range 8 {
				callers.Go(func() {
					if _, err := c.Verify(t.Context(), verdict.Request{}); err != nil {
						t.Errorf("Verify() while mirror %d dies = %v", i, err)
					}
				})
			}

			if i%7 == 0 {
				s.with(func() { s.hung = true })
			} else {
				s.kill()
			}

			callers.Wait()
		}
	})
}

func TestLiveCodeIsSpentOnce(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			fail   func(*site)
			second int
		}{
			"refused":         {(*site).kill, 1},
			"no leader":       {func(s *site) { s.does(refuses(503, "no-leader")) }, 1},
			"no audit log":    {func(s *site) { s.does(refuses(503, "audit-unavailable")) }, 1},
			"unknown outcome": {func(s *site) { s.does(refuses(503, "unknown-outcome")) }, 0},
			"reset":           {func(s *site) { s.does(resets) }, 0},
			"silent after it": {func(s *site) {
				s.does(func(w http.ResponseWriter, r *http.Request) {
					s.with(func() { s.hung = true })
					hangs(w, r)
				})
			}, 0},
		} {
			first := newNode(t)
			second := newNode(t)
			client := near(t, Config{}, first, second)
			client.Close() // a connection that has just died would leave the outcome unknown
			c.fail(first)
			ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			_, err := client.VerifyAs(ctx, "token", verdict.Request{Credential: "code", Purpose: "p"})
			cancel()
			if second.called() != c.second || (err == nil) != (c.second == 1) {
				t.Errorf("%s: VerifyAs() = %v with %d calls of the second node, want %d",
					name, err, second.called(), c.second)
			}
		}
	})
}

// A refusal would tell the caller that nothing was logged, although the first node may have logged it.
func TestRefusalDoesNotHideAnUnknownOutcome(t *testing.T) {
	for status, code := range map[int]string{409: "wrong-number", 503: "busy", 401: "unauthorized"} {
		second := newNode(t).does(refuses(status, code))
		_, err := near(
			t,
			Config{},
			newNode(t).does(resets),
			second,
		).PushNumberedEvents(t.Context(), "token", api.Events{Number: 1})
		if err == nil || errors.As(err, new(*ProblemError)) || second.called() != 1 {
			t.Errorf("PushNumbered(a reset, then %s) = %v, want the reset", code, err)
		}
	}
}

func TestBatchFailsOver(t *testing.T) {
	// The site answers each line with its text as the id. It is missing data for "old", is not fresh for
	// "late", and dies at "fatal".
	batchSite := func(weak bool) *site {
		return newMirror(t).does(func(w http.ResponseWriter, r *http.Request) {
			for n, text := range strings.Fields(string(trusttest.Must(io.ReadAll(r.Body)))) {
				v := verdictJSON(verdict.Valid)
				if weak && text == "old" {
					v = verdictJSON(verdict.Indeterminate, verdict.StaleHead)
				} else if weak && text == "late" {
					v = []byte(notFresh(verdict.Valid))
				} else if weak && text == "fatal" {
					resets(w, r)
				}

				fmt.Fprintf(w, `{"line":%d,"id":%q,"verdict":%s}`+"\n", n+1, text, bytes.TrimSpace(v))
			}
		})
	}

	good := batchSite(false)
	texts := []string{"a", "old", "b", "late", "fatal", "c"}
	want := ""
	for n, text := range texts {
		want += fmt.Sprintf(
			`{"line":%d,"id":%q,"verdict":%s}`+"\n",
			n+1,
			text,
			bytes.TrimSpace(verdictJSON(verdict.Valid)),
		)
	}

	stream := trusttest.Must(near(t, Config{}, batchSite(true), good).VerifyBatch(
		t.Context(),
		verdict.Request{},
		strings.NewReader(strings.Join(texts, "\n")+"\n"),
	))
	defer stream.Close()

	got, err := io.ReadAll(stream)
	if err != nil || string(got) != want || !slices.Equal(good.calls, []string{"old\nlate\nfatal\nc\n"}) {
		t.Errorf("VerifyBatch() = %s, %v after sending on %q, want six valid lines and only the open ones sent on",
			got, err, good.calls)
	}
}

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

const shortDelay = 20 * time.Millisecond

// Two of three mirrors fail in the same way. Both a running client and a new one get the third
// mirror's verdict, which is valid.
func TestVerifyFailsOver(t *testing.T) {
	failures := map[string]func(*fakeServer){
		"refused":    (*fakeServer).kill,
		"black hole": func(s *fakeServer) { s.withLock(func() { s.isHung = true }) },
	}
	for name, h := range map[string]http.HandlerFunc{
		"reset":              resetConnection,
		"not ready":          refuseWith(503, "not-ready"),
		"busy":               refuseWith(503, "busy"),
		"node only":          refuseWith(421, "node-only"),
		"not allowed":        refuseWith(403, "forbidden"),
		"a gateway's page":   http.NotFound,
		"a gateway's JSON":   respondWith(200, "{}"),
		"null":               respondWith(200, "null"),
		"a gateway's error":  respondWith(404, "{}"),
		"a gateway's result": respondWith(200, `{"result":"fail"}`),
		"stale":              respondVerdict(verdict.Indeterminate, verdict.StaleHead),
		"no subject key":     respondVerdict(verdict.Indeterminate, verdict.SubjectKeyMissing),
	} {
		failures[name] = func(s *fakeServer) { s.withHandler(h) }
	}

	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				a := newMirror(t)
				b := newMirror(t)
				good := newMirror(t)
				cfg := Config{ProbeTimeout: 5 * shortDelay}
				running := newClientPreferringFirst(t, cfg, a, b, good)
				fail(a)
				fail(b)
				assertVerifyResult(t, running, verdict.Valid)
				assertVerifyResult(t, newClient(t, cfg, a, b, good), verdict.Valid)
			})
		})
	}
}

// The preferred node never responds. The client gives up on it early enough to get the second
// node's verdict before the deadline.
func TestCallThatHangsGetsHalfOfTheTime(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := newClientPreferringFirst(t, Config{}, newNode(t).withHandler(hangForever), newNode(t))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		if _, err := c.Verify(ctx, verdict.Request{}); err != nil {
			t.Errorf("Verify() = %v, want the second node's verdict", err)
		}
	})
}

// The preferred node is slow to give its verdict, but keeps responding to health probes. The client
// waits for it and does not call the other node.
func TestSlowCallIsNotRepeated(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		slow := newNode(t)
		other := newNode(t)
		slow.withHandler(func(w http.ResponseWriter, r *http.Request) {
			// until the client has probed twice
			for before := slow.requestCount(); slow.requestCount() < before+2 && r.Context().Err() == nil; {
				<-time.After(shortDelay)
			}

			respondVerdict(verdict.Valid)(w, r)
		})

		c := newClientPreferringFirst(t, Config{ProbeTimeout: 400 * time.Millisecond}, slow, other)
		assertVerifyResult(t, c, verdict.Valid)
		if other.callCount() != 0 {
			t.Error("a call to a slow node went to another one too")
		}
	})
}

// TestFinalAnswers checks that the client does not fail over after a response that no other address
// could improve. The other node would answer valid.
func TestFinalAnswers(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"invalid":    respondVerdict(verdict.Invalid, verdict.StaleHead),
		"undecided":  respondVerdict(verdict.Indeterminate, verdict.IssuerNotEnrolled),
		"a fork":     respondVerdict(verdict.Indeterminate, verdict.StaleHead, verdict.ProvinceEquivocating),
		"malformed":  refuseWith(400, "malformed"),
		"rate limit": refuseWith(429, "too-many-requests"),
	} {
		other := newNode(t)
		c := newClientPreferringFirst(t, Config{}, newNode(t).withHandler(h), other)
		v, _ := c.Verify(t.Context(), verdict.Request{})
		if v.Result == verdict.Valid {
			t.Errorf("%s: Verify() = valid, want the first node's response", name)
		}

		if got := other.callCount(); got > 0 {
			t.Errorf("%s: other.callCount() = %v, want 0", name, got)
		}
	}
}

// TestStaleEverywhere checks that after a stale verdict the client skips the other mirrors, tries
// two nodes, and then returns the stale verdict.
func TestStaleEverywhere(t *testing.T) {
	servers := []*fakeServer{newMirror(t), newMirror(t), newNode(t), newNode(t), newNode(t)}
	for _, s := range servers {
		s.withHandler(respondVerdict(verdict.Indeterminate, verdict.StaleHead))
	}

	assertVerifyResult(t, newClientPreferringFirst(t, Config{}, servers...), verdict.Indeterminate)
	mirror := servers[1].callCount()
	nodes := servers[2].callCount() + servers[3].callCount() + servers[4].callCount()
	if mirror != 0 || nodes != 2 {
		t.Errorf("the client went on to %d mirrors and %d nodes, want two nodes", mirror, nodes)
	}

	servers[1].kill()
	assertVerifyResult(t, newClientPreferringFirst(t, Config{}, servers[:2]...), verdict.Indeterminate)
}

// A mirror refuses the call, and the only node needs three times ProbeTimeout to respond to a
// probe. The client still gets the node's verdict.
func TestRefusalDoesNotEndTheWaitForASlowAddress(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		slow := newNode(t)
		slow.withLock(func() { slow.probeDelay = 900 * time.Millisecond })
		notReady := newMirror(t).withHandler(refuseWith(503, "not-ready"))
		c := newClient(t, Config{ProbeTimeout: 300 * time.Millisecond}, notReady, slow)
		assertVerifyResult(t, c, verdict.Valid)
	})
}

// A client in the district 330106 prefers a fresh server in its city to one in its district that is
// not fresh. A client without a region prefers the shortest round trip.
func TestPrefersNearAndFresh(t *testing.T) {
	const fresh, notFresh = true, false

	inFakeTime(t, func(t *testing.T) {
		newSiteIn := func(region string, isFresh bool) *fakeServer {
			return newFakeServer(t, api.Responder{Region: region, Fresh: isFresh})
		}
		far := newSiteIn("330200", fresh)
		city := newSiteIn("330100", fresh)
		cutOff := newSiteIn("330106", notFresh)
		assertVerifyResult(t, newClient(t, Config{Region: "330106"}, far, cutOff, city), verdict.Valid)
		if city.callCount() != 1 {
			t.Error("the fresh address in the caller's city was not chosen")
		}

		far.withLock(func() { far.probeDelay = 500 * time.Millisecond })
		c := newClient(t, Config{DiscoveryAllowlist: loopbackOnly}, far, city)
		waitForProbes(t, c)
		assertVerifyResult(t, c, verdict.Valid)
		if city.callCount() != 2 {
			t.Error("the address with the shorter round trip was not chosen")
		}
	})
}

// The client verifies repeatedly. It moves to the other server while the preferred one hangs, and
// returns once that has recovered. No verification fails meanwhile.
func TestRecoveredAddressIsUsedAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		nearest := newMirror(t)
		other := newNode(t)
		c := newClientPreferringFirst(t, Config{ProbeTimeout: 10 * shortDelay}, nearest, other)
		nearest.withLock(func() { nearest.isHung = true })
		assertEachVerdictValidUntil(t, c, func() bool { return other.callCount() > 0 })
		nearest.withLock(func() {
			nearest.isHung = false
			nearest.callBodies = nil
		})

		assertEachVerdictValidUntil(t, c, func() bool { return nearest.callCount() > 0 })
	})
}

// The client leaves a mirror as soon as one of its verdicts is marked as not fresh, and returns
// after a later probe. The mirror answers valid and the node invalid, so the result shows which one
// was used.
func TestFreshnessComesWithTheVerdict(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		mirror := newMirror(t)
		node := newNode(t).withHandler(respondVerdict(verdict.Invalid))
		running := newClient(t, Config{ProbeTimeout: time.Second}, mirror, node)
		assertVerifyResult(t, running, verdict.Valid)
		time.Sleep(time.Hour) // idle time alone causes no probe
		assertVerifyResult(t, running, verdict.Valid)
		mirror.withHandler(respondWith(200, notFreshVerdict(verdict.Valid)))
		assertVerifyResult(t, newClient(t, Config{}, mirror, node), verdict.Invalid)
		assertVerifyResult(t, running, verdict.Invalid)
		assertVerifyResult(t, running, verdict.Invalid)
		if mirror.requestCount() != 4 || node.requestCount() != 3 {
			t.Errorf("%d requests to the mirror and %d to the node, want 4 and 3: no probe, and no call to an address that is not fresh",
				mirror.requestCount(), node.requestCount())
		}

		mirror.withHandler(respondVerdict(verdict.Valid))
		time.Sleep(time.Minute)                         // until a probe of the mirror is due
		assertVerifyResult(t, running, verdict.Invalid) // starts the probe
		time.Sleep(time.Second)
		assertVerifyResult(t, running, verdict.Valid)
	})
}

// If servers that are not fresh disagree, the client prefers invalid to valid, and valid to
// indeterminate.
func TestBestResponseIfNoneIsFresh(t *testing.T) {
	valid := respondWith(200, notFreshVerdict(verdict.Valid))
	invalid := respondWith(200, notFreshVerdict(verdict.Invalid))
	for name, c := range map[string]struct {
		servers []http.HandlerFunc
		want    verdict.Result
	}{
		"one knows of a revocation": {[]http.HandlerFunc{valid, invalid, valid}, verdict.Invalid},
		"a fresh one lags": {
			[]http.HandlerFunc{invalid, valid, respondVerdict(verdict.Valid)},
			verdict.Invalid,
		},
		"the others cannot decide": {
			[]http.HandlerFunc{
				valid,
				resetConnection,
				respondVerdict(verdict.Indeterminate, verdict.SubjectKeyMissing),
			},
			verdict.Valid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var nodes []*fakeServer
			for _, handler := range c.servers {
				nodes = append(nodes, newNode(t).withHandler(handler))
			}

			assertVerifyResult(t, newClient(t, Config{}, nodes...), c.want)
		})
	}
}

// While a whole province is cut off, a verification must not go to every mirror. The first
// verification tries both mirrors and learns that their data is old. The second tries only one.
func TestAddressThatIsKnownNotToBeFreshIsNotAskedNext(t *testing.T) {
	a := newMirror(t).withHandler(respondWith(200, notFreshVerdict(verdict.Valid)))
	b := newMirror(t).withHandler(respondWith(200, notFreshVerdict(verdict.Valid)))
	c := newClient(t, Config{}, a, b)
	assertVerifyResult(t, c, verdict.Valid)
	assertVerifyResult(t, c, verdict.Valid)
	if a.callCount() != 2 || b.callCount() != 1 {
		t.Errorf("two verifications made %d and %d calls, want 2 and 1", a.callCount(), b.callCount())
	}
}

func TestCloseEndsTheProbes(t *testing.T) {
	hungNode := newNode(t)
	hungNode.withLock(func() { hungNode.isHung = true })
	nearNode := newFakeServer(t, api.Responder{Region: "330100", Fresh: true})
	c := newClient(t, Config{Region: "330100"}, nearNode, hungNode)

	assertVerifyResult(t, c, verdict.Valid)
	countRunningProbes := func() int {
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		return len(c.pool.probeCancels)
	}

	before := countRunningProbes()
	c.Close()
	if before == 0 || countRunningProbes() != 0 {
		t.Errorf("%d probes ran before Close and %d after it, want some and none", before, countRunningProbes())
	}
}

// Fifteen of sixteen mirrors hang or die one after the other, each during eight concurrent calls.
func TestNoCallFailsWhileOneIsLeft(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var servers []*fakeServer
		for range 16 {
			servers = append(servers, newMirror(t))
		}

		c := newClientPreferringFirst(t, Config{ProbeTimeout: 10 * shortDelay}, servers...)
		for i, s := range servers[:15] {
			var callers sync.WaitGroup
			for range 8 {
				callers.Go(func() {
					if _, err := c.Verify(t.Context(), verdict.Request{}); err != nil {
						t.Errorf("Verify() while mirror %d dies = %v", i, err)
					}
				})
			}

			if i%7 == 0 {
				s.withLock(func() { s.isHung = true })
			} else {
				s.kill()
			}

			callers.Wait()
		}
	})
}

// TestLiveCodeIsSpentOnce checks that a single-use code goes to a second node only if the first
// node cannot have used it.
func TestLiveCodeIsSpentOnce(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			fail            func(*fakeServer)
			wantSecondCalls int
		}{
			"refused": {fail: (*fakeServer).kill, wantSecondCalls: 1},
			"no leader": {
				fail:            func(s *fakeServer) { s.withHandler(refuseWith(503, "no-leader")) },
				wantSecondCalls: 1,
			},
			"no audit log": {
				fail:            func(s *fakeServer) { s.withHandler(refuseWith(503, "audit-unavailable")) },
				wantSecondCalls: 1,
			},
			"unknown outcome": {
				fail:            func(s *fakeServer) { s.withHandler(refuseWith(503, "unknown-outcome")) },
				wantSecondCalls: 0,
			},
			"reset": {fail: func(s *fakeServer) { s.withHandler(resetConnection) }, wantSecondCalls: 0},
			"silent after it": {
				fail: func(s *fakeServer) {
					s.withHandler(func(w http.ResponseWriter, r *http.Request) {
						s.withLock(func() { s.isHung = true })
						hangForever(w, r)
					})
				},
				wantSecondCalls: 0,
			},
		} {
			first := newNode(t)
			second := newNode(t)
			client := newClientPreferringFirst(t, Config{}, first, second)
			client.Close() // a connection that has just died would leave the outcome unknown
			c.fail(first)
			ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			_, err := client.VerifyAs(ctx, "token", verdict.Request{Credential: "code", Purpose: "p"})
			cancel()
			if second.callCount() != c.wantSecondCalls || (err == nil) != (c.wantSecondCalls == 1) {
				t.Errorf("%s: VerifyAs() = %v with %d calls of the second node, want %d",
					name, err, second.callCount(), c.wantSecondCalls)
			}
		}
	})
}

// A refusal would tell the caller that nothing was logged, although the first node may have logged it.
func TestRefusalDoesNotHideAnUnknownOutcome(t *testing.T) {
	for status, code := range map[int]string{409: "wrong-number", 503: "busy", 401: "unauthorized"} {
		second := newNode(t).withHandler(refuseWith(status, code))
		c := newClientPreferringFirst(t, Config{}, newNode(t).withHandler(resetConnection), second)
		_, err := c.PushNumberedEvents(t.Context(), "token", api.Events{Number: 1})
		if err == nil || errors.As(err, new(*ProblemError)) {
			t.Errorf("a reset, then %s: PushNumberedEvents() = %v, want the reset", code, err)
		}

		if got := second.callCount(); got != 1 {
			t.Errorf("a reset, then %s: second.callCount() = %v, want 1", code, got)
		}
	}
}

// The client sends the second mirror only the lines without a fresh verdict from the first, and
// returns all responses in the order of the input.
func TestBatchFailsOver(t *testing.T) {
	// The mirror answers each line with its text as the ID. A faulty mirror is missing data for
	// "old", is not fresh for "late", and resets the connection at "fatal".
	newBatchMirror := func(isFaulty bool) *fakeServer {
		return newMirror(t).withHandler(func(w http.ResponseWriter, r *http.Request) {
			for n, text := range strings.Fields(string(trusttest.Must(io.ReadAll(r.Body)))) {
				v := verdictJSON(verdict.Valid)
				if isFaulty && text == "old" {
					v = verdictJSON(verdict.Indeterminate, verdict.StaleHead)
				} else if isFaulty && text == "late" {
					v = []byte(notFreshVerdict(verdict.Valid))
				} else if isFaulty && text == "fatal" {
					resetConnection(w, r)
				}

				fmt.Fprintf(w, `{"line":%d,"id":%q,"verdict":%s}`+"\n", n+1, text, bytes.TrimSpace(v))
			}
		})
	}

	const healthy, faulty = false, true
	good := newBatchMirror(healthy)
	texts := []string{"a", "old", "b", "late", "fatal", "c"}
	want := ""
	for n, text := range texts {
		valid := bytes.TrimSpace(verdictJSON(verdict.Valid))
		want += fmt.Sprintf(`{"line":%d,"id":%q,"verdict":%s}`+"\n", n+1, text, valid)
	}

	c := newClientPreferringFirst(t, Config{}, newBatchMirror(faulty), good)
	lines := strings.NewReader(strings.Join(texts, "\n") + "\n")
	stream := trusttest.Must(c.VerifyBatch(t.Context(), verdict.Request{}, lines))
	defer stream.Close()

	got, err := io.ReadAll(stream)
	if err != nil {
		t.Fatalf("VerifyBatch(): %v", err)
	}

	if string(got) != want {
		t.Errorf("VerifyBatch(): got %s, want %s", got, want)
	}

	if !slices.Equal(good.callBodies, []string{"old\nlate\nfatal\nc\n"}) {
		t.Errorf("VerifyBatch(): the second mirror got %q, want only the undecided lines", good.callBodies)
	}
}

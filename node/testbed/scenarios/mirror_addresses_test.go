package scenarios_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func (w *world) waitForAddresses(n *nodetest.Node, self api.Responder, want ...api.Address) {
	w.t.Helper()
	w.must(localnet.Retry(w.ctx, "the address list of "+n.Name, localnet.Timeout, func(ctx context.Context) error {
		list, err := n.Client.Addresses(ctx)
		if err == nil && (list.Self != self || !slices.Equal(list.Addresses, want)) {
			err = fmt.Errorf("got %+v, want %+v and %+v", list, self, want)
		}

		return err
	}, n))
}

// A node and its mirror list the node and each mirror that has an address, so a client can fail
// over to the mirror. A mirror that is cut off keeps serving the list, but not after a day.
func TestAddressList(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startSingleNode(t, ctx)
		var clockOffset atomic.Int64
		want := []api.Address{{Name: w.node.Config.Node, URL: w.node.Client.BaseURL(), Region: "310000"}}
		m := w.startMirror("pudong", func(m *nodetest.Node) {
			m.Config.API.Region = "310115"
			m.Clock = func() time.Time { return time.Now().Add(time.Duration(clockOffset.Load())) }
			want = append(want, api.Address{
				Name:   "pudong",
				URL:    "http://" + m.Config.API.Listen,
				Mirror: true,
				Region: "310115",
			})
			trusttest.Must(w.node.AddToken(access.Principal{
				Role:    access.RoleMirror,
				Name:    "pudong",
				Region:  "310115",
				Address: want[1].URL,
			}))
			trusttest.Must(w.node.AddToken(access.Principal{
				Role:   access.RoleMirror,
				Name:   "unlisted",
				Region: "310101",
			}))
			w.waitForAddresses(w.node, api.Responder{Region: "310000", Fresh: true}, want...)
		}, w.node.Client.BaseURL())

		w.waitForAddresses(m, api.Responder{Mirror: true, Region: "310115", Fresh: true}, want...)

		c := trusttest.Must(client.New(w.node.Client.BaseURL(), client.Config{
			HTTP:               w.HTTP,
			DiscoveryAllowlist: []string{"127.0.0.1"},
		}))
		defer c.Close()

		code, _ := w.police.Issue()
		for _, stop := range []func() error{w.node.Stop, m.Stop} {
			if v, err := c.Verify(w.ctx, verdict.Request{Credential: code}); err != nil || v.Result != verdict.Valid {
				t.Fatalf("Verify() = %+v, %v, want valid from the node and then from the mirror that it named", v, err)
			}

			w.must(stop())
		}

		w.must(m.Start())
		w.waitForAddresses(m, api.Responder{Mirror: true, Region: "310115"}, want...)

		// A day later, the list must be empty.
		clockOffset.Store(int64(day + time.Minute))
		w.waitForAddresses(m, api.Responder{Mirror: true, Region: "310115"})
	})
}

// The link from the near mirror to the node hangs without an error. The far mirror follows the near
// one. Both must stop calling their data fresh, so that a client turns to the node, and must catch
// up once the link works again.
func TestMirrorWhoseUpstreamHangs(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			Policy: national.DefaultPolicy(),
			Clusters: []nodetest.ClusterPlan{ // a head only every 30 s
				{
					Province:    "310000",
					Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
				},
			},
		})
		w := &world{f, t, ctx, f.Nodes()[0], f.Provinces["310000"].Authorities[0]}
		var hung atomic.Bool
		proxy := httputil.NewSingleHostReverseProxy(trusttest.Must(url.Parse(w.node.URL())))
		proxy.Transport = w.HTTP.Transport
		proxy.ErrorLog = log.New(io.Discard, "", 0)
		proxy.ModifyResponse = func(r *http.Response) error {
			if hung.Load() {
				<-r.Request.Context().Done()
			}

			return nil
		}

		link := w.Network.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			r.Header["X-Forwarded-For"] = nil // the node would demand a token
			proxy.ServeHTTP(out, r)
		}))

		link.Start()
		t.Cleanup(link.Close)
		near := w.startMirror("near", nil, link.URL)
		far := w.startMirror("far", nil, near.URL())
		valid, handle := w.police.Issue()
		isFresh := func(m *nodetest.Node) bool {
			v := w.verifyAt(m, valid)
			status := trusttest.Must(m.Client.Status(w.ctx, "310000", hex.EncodeToString(handle[:])))
			self := trusttest.Must(m.Client.Addresses(w.ctx)).Self
			if v.Result != verdict.Valid {
				t.Fatalf("%s: verdict = %s, want valid", m.Name, describeVerdict(v))
			}

			if v.NotFresh == self.Fresh {
				t.Fatalf("%s: the verdict has NotFresh = %v, but the mirror reports Fresh = %v",
					m.Name, v.NotFresh, self.Fresh)
			}

			if status.NotFresh == self.Fresh {
				t.Fatalf("%s: the status has NotFresh = %v, but the mirror reports Fresh = %v",
					m.Name, status.NotFresh, self.Fresh)
			}

			return !v.NotFresh
		}

		w.waitForFinding(far, w.issueAndRevoke(), verdict.CredentialRevoked)
		w.must(nodetest.WaitFor(w.ctx, "the far mirror is fresh", func() (bool, error) { return isFresh(far), nil }))
		for range 20 {
			time.Sleep(time.Second)
			if !isFresh(near) {
				t.Fatal("the near mirror is not fresh, although its upstream responds")
			}

			if !isFresh(far) {
				t.Fatal("the far mirror is not fresh, although its upstream responds")
			}
		}

		hung.Store(true)
		revoked := w.issueAndRevoke()
		time.Sleep(files.MaxConfirmationAge + time.Second)
		c := trusttest.Must(client.New(client.MirrorPrefix+near.URL()+","+w.node.URL(), client.Config{HTTP: w.HTTP}))
		defer c.Close()

		v, err := c.Verify(w.ctx, verdict.Request{Credential: revoked})
		if err != nil || v.Result != verdict.Invalid {
			t.Errorf("Verify() = %+v, %v, want invalid from the node, because the mirror is not fresh", v, err)
		}

		if isFresh(near) {
			t.Error("the near mirror is fresh, although its upstream hangs")
		}

		time.Sleep(files.MaxConfirmationAge)
		if isFresh(far) {
			t.Error("a mirror is fresh, although its upstream is not")
		}

		hung.Store(false)
		w.must(near.Stop())
		w.must(near.Start())
		w.waitForFinding(far, revoked, verdict.CredentialRevoked)
		w.must(nodetest.WaitFor(w.ctx, "the far mirror is fresh again", func() (bool, error) {
			return isFresh(far), nil
		}))
	})
}

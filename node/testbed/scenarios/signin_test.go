package scenarios_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/httpstest"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// startWithOperator starts one cluster without lists and returns an operator's token.
func startWithOperator(t *testing.T, plan nodetest.ClusterPlan) ([]*nodetest.Node, string) {
	return startPlanWithOperator(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{plan}})
}

func startPlanWithOperator(t *testing.T, plan nodetest.Plan) ([]*nodetest.Node, string) {
	plan.Dir = t.TempDir()
	f, err := nodetest.New(plan)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = f.Close() })
	token, err := f.Nodes()[0].AddOperator("duty")
	if err := errors.Join(err, f.Start()); err != nil {
		t.Fatal(err)
	}

	return f.Nodes(), token
}

// A session writes at the leader and at a follower, and signing out at one node voids a copy of the
// cookie at the other, also after restarts and at a node that missed it.
func TestSessionAtEveryNode(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		nodes, token := startWithOperator(t, nodetest.ClusterPlan{Province: home, NodeCount: 2})
		jar, _ := cookiejar.New(nil)
		header := http.Header{"Authorization": {"Bearer " + token}}
		assertPostStatus := func(n *nodetest.Node, path string, want int) (body []byte) {
			t.Helper()
			err := localnet.Retry(ctx, path, time.Minute, func(ctx context.Context) error {
				req, _ := http.NewRequestWithContext(
					ctx,
					http.MethodPost,
					n.Client.BaseURL()+path,
					strings.NewReader(`{"seconds":60}`),
				)
				req.Header = header.Clone()
				resp, err := (&http.Client{Transport: n.HTTP.Transport, Jar: jar}).Do(req)
				if err != nil {
					return err
				}
				defer resp.Body.Close()

				body, err = io.ReadAll(resp.Body)
				if resp.StatusCode == http.StatusServiceUnavailable {
					return errors.New(string(body))
				}

				if resp.StatusCode != want {
					t.Errorf("POST %s = %d %s, want %d", req.URL, resp.StatusCode, body, want)
				}

				return err
			})
			if err != nil {
				t.Fatal(err)
			}

			return body
		}

		var state api.SessionState
		err := json.Unmarshal(assertPostStatus(nodes[0], "/v1/session", http.StatusOK), &state)
		if err != nil || state.User == nil {
			t.Fatalf("signing in: %+v, %v", state, err)
		}

		header = http.Header{api.SessionHeader: {state.User.ID}}
		for _, n := range nodes {
			assertPostStatus(n, "/v1/cluster/join-tokens", http.StatusOK)
		}

		site := &url.URL{Scheme: "http", Host: "127.0.0.1"}
		copiedCookies := jar.Cookies(site)
		assertPostStatus(nodes[0], "/v1/session/end", http.StatusOK)
		jar.SetCookies(site, copiedCookies)
		assertPostStatus(nodes[1], "/v1/session/renew", http.StatusUnauthorized)

		if err := errors.Join(nodes[0].Stop(), nodes[1].Stop(), nodes[0].Start()); err != nil {
			t.Fatal(err)
		}

		jar.SetCookies(site, copiedCookies)
		assertPostStatus(nodes[0], "/v1/session/renew", http.StatusUnauthorized)

		loaded := trusttest.Must(config.Load(nodes[1].ConfigFile))
		signOutsFile := filepath.Join(loaded.DataDir, "sign-outs.json")
		if err := errors.Join(os.Remove(signOutsFile), nodes[1].Start()); err != nil {
			t.Fatal(err)
		}

		err = localnet.Retry(ctx, "the sign-outs of the other node", time.Minute, func(context.Context) error {
			_, err := os.Stat(signOutsFile)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}

		jar.SetCookies(site, copiedCookies)
		assertPostStatus(nodes[1], "/v1/session/renew", http.StatusUnauthorized)
	})
}

// A node serves the certificate in its directory, and a new one without a restart.
func TestHTTPS(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		dir := t.TempDir()
		files := config.HTTPS{CertificateFile: filepath.Join(dir, "api.crt"), KeyFile: filepath.Join(dir, "api.key")}
		trusttest.Must(0, httpstest.WriteCertificate(files.CertificateFile, files.KeyFile, "127.0.0.1"))
		nodes, _ := startWithOperator(t, nodetest.ClusterPlan{
			Province: home,
			Configure: func(c *config.Config) {
				c.API.TLS = &files
			},
		})

		// checkServedCertificate trusts only the certificate that is in the file now.
		checkServedCertificate := func(context.Context) error {
			text, _ := os.ReadFile(files.CertificateFile)
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(text)
			client := &http.Client{Transport: &http.Transport{
				DialContext:       nodes[0].Host.Network.DialContext,
				TLSClientConfig:   &tls.Config{RootCAs: roots},
				DisableKeepAlives: true,
			}}
			resp, err := client.Get("https://" + nodes[0].APIAddress() + "/metrics")
			if err != nil {
				return err
			}
			defer resp.Body.Close()

			if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), `what="api-certificate"`) {
				return errors.New("the metrics are missing the certificate's expiry")
			}

			return nil
		}

		if err := localnet.Retry(ctx, "the first certificate", time.Minute, checkServedCertificate); err != nil {
			t.Fatal(err)
		}

		if err := httpstest.WriteCertificate(files.CertificateFile, files.KeyFile, "127.0.0.1"); err != nil {
			t.Fatal(err)
		}

		if err := localnet.Retry(ctx, "the second certificate", time.Minute, checkServedCertificate); err != nil {
			t.Fatal(err)
		}
	})
}

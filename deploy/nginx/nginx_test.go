//go:build integration

// Package nginx_test runs hutong.conf in Debian's nginx, in front of real nodes.
package nginx_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The addresses of clients. nginx itself connects from 127.0.0.1.
const (
	workstationIP      = "127.0.0.2"
	otherWorkstationIP = "127.0.0.3"
	strangerIP         = "127.0.0.9"
)

func startNodes(t *testing.T, nodes int) *nodetest.Federation {
	f := trusttest.Must(nodetest.Start(t.Context(), nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			NodeCount:   nodes,
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
			Configure: func(c *config.Config) {
				c.API.TrustedProxies = []string{"127.0.0.1/32"}
				c.API.Allow = []string{"127.0.0.0/30"}
				c.API.Followers = &[]string{"127.0.0.1/32"}
			},
		}},
	}))

	t.Cleanup(func() { _ = f.Close() })
	return f
}

// A reverseProxy is a running nginx, with methods that send requests to it.
type reverseProxy struct {
	*servers.Nginx
	t *testing.T
}

func startNginx(t *testing.T, f *nodetest.Federation, path string) reverseProxy {
	site := servers.NginxSite{ConfigFile: "hutong.conf", Path: path}
	for _, n := range f.Nodes() {
		site.Nodes = append(site.Nodes, n.APIAddress())
	}

	return reverseProxy{servers.StartForTest(t, site.Start), t}
}

// httpClientFrom returns an HTTP client with a source address.
func (f reverseProxy) httpClientFrom(address string) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusttest.Must(os.ReadFile(f.CertificateFile)))
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}}
	f.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func (f reverseProxy) newAPIClient() *client.Client {
	return trusttest.Must(client.New(f.URL, client.Config{HTTP: f.httpClientFrom(workstationIP)}))
}

// getFrom returns the response after redirects, with a closed body.
func (f reverseProxy) getFrom(address, path string, header ...string) *http.Response {
	req := trusttest.Must(http.NewRequest(http.MethodGet, f.URL+path, nil))
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}

	resp := trusttest.Must(f.httpClientFrom(address).Do(req))
	_ = resp.Body.Close()
	return resp
}

// newLargePhoto returns a PNG of several megabytes with a QR code on a noisy background.
func newLargePhoto(text string) string {
	code := trusttest.Must(png.Decode(bytes.NewReader(trusttest.Must(qrcode.RenderPNG(text)))))
	const side = 1000
	picture := image.NewGray(image.Rect(0, 0, 2400, 1800))
	_, _ = rand.Read(picture.Pix)
	for i := range picture.Pix {
		picture.Pix[i] |= 0xf0
	}

	for y := range side {
		for x := range side {
			picture.Set(700+x, 400+y, code.At(x*code.Bounds().Dx()/side, y*code.Bounds().Dy()/side))
		}
	}

	var file bytes.Buffer
	_ = (&png.Encoder{CompressionLevel: png.NoCompression}).Encode(&file, picture) // a buffer takes everything
	return file.String()
}

// assertAllLinesValid checks that a batch has one valid verdict for each line, in order.
func assertAllLinesValid(t *testing.T, responses io.ReadCloser, lines int) {
	t.Helper()
	defer responses.Close()

	scan := bufio.NewScanner(responses)
	n := 0
	for scan.Scan() {
		n++
		if !strings.HasPrefix(scan.Text(), fmt.Sprintf(`{"line":%d,"verdict":{"result":"valid"`, n)) {
			t.Fatalf("response %d = %.300s, want valid", n, scan.Text())
		}
	}

	if n != lines {
		t.Errorf("number of responses = %v, want %v", n, lines)
	}

	if scan.Err() != nil {
		t.Errorf("reading the responses: %v", scan.Err())
	}
}

// The API of three nodes works behind nginx, both at the root and under a path. The nodes allow the
// workstations' addresses, but not the stranger's.
func TestBehindNginx(t *testing.T) {
	f := startNodes(t, 3)
	ctx := t.Context()
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}

	police := f.Provinces["310000"].Authorities[0]
	code, _ := police.Issue()
	keys := filepath.Join(t.TempDir(), "li.pem")
	certificate := trusttest.Must(login.CreateCertificate(keys, "li", 1, nodetest.Protector))
	principal := access.Principal{Name: "li", Role: access.RoleOperator}
	if err := f.Nodes()[0].EnrolCertificate(principal, certificate); err != nil {
		t.Fatal(err)
	}

	signingCtx := client.WithSigner(ctx, trusttest.Must(login.LoadSigner(keys, "310000", nodetest.Protector)))
	for _, n := range f.Nodes() {
		err := nodetest.WaitFor(ctx, "the node knows the list and the officer", func() (bool, error) {
			_, err := n.Client.Federation(signingCtx, client.ByCertificate)
			return err == nil, nil
		})
		if err := errors.Join(err, f.WaitForLists(ctx, n)); err != nil {
			t.Fatal(err)
		}
	}

	atRoot := startNginx(t, f, "")
	atSubpath := startNginx(t, f, "/hutong")
	for name, nginx := range map[string]reverseProxy{"root": atRoot, "path": atSubpath} {
		c := nginx.newAPIClient()
		t.Run(name+"/photo", func(t *testing.T) {
			file := newLargePhoto(code)
			v, err := c.Verify(ctx, verdict.Request{Credential: file})
			if err != nil || v.Result != verdict.Valid {
				t.Errorf("Verify(a photo) = %+v, %v, want valid", v, err)
			}

			if len(file) < 4<<20 {
				t.Errorf("the photo has %d bytes, want at least 4 MiB", len(file))
			}
		})

		t.Run(name+"/signed request", func(t *testing.T) {
			if _, err := c.Federation(signingCtx, client.ByCertificate); err != nil {
				t.Error(err)
			}
		})

		t.Run(name+"/redirects", func(t *testing.T) {
			for _, path := range []string{"", "/", "/console"} {
				resp := nginx.getFrom(workstationIP, path, "Accept", "text/html")
				if got := resp.Request.URL.String(); resp.StatusCode != http.StatusOK || got != nginx.URL+"/console/" {
					t.Errorf("GET %q leads to %s with %s, want the console", path, got, resp.Status)
				}
			}
		})

		t.Run(name+"/address filter", func(t *testing.T) {
			for _, claimed := range []string{"", workstationIP, "127.0.0.1", workstationIP + ", 127.0.0.1"} {
				got := nginx.getFrom(strangerIP, "/v1/node", "X-Forwarded-For", claimed).StatusCode
				if got != http.StatusForbidden {
					t.Errorf("a stranger who claims to be %q gets %d, want 403", claimed, got)
				}
			}
		})

		t.Run(name+"/long poll", func(t *testing.T) {
			feed := client.Feed{Client: c, Token: police.Token, Province: "310000"}
			next := trusttest.Must(feed.Page(ctx, "", 0)).Next
			_, handle := police.Issue()
			event := trusttest.Event(handle, statuslog.StatusRevoked)
			pushed := make(chan error)
			go func() {
				_, err := c.PushBatch(ctx, police.Token, police.NextBatch(event))
				pushed <- err
			}()

			page, err := feed.Page(ctx, next, api.MaxFeedWait)
			err = errors.Join(err, <-pushed)
			if err != nil {
				t.Fatalf("Page(): %v", err)
			}

			if len(page.Changes) != 1 {
				t.Fatalf("Page(): Changes = %+v, want only the revocation", page.Changes)
			}

			if page.Changes[0].Subject != event.Subject {
				t.Errorf("Page(): Changes[0].Subject = %v, want %v", page.Changes[0].Subject, event.Subject)
			}
		})
	}

	t.Run("slow uploads", func(t *testing.T) {
		file := newLargePhoto(code)
		uploads := new(sync.WaitGroup)
		newThrottledClient := func(kbits int) *client.Client {
			httpClient := atRoot.httpClientFrom(workstationIP)
			transport := httpClient.Transport.(*http.Transport)
			transport.DialContext = memnet.Throttle(transport.DialContext, kbits)
			return trusttest.Must(client.New(atRoot.URL, client.Config{HTTP: httpClient}))
		}

		uploads.Go(func() { // about 35 s, which is more than any limit of a whole request
			slowClient := newThrottledClient(1000)
			v, err := slowClient.VerifyAs(signingCtx, client.ByCertificate, verdict.Request{Credential: file})
			if err != nil || v.Result != verdict.Valid {
				t.Errorf("VerifyAs(a photo at 1 Mbit/s) = %+v, %v, want valid", v, err)
			}
		})

		_, err := newThrottledClient(24).Verify(ctx, verdict.Request{Credential: file})
		if !errors.Is(err, api.ErrUploadStalled) {
			t.Errorf("Verify(a photo at 24 kbit/s) = %v, want %v", err, api.ErrUploadStalled)
		}

		uploads.Wait()
	})

	// Far more than the sockets between nginx and a node hold.
	const lines = 30_000
	batch := strings.Repeat(code+"\n", lines)
	t.Run("batch in one request", func(t *testing.T) {
		resp := trusttest.Must(atRoot.httpClientFrom(workstationIP).Post(
			atRoot.URL+"/v1/verify/batch",
			api.NDJSONMediaType,
			io.MultiReader(strings.NewReader(batch)),
		))
		assertAllLinesValid(t, resp.Body, lines)
	})

	t.Run("batch of the command line", func(t *testing.T) {
		cmd := exec.Command(
			tier.HutongBinary(t), "verify", "--batch", "-",
			"--node", atSubpath.URL, "--cacert", atSubpath.CertificateFile,
		)
		cmd.Stdin = strings.NewReader(batch)
		cmd.Env = append(os.Environ(), "HUTONG_LANG=en")
		out, err := cmd.CombinedOutput()
		// A slow run prints its progress before the summary.
		if err != nil || !strings.Contains(string(out), "30000 lines: 30000 valid,") {
			t.Errorf("hutong verify --batch: %v\n%.500s", err, out)
		}
	})

	t.Run("a request that is too large harms nobody else", func(t *testing.T) {
		for range f.Nodes() {
			resp, err := atRoot.httpClientFrom(otherWorkstationIP).Post(
				atRoot.URL+"/v1/verify/batch",
				api.NDJSONMediaType,
				bytes.NewReader(make([]byte, 17<<20)),
			)
			if err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK {
				t.Error("17 MiB were accepted")
			}
		}

		responses := trusttest.Must(atRoot.newAPIClient().VerifyBatch(ctx, verdict.Request{}, strings.NewReader(code)))
		assertAllLinesValid(t, responses, 1)
	})

	t.Run("no query in the log", func(t *testing.T) {
		log := string(trusttest.Must(os.ReadFile(atSubpath.AccessLogFile)))
		if !strings.Contains(log, "/v1/feed/") {
			t.Errorf("the access log has no request for the feed:\n%.2000s", log)
		}

		if strings.Contains(log, "after=") {
			t.Errorf("the access log contains a query:\n%.2000s", log)
		}
	})

	t.Run("nodes stop", func(t *testing.T) {
		for _, n := range f.Nodes()[1:] {
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}

		for _, address := range []string{"127.0.0.1", workstationIP, otherWorkstationIP} {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()

			c := trusttest.Must(client.New(atSubpath.URL, client.Config{HTTP: atSubpath.httpClientFrom(address)}))
			if _, err := c.Verify(ctx, verdict.Request{Credential: code}); err != nil {
				t.Errorf("Verify() from %s with one node left: %v", address, err)
			}
		}
	})
}

// Each client has one rate limit, whatever it sends in X-Forwarded-For and however many nodes there
// are.
func TestRateLimitBehindNginx(t *testing.T) {
	const burst = 200
	f := startNodes(t, 2)

	// The limit is set after the start, because polling for a leader during a slow election would
	// exhaust it.
	for _, n := range f.Nodes() {
		n.Config.API.Rate = config.Rate{PerSecond: 0.0001, Burst: burst}
		if err := n.PublishSettings(); err != nil {
			t.Fatal(err)
		}
	}

	nginx := startNginx(t, f, "/hutong")
	c := nginx.httpClientFrom(workstationIP)
	served := 0
	for i := range burst + 10 {
		req := trusttest.Must(http.NewRequest(http.MethodHead, nginx.URL+"/v1/node", nil))
		req.Header.Set("X-Forwarded-For", fmt.Sprintf("127.0.0.%d", i%4))
		resp := trusttest.Must(c.Do(req))
		if resp.Body.Close() == nil && resp.StatusCode != http.StatusTooManyRequests {
			served++
		}
	}

	other := nginx.getFrom(otherWorkstationIP, "/v1/node").StatusCode
	if served != burst {
		t.Errorf("requests served = %v, want %v", served, burst)
	}

	if other != http.StatusOK {
		t.Errorf("status for another client = %v, want %v", other, http.StatusOK)
	}
}

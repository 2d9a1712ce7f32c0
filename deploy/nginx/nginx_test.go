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
	workstation      = "127.0.0.2"
	otherWorkstation = "127.0.0.3"
	stranger         = "127.0.0.9"
)

func startNodes(t *testing.T, nodes int, rate config.Rate) *nodetest.Federation {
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
				c.API.Rate = rate
				c.API.Followers = &[]string{"127.0.0.1/32"}
			},
		}},
	}))

	t.Cleanup(func() { _ = f.Close() })
	return f
}

// A front is nginx and a client's view of it.
type front struct {
	*servers.Nginx
	t *testing.T
}

func startNginx(t *testing.T, f *nodetest.Federation, path string) front {
	site := servers.NginxSite{ConfigFile: "hutong.conf", Path: path}
	for _, n := range f.Nodes() {
		site.Nodes = append(site.Nodes, n.APIAddress())
	}

	return front{servers.StartForTest(t, site.Start), t}
}

// from returns an HTTP client with a source address.
func (f front) from(address string) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusttest.Must(os.ReadFile(f.CertificateFile)))
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}}
	f.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func (f front) client() *client.Client {
	return trusttest.Must(client.New(f.URL, client.Config{HTTP: f.from(workstation)}))
}

// get returns the response after redirects, with a closed body.
func (f front) get(address, path string, header ...string) *http.Response {
	req := trusttest.Must(http.NewRequest(http.MethodGet, f.URL+path, nil))
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}

	resp := trusttest.Must(f.from(address).Do(req))
	_ = resp.Body.Close()
	return resp
}

// photo returns a PNG of several megabytes with a QR code on a noisy background.
func photo(text string) string {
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

// wantValid reads the responses to a batch, and wants each line valid and in order.
func wantValid(t *testing.T, responses io.ReadCloser, lines int) {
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

	if n != lines || scan.Err() != nil {
		t.Errorf("%d responses and %v, want %d", n, scan.Err(), lines)
	}
}

func TestBehindNginx(t *testing.T) {
	f := startNodes(t, 3, config.Rate{})
	ctx := t.Context()
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}

	police := f.Provinces["310000"].Authorities[0]
	code, _ := police.Issue()
	keys := filepath.Join(t.TempDir(), "li.pem")
	certificate := trusttest.Must(login.CreateCertificate(keys, "li", 1, nodetest.Protector))
	if err := f.Nodes()[0].Enrol(access.Principal{Name: "li", Role: access.RoleOperator}, certificate); err != nil {
		t.Fatal(err)
	}

	signing := client.WithSigner(ctx, trusttest.Must(login.LoadSigner(keys, "310000", nodetest.Protector)))
	for _, n := range f.Nodes() {
		err := nodetest.WaitUntil(ctx, "the node knows the list and the officer", func() (bool, error) {
			_, err := n.Client.Federation(signing, client.ByCertificate)
			return err == nil, nil
		})
		if err := errors.Join(err, f.WaitForLists(ctx, n)); err != nil {
			t.Fatal(err)
		}
	}

	root := startNginx(t, f, "")
	below := startNginx(t, f, "/hutong")
	for name, nginx := range map[string]front{"root": root, "path": below} {
		c := nginx.client()
		t.Run(name+"/photo", func(t *testing.T) {
			file := photo(code)
			v, err := c.Verify(ctx, verdict.Request{Credential: file})
			if err != nil || v.Result != verdict.Valid || len(file) < 4<<20 {
				t.Errorf("Verify(a photo of %d bytes) = %+v, %v, want valid", len(file), v, err)
			}
		})

		t.Run(name+"/signed request", func(t *testing.T) {
			if _, err := c.Federation(signing, client.ByCertificate); err != nil {
				t.Error(err)
			}
		})

		t.Run(name+"/redirects", func(t *testing.T) {
			for _, path := range []string{"", "/", "/console"} {
				resp := nginx.get(workstation, path, "Accept", "text/html")
				if got := resp.Request.URL.String(); resp.StatusCode != http.StatusOK || got != nginx.URL+"/console/" {
					t.Errorf("GET %q leads to %s with %s, want the console", path, got, resp.Status)
				}
			}
		})

		t.Run(name+"/address filter", func(t *testing.T) {
			for _, claimed := range []string{"", workstation, "127.0.0.1", workstation + ", 127.0.0.1"} {
				got := nginx.get(stranger, "/v1/node", "X-Forwarded-For", claimed).StatusCode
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
			if err != nil || len(page.Changes) != 1 || page.Changes[0].Subject != event.Subject {
				t.Errorf("Page() = %+v, %v, want the revocation", page, err)
			}
		})
	}

	t.Run("slow uploads", func(t *testing.T) {
		file := photo(code)
		lines := new(sync.WaitGroup)
		over := func(kbits int) *client.Client {
			line := root.from(workstation)
			transport := line.Transport.(*http.Transport)
			transport.DialContext = memnet.Throttle(transport.DialContext, kbits)
			return trusttest.Must(client.New(root.URL, client.Config{HTTP: line}))
		}

		lines.Go(func() { // about 35 s, which is more than any limit of a whole request
			v, err := over(1000).VerifyAs(signing, client.ByCertificate, verdict.Request{Credential: file})
			if err != nil || v.Result != verdict.Valid {
				t.Errorf("VerifyAs(a photo at 1 Mbit/s) = %+v, %v, want valid", v, err)
			}
		})

		if _, err := over(24).Verify(ctx, verdict.Request{Credential: file}); !errors.Is(err, api.ErrUploadStalled) {
			t.Errorf("Verify(a photo at 24 kbit/s) = %v, want %v", err, api.ErrUploadStalled)
		}

		lines.Wait()
	})

	// Far more than the sockets between nginx and a node hold.
	const lines = 30_000
	batch := strings.Repeat(code+"\n", lines)
	t.Run("batch in one request", func(t *testing.T) {
		resp := trusttest.Must(root.from(workstation).Post(
			root.URL+"/v1/verify/batch",
			api.NDJSONMediaType,
			io.MultiReader(strings.NewReader(batch)),
		))
		wantValid(t, resp.Body, lines)
	})

	t.Run("batch of the command line", func(t *testing.T) {
		cmd := exec.Command(
			tier.HutongBinary(t), "verify", "--batch", "-", "--node", below.URL, "--cacert", below.CertificateFile,
		)
		cmd.Stdin = strings.NewReader(batch)
		cmd.Env = append(os.Environ(), "HUTONG_LANG=en")
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.HasPrefix(string(out), "30000 lines: 30000 valid,") {
			t.Errorf("hutong verify --batch: %v\n%.500s", err, out)
		}
	})

	t.Run("a request that is too large harms nobody else", func(t *testing.T) {
		for range f.Nodes() {
			resp, err := root.from(otherWorkstation).Post(
				root.URL+"/v1/verify/batch",
				api.NDJSONMediaType,
				bytes.NewReader(make([]byte, 17<<20)),
			)
			if err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK {
				t.Error("17 MiB were accepted")
			}
		}

		wantValid(t, trusttest.Must(root.client().VerifyBatch(ctx, verdict.Request{}, strings.NewReader(code))), 1)
	})

	t.Run("no query in the log", func(t *testing.T) {
		log := string(trusttest.Must(os.ReadFile(below.AccessLogFile)))
		if !strings.Contains(log, "/v1/feed/") || strings.Contains(log, "after=") {
			t.Errorf("the access log is\n%.2000s", log)
		}
	})

	t.Run("nodes stop", func(t *testing.T) {
		for _, n := range f.Nodes()[1:] {
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}

		for _, address := range []string{"127.0.0.1", workstation, otherWorkstation} {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()

			c := trusttest.Must(client.New(below.URL, client.Config{HTTP: below.from(address)}))
			if _, err := c.Verify(ctx, verdict.Request{Credential: code}); err != nil {
				t.Errorf("Verify() from %s with one node left: %v", address, err)
			}
		}
	})
}

// Each client has one allowance, whatever it claims and however many nodes there are.
func TestRateLimitBehindNginx(t *testing.T) {
	const burst = 200 // the start of the nodes uses that of 127.0.0.1
	nginx := startNginx(t, startNodes(t, 2, config.Rate{PerSecond: 0.0001, Burst: burst}), "/hutong")
	c := nginx.from(workstation)
	served := 0
	for i := range burst + 10 {
		req := trusttest.Must(http.NewRequest(http.MethodHead, nginx.URL+"/v1/node", nil))
		req.Header.Set("X-Forwarded-For", fmt.Sprintf("127.0.0.%d", i%4))
		resp := trusttest.Must(c.Do(req))
		if resp.Body.Close() == nil && resp.StatusCode != http.StatusTooManyRequests {
			served++
		}
	}

	if other := nginx.get(otherWorkstation, "/v1/node").StatusCode; served != burst || other != http.StatusOK {
		t.Errorf("%d requests were served and another client gets %d, want %d and 200", served, other, burst)
	}
}

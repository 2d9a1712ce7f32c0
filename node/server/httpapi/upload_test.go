package httpapi_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// kbps is the unit of link speeds: one kilobit per second.
const kbps = 1

// A hostID is the last byte of a client's address in 192.0.2.0/24.
type hostID = byte

// An uploadServer runs in fake time, and has the sharing interfaces.
type uploadServer struct {
	*apitest.TestServer
	listener net.Listener
	senders  sync.WaitGroup
}

func withLeakCheckedServer(t *testing.T, test func(*testing.T, *uploadServer)) {
	w := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		s := &uploadServer{listener: trusttest.Must(memnet.New().Listen("127.0.0.1:0"))}
		s.TestServer = w.NewServerWith(t, func(c *apitest.Config) {
			h := sharing.New(sharing.Config{
				Authenticate: func(string) (sharing.Client, bool) { return sharing.Client{}, true },
			})
			c.ExtraRoutes = func(f *apitest.TestServer) []route.Route {
				return append(sharing.Routes(h, f.VerifyHandler), largeResponseRoute(f))
			}
		})

		s.Shared.VerifyBodyQuota = route.NewBodyQuota(160<<20, 40<<20) // whatever the machine's memory
		ended := make(chan error)
		go func() { ended <- s.Serve(s.listener) }()
		test(t, s)
		s.senders.Wait()
		if err := errors.Join(s.Shutdown(context.Background()), <-ended); err != nil {
			t.Error(err)
		}

		if used, addresses := s.Shared.VerifyBodyQuota.Usage(); used != 0 || addresses != 0 {
			t.Errorf("%d bytes of %d addresses are held at the end, want none", used, addresses)
		}

		time.Sleep(time.Minute) // for the last pause of a slow connection
	})
}

// largeResponseRoute is a route that responds like that of a file's pages.
func largeResponseRoute(f *apitest.TestServer) route.Route {
	return route.Route{
		Pattern:   "GET /v1/large",
		Policy:    route.Anyone,
		Audit:     route.AuditNone,
		Class:     route.OtherEndpoint,
		SummaryZH: "大",
		SummaryEN: "large",
		Handle: func(c *route.Call) error {
			c.Reservation = f.Shared.VerifyBodyQuota.NewReservation(c.R)
			return c.Reservation.WriteResponse(c.W, zeros)
		},
	}
}

// downloadSlowly reads the large response, one chunk a second, and returns the number of its bytes
// that arrived.
func (s *uploadServer) downloadSlowly(host hostID) (n int64) {
	resp := trusttest.Must(s.newThrottledClient(host, 1000*kbps).Get("http://node/v1/large"))
	defer resp.Body.Close()
	for {
		got, err := io.CopyN(io.Discard, resp.Body, progress.Step)
		n += got
		if err != nil {
			return n
		}

		time.Sleep(time.Second)
	}
}

func (s *uploadServer) dialFromHost(host hostID) net.Conn {
	return memnet.DialUnbuffered(s.listener, net.IPv4(192, 0, 2, host))
}

func (s *uploadServer) newThrottledClient(host hostID, kbits int) *http.Client {
	dial := func(context.Context, string, string) (net.Conn, error) { return s.dialFromHost(host), nil }
	return &http.Client{Transport: &http.Transport{DialContext: memnet.Throttle(dial, kbits), DisableKeepAlives: true}}
}

// verifyFileOfSize sends a broken ZIP file from 192.0.2.host, and returns an error unless the node judges
// it.
func (s *uploadServer) verifyFileOfSize(host hostID, kbits, size int) error {
	c := trusttest.Must(client.New("http://node", client.Config{HTTP: s.newThrottledClient(host, kbits)}))
	v, err := c.Verify(context.Background(), verdict.Request{Credential: "PK\x03\x04" + strings.Repeat("x", size-4)})
	if err == nil && (v.Result != verdict.NotRead || v.HasFinding(verdict.TooLarge)) {
		return fmt.Errorf("the verdict is %s %v", v.Result, v.Reasons)
	}

	return err
}

// A slowBody gives the sizes, in bytes, with which postSlowly sends a body.
type slowBody struct{ announced, sentAtOnce, sentEvery9s int }

// postSlowly announces a body, sends its first bytes at once and then a piece every nine seconds. It
// returns the status and the response.
func (s *uploadServer) postSlowly(conn net.Conn, path string, sizes slowBody) (int, string) {
	defer conn.Close()

	s.senders.Go(func() {
		announced := sizes.announced
		_, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n\r\n", path, announced)
		for n := sizes.sentAtOnce; err == nil && n > 0 && announced > 0; n = sizes.sentEvery9s {
			_, err = conn.Write(zeros[:min(n, announced)])
			announced -= n
			time.Sleep(9 * time.Second)
		}
	})

	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()

	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

var zeros = make([]byte, api.MaxFileBytes)

// Three concurrent uploads each take minutes on their slow links. All must get a verdict rather
// than a timeout.
func TestSlowUploadGetsItsVerdict(t *testing.T) {
	withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
		var all sync.WaitGroup
		for _, c := range []struct {
			host        hostID
			kbits, size int
		}{
			{host: 1, kbits: 1000 * kbps, size: api.MaxFileBytes},
			{host: 1, kbits: 1000 * kbps, size: api.MaxFileBytes},
			{host: 2, kbits: 64 * kbps, size: 1 << 20},
		} {
			all.Go(func() {
				if err := s.verifyFileOfSize(c.host, c.kbits, c.size); err != nil {
					t.Errorf("verifying %+v: %v", c, err)
				}
			})
		}

		all.Wait()
	})
}

// A broken ZIP file takes half a minute to upload. It is still judged, and the upload time does not
// make it too costly.
func TestSlowUploadToSharingGetsItsVerdict(t *testing.T) {
	withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
		body := `{"head":{"accessToken":"T"},"data":{"certificate":"UEsDBAAA` + strings.Repeat("AAAA", 1<<20) + `"}}`
		slowClient := s.newThrottledClient(hostID(1), 1000*kbps)
		resp := trusttest.Must(slowClient.Post("http://node/license/national/verifyfile",
			route.JSONMediaType, strings.NewReader(body)))
		defer resp.Body.Close()

		got := string(trusttest.Must(io.ReadAll(resp.Body)))
		if !strings.Contains(got, "[not-read ") || strings.Contains(got, string(verdict.TooCostly)) {
			t.Errorf("verifyfile = %s, want the verdict not-read", got)
		}
	})
}

// An upload gets 408 if it delivers less than progress.Step bytes within the read timeout.
func TestStalledUpload(t *testing.T) {
	withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
		for path, want := range map[string]string{
			"/v1/verify":                   api.CodeUploadStalled,
			"/v1/verify/receipt":           api.CodeUploadStalled,
			"/v1/trust-lists":              api.CodeUploadStalled,
			"/license/national/verifyfile": `"status":"2","message":"服务超时：上传停滞`,
		} {
			for _, piece := range []int{0, progress.Step / 4} {
				status, got := s.postSlowly(s.dialFromHost(hostID(1)), path, slowBody{
					announced:   1 << 20,
					sentAtOnce:  512 << 10,
					sentEvery9s: piece,
				})
				if status != http.StatusRequestTimeout || !strings.Contains(got, want) {
					t.Errorf("%s in pieces of %d bytes = %d %s, want 408 with %s", path, piece, status, got, want)
				}
			}
		}

		if err := s.verifyFileOfSize(hostID(1), 16*kbps, 1<<20); !errors.Is(err, api.ErrUploadStalled) {
			t.Errorf("verifying at 16 kbit/s: %v, want %v", err, api.ErrUploadStalled)
		}
	})
}

// TestSlowSendersYield fills the memory for files with uploads from many addresses at the lowest rate.
// An upload of ordinary size that began before them survives, and the largest file gets through.
func TestSlowSendersYield(t *testing.T) {
	// the buffer has one more byte
	const (
		senders = 19
		size    = 8<<20 - 1
	)
	withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
		var all sync.WaitGroup
		all.Go(func() {
			if err := s.verifyFileOfSize(hostID(100), 64*kbps, 1<<20); err != nil {
				t.Errorf("an ordinary file on a slow line: %v", err)
			}
		})

		synctest.Wait()
		statuses := make(chan int, senders)
		for host := range hostID(senders) {
			all.Go(func() {
				conn := s.dialFromHost(host)
				status, _ := s.postSlowly(conn, "/v1/verify", slowBody{
					announced:   size,
					sentAtOnce:  size - 20*progress.Step,
					sentEvery9s: progress.Step,
				})
				statuses <- status
			})

			synctest.Wait()
		}

		if err := s.verifyFileOfSize(hostID(101), 1_000_000*kbps, api.MaxFileBytes); !client.IsBusy(err) {
			t.Errorf("the largest file beside new uploads that fill the memory: %v, want busy", err)
		}

		if err := s.verifyFileOfSize(hostID(101), 1000*kbps, 1000); err != nil {
			t.Errorf("a small request beside them: %v", err)
		}

		time.Sleep(route.ReadTimeout)
		if err := s.verifyFileOfSize(hostID(101), 1000*kbps, api.MaxFileBytes); err != nil {
			t.Errorf("the largest file beside slow uploads: %v", err)
		}

		// The largest file and its copy need 32 MiB, of which 7 or 8 were free. The other senders
		// have not finished yet.
		synctest.Wait()
		if evicted := len(statuses); evicted < 3 || evicted > 4 {
			t.Errorf("%d slow senders were evicted, want only the 3 or 4 that were in the way", evicted)
		}

		for range len(statuses) {
			if status := <-statuses; status != http.StatusServiceUnavailable {
				t.Errorf("an evicted sender got the status %d, want 503", status)
			}
		}

		all.Wait()
	})
}

// Ten responses fill the memory for files, and each takes far longer than WriteTimeout. All arrive,
// except those in the way of an upload.
func TestSlowResponsesArriveAndYield(t *testing.T) {
	withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
		var all sync.WaitGroup
		var completeCount atomic.Int32
		for host := range hostID(10) {
			all.Go(func() {
				if s.downloadSlowly(host) == api.MaxFileBytes {
					completeCount.Add(1)
				}
			})
		}

		time.Sleep(2 * route.ReadTimeout)
		if err := s.verifyFileOfSize(hostID(101), 1000*kbps, 1<<20); err != nil {
			t.Errorf("a file beside slow responses: %v", err)
		}

		all.Wait()
		if n := completeCount.Load(); n != 9 {
			t.Errorf("%d responses arrived whole, want all but the one that was evicted", n)
		}
	})
}

// Five addresses are uploading 1.3 MB each. Six others then start 24 uploads that announce 8 MiB
// and stall after 2 MiB, to use up the memory for files. The five uploads and a new one must all
// get their verdicts.
func TestBurstDoesNotEvictOrdinaryUploads(t *testing.T) {
	withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
		var all sync.WaitGroup
		for host := range hostID(5) {
			all.Go(func() {
				if err := s.verifyFileOfSize(100+host, 512*kbps, 1_300_000); err != nil {
					t.Errorf("an ordinary file beside the burst: %v", err)
				}
			})
		}

		time.Sleep(route.ReadTimeout + time.Second)
		for i := range byte(24) {
			all.Go(func() {
				s.postSlowly(s.dialFromHost(1+i/4), "/v1/verify", slowBody{announced: 8<<20 - 2, sentAtOnce: 2<<20 + 1})
			})
			synctest.Wait()
		}

		if err := s.verifyFileOfSize(hostID(110), 10_000*kbps, 1_300_000); err != nil {
			t.Errorf("a new file during the burst: %v", err)
		}

		all.Wait()
	})
}

// Twelve uploads from one address need more than its share of the quota, and each takes a quarter of
// a second.
func TestBatchJobIsSlowedDownInsteadOfRefused(t *testing.T) {
	file := "PK\x03\x04" + strings.Repeat("x", 250_000)
	message := fmt.Sprintf(`{"head":{"accessToken":"t"},"data":{"certificate":%q}}`,
		base64.StdEncoding.EncodeToString([]byte(file)))
	for path, body := range map[string]string{apitest.VerifyPath: file, "/license/national/verifyfile": message} {
		for _, announcedLength := range []int{len(body), -1} {
			withLeakCheckedServer(t, func(t *testing.T, s *uploadServer) {
				s.Shared.VerifyBodyQuota = route.NewBodyQuota(8<<20, 2<<20)
				for range 12 {
					s.senders.Go(func() {
						content := strings.NewReader(body)
						req := trusttest.Must(http.NewRequest(http.MethodPost, "http://node"+path, content))
						req.ContentLength = int64(announcedLength)
						req.Header.Set("Content-Type", "application/ofd")
						resp, err := s.newThrottledClient(1, 10_000*kbps).Do(req)
						if err != nil {
							t.Errorf("%s with the length %d: %v", path, announcedLength, err)
							return
						}
						defer resp.Body.Close()

						if text, _ := io.ReadAll(resp.Body); !bytes.Contains(text, []byte(verdict.NotRead)) {
							t.Errorf("%s with the length %d = %s, want a verdict", path, announcedLength, text)
						}
					})
				}
			})
		}
	}
}

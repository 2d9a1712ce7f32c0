package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A stalled body delivers some bytes and then blocks until the test ends it.
type stalled struct {
	left    int
	resting func() // called once, when all has been read
	end     <-chan struct{}
}

func (s *stalled) Read(b []byte) (int, error) {
	if s.left > 0 {
		n := min(s.left, len(b))
		s.left -= n
		return n, nil
	}
	s.resting()
	<-s.end
	return 0, io.ErrUnexpectedEOF
}

// flood starts n requests from one address that announce one length, send fewer bytes and stall until the test ends. It waits until
// each has stalled or finished, and returns the number rejected as busy.
func (f *front) flood(t *testing.T, n int, r request, announced, sent int) (busy int) {
	t.Helper()
	end := make(chan struct{})
	var settled, answered sync.WaitGroup
	var mu sync.Mutex
	for range n {
		settled.Add(1)
		settle := sync.OnceFunc(settled.Done)
		in := httptest.NewRequest(http.MethodPost, r.path, &stalled{left: sent, resting: settle, end: end})
		in.ContentLength, in.RemoteAddr = int64(announced), "198.51.100.7:1"
		in.Header.Set("Content-Type", r.kind)
		in.Header.Set("Authorization", "Bearer "+r.token)
		answered.Go(func() {
			out := httptest.NewRecorder()
			f.ServeHTTP(out, in)
			if out.Code == http.StatusServiceUnavailable {
				mu.Lock()
				busy++
				mu.Unlock()
			}
			settle()
		})
	}
	t.Cleanup(func() { close(end); answered.Wait() })
	settled.Wait()
	mu.Lock()
	defer mu.Unlock()
	return busy
}

// TestFloodOfBodies checks that one host with large unfinished bodies cannot stop others from verifying files, revoking credentials or
// publishing lists. Announced lengths do not even count against that host.
func TestFloodOfBodies(t *testing.T) {
	w := open(t)
	f := w.front(t)
	kinds := []struct {
		request
		size int
		in   *bodyQuota
	}{
		{request{path: verify, kind: formats.OFDType}, MaxFile, f.handlers.verify.bodies},
		{request{path: "/v1/trust-lists", kind: asJSON}, list.MaxBytes, f.handlers.lists.bodies},
		{request{path: batches, kind: api.BatchType, token: w.ownToken}, statuslog.MaxBatchBytes, f.handlers.events.bodies},
	}
	others := func(t *testing.T) {
		var v verdict.Verdict
		read(t, f.send(request{method: http.MethodPost, path: verify, kind: formats.OFDType, body: strings.Repeat("x", MaxFile)}), &v)
		var adopted api.Adopted
		next := w.TrustList(currentList(w).List.Number+1, currentList(w).Digest, nil)
		read(t, f.send(request{method: http.MethodPost, path: "/v1/trust-lists", kind: asJSON, body: string(next)}), &adopted)
		_, handle := issue(t, w.operated)
		events := fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`, w.operated.Code, handle)
		var receipt api.Receipt
		read(t, f.send(request{method: http.MethodPost, path: batches, kind: asJSON, token: w.operatedToken, body: events}), &receipt)
		huge := request{method: http.MethodPost, path: crls, kind: api.CRLType, token: w.ownToken, body: string(make([]byte, certs.MaxCRLSize))}
		wantProblem(t, f.send(huge).Result(), http.StatusBadRequest, "malformed")
	}
	t.Run("announced", func(t *testing.T) {
		for _, k := range kinds {
			if busy := f.flood(t, 1000, k.request, k.size, 1); busy > 0 {
				t.Errorf("%s: %d of 1000 bodies of one byte were refused", k.path, busy)
			}
		}
		others(t)
	})
	t.Run("sent", func(t *testing.T) {
		for _, k := range kinds {
			n := k.in.limit/k.size + 1
			if busy := f.flood(t, n, k.request, k.size, k.size-1); busy == 0 || busy == n || k.in.used > k.in.limit/4 {
				t.Errorf("%s: %d of %d bodies were refused, %d bytes are held; want some, and at most a quarter of %d", k.path, busy, n, k.in.used, k.in.limit)
			}
		}
		others(t)
	})
	for _, k := range kinds {
		if k.in.used != 0 || len(k.in.shares) != 0 {
			t.Errorf("%s: %d bytes are held after the answers, of %d addresses", k.path, k.in.used, len(k.in.shares))
		}
	}
}

// A watched body checks on each read that the quota covers the bytes delivered and the buffer.
type watched struct {
	t    *testing.T
	in   *bodyQuota
	body *bytes.Reader
	read int
}

func (w *watched) Read(b []byte) (int, error) {
	if w.in.used < w.read+len(b) {
		w.t.Errorf("%d bytes are held for %d and room for %d", w.in.used, w.read, len(b))
	}
	n, err := w.body.Read(b)
	w.read += n
	return n, err
}

// TestQuotaCoversBody checks that a body of any length, announced or not, is read within its claim.
func TestQuotaCoversBody(t *testing.T) {
	const limit = 1 << 20
	for _, size := range []int{0, 1, initialCapacity - 1, initialCapacity, initialCapacity + 1, 3 * initialCapacity, limit - 1, limit, limit + 1} {
		for _, announced := range []bool{true, false} {
			b := newBodyQuota(4*limit, limit+limit/2+1) // one body and the half that it outgrew
			want := bytes.Repeat([]byte("x"), size)
			r := httptest.NewRequest(http.MethodPost, "/", &watched{t: t, in: b, body: bytes.NewReader(want)})
			if announced {
				r.ContentLength = int64(size)
			}
			claim := b.claim(r)
			done := claim.release
			got, err := claim.read(httptest.NewRecorder(), r, limit)
			var tooLarge *http.MaxBytesError
			if size > limit {
				if !errors.As(err, &tooLarge) || tooLarge.Limit != limit {
					t.Errorf("reading %d bytes (announced: %t) = %v, want too large", size, announced, err)
				}
			} else if err != nil || !bytes.Equal(got, want) || b.used != cap(got) {
				t.Errorf("reading %d bytes (announced: %t) = %d, %v, with %d held for %d", size, announced, len(got), err, b.used, cap(got))
			}
			if done(); b.used != 0 || len(b.shares) != 0 {
				t.Errorf("after %d bytes (announced: %t) %d are held", size, announced, b.used)
			}
		}
	}
}

// TestQuotaShares checks the limit per address and the total limit.
func TestQuotaShares(t *testing.T) {
	b := newBodyQuota(10, 4)
	claims := map[string]*claim{}
	for i, c := range []struct {
		from string
		n    int
		want error
	}{
		{"10.0.0.1:1", 3, nil}, {"10.0.0.1:2", 2, consensus.ErrBusy}, {"10.0.0.1:3", 1, nil}, {"10.0.0.2:1", 4, nil},
		{"10.0.0.3:1", 3, consensus.ErrBusy}, {"10.0.0.3:2", 2, nil},
	} {
		claims[c.from] = b.claim(&http.Request{RemoteAddr: c.from})
		if err := claims[c.from].add(c.n); !errors.Is(err, c.want) {
			t.Errorf("claim %d = %v, want %v", i, err, c.want)
		}
	}
	for _, c := range claims {
		c.release()
	}
	if b.used != 0 || len(b.shares) != 0 {
		t.Errorf("%d bytes are held of %v after all were released", b.used, b.shares)
	}
}

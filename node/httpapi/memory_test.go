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
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A stalled body has so many bytes, and then no end until the test lets it break off.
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

// flood has the handler read n bodies from one address, each announced with a length of which only sent bytes come, until the
// test ends. It returns when all of them rest or are answered, with how many were refused as busy.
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

// TestFloodOfBodies: one host that announces large bodies and sends a byte of each, or sends all but the end, keeps nobody else
// from asking about files, from withdrawing credentials or from publishing lists; idle announcements do not even stop itself.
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
		{request{path: batches, kind: BatchType, token: w.ownToken}, statuslog.MaxBatchBytes, f.handlers.events.bodies},
	}
	others := func(t *testing.T) {
		var v verdict.Verdict
		read(t, f.send(request{method: http.MethodPost, path: verify, kind: formats.OFDType, body: strings.Repeat("x", MaxFile)}), &v)
		var adopted Adopted
		next := must[[]byte](t)(w.TrustList(currentList(w).List.Number+1, currentList(w).Digest, nil))
		read(t, f.send(request{method: http.MethodPost, path: "/v1/trust-lists", kind: asJSON, body: string(next)}), &adopted)
		_, handle := issue(t, w.operated)
		events := fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`, w.operated.Authority, handle)
		var receipt Receipt
		read(t, f.send(request{method: http.MethodPost, path: batches, kind: asJSON, token: w.operatedToken, body: events}), &receipt)
		huge := request{method: http.MethodPost, path: crls, kind: CRLType, token: w.ownToken, body: string(make([]byte, certs.MaxCRLSize))}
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
			n := k.in.most/k.size + 1
			if busy := f.flood(t, n, k.request, k.size, k.size-1); busy == 0 || busy == n || k.in.held > k.in.most/4 {
				t.Errorf("%s: %d of %d bodies were refused, %d bytes are held; want some, and at most a quarter of %d", k.path, busy, n, k.in.held, k.in.most)
			}
		}
		others(t)
	})
	for _, k := range kinds {
		if k.in.held != 0 || len(k.in.shares) != 0 {
			t.Errorf("%s: %d bytes are held after the answers, of %d addresses", k.path, k.in.held, len(k.in.shares))
		}
	}
}

// A watched body checks at each read that the budget holds all that is there, and the room that is read into.
type watched struct {
	t    *testing.T
	in   *bodyQuota
	body *bytes.Reader
	read int
}

func (w *watched) Read(b []byte) (int, error) {
	if w.in.held < w.read+len(b) {
		w.t.Errorf("%d bytes are held for %d and room for %d", w.in.held, w.read, len(b))
	}
	n, err := w.body.Read(b)
	w.read += n
	return n, err
}

// TestBudgetHolds: a body of any length is read whole within what the budget holds for it, announced or not.
func TestBudgetHolds(t *testing.T) {
	const limit = 1 << 20
	for _, size := range []int{0, 1, firstRoom - 1, firstRoom, firstRoom + 1, 3 * firstRoom, limit - 1, limit, limit + 1} {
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
			} else if err != nil || !bytes.Equal(got, want) || b.held != cap(got) {
				t.Errorf("reading %d bytes (announced: %t) = %d, %v, with %d held for %d", size, announced, len(got), err, b.held, cap(got))
			}
			if done(); b.held != 0 || len(b.shares) != 0 {
				t.Errorf("after %d bytes (announced: %t) %d are held", size, announced, b.held)
			}
		}
	}
}

// TestBudgetShares: one address has its share, all have the whole.
func TestBudgetShares(t *testing.T) {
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
	if b.held != 0 || len(b.shares) != 0 {
		t.Errorf("%d bytes are held of %v after all were released", b.held, b.shares)
	}
}

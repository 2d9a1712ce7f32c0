package route

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
)

// A quotaCheckingBody checks on each read that the quota covers the bytes delivered and the buffer.
type quotaCheckingBody struct {
	t     *testing.T
	quota *BodyQuota
	body  *bytes.Reader
	read  int
}

func (w *quotaCheckingBody) Read(b []byte) (int, error) {
	if w.quota.usedBytes < w.read+len(b) {
		w.t.Errorf("%d bytes are held for %d and room for %d", w.quota.usedBytes, w.read, len(b))
	}

	n, err := w.body.Read(b)
	w.read += n
	return n, err
}

// TestQuotaCoversBody checks that a body of any length, announced or not, is read within its claim.
// On each read, the body fails the test unless the quota covers the buffer.
func TestQuotaCoversBody(t *testing.T) {
	const limit = 1 << 20
	for _, size := range []int{
		0, 1,
		initialBufferBytes - 1, initialBufferBytes, initialBufferBytes + 1, 3 * initialBufferBytes,
		limit - 1, limit, limit + 1,
	} {
		for _, announced := range []bool{true, false} {
			b := NewBodyQuota(4*limit, limit+limit/2+1) // one body and the half that it outgrew
			want := bytes.Repeat([]byte("x"), size)
			body := &quotaCheckingBody{t: t, quota: b, body: bytes.NewReader(want)}
			r := httptest.NewRequest(http.MethodPost, "/", body)
			if announced {
				r.ContentLength = int64(size)
			}

			reservation := b.NewReservation(r)
			done := reservation.Release
			got, err := reservation.readBody(httptest.NewRecorder(), r, limit)
			var tooLarge *http.MaxBytesError
			if size > limit {
				if !errors.As(err, &tooLarge) || tooLarge.Limit != limit {
					t.Errorf("reading %d bytes (announced: %t) = %v, want too large", size, announced, err)
				}
			} else if err != nil {
				t.Errorf("reading %d bytes (announced: %t): %v", size, announced, err)
			} else if !bytes.Equal(got, want) {
				t.Errorf("reading %d bytes (announced: %t) = %d different bytes", size, announced, len(got))
			} else if b.usedBytes != cap(got) {
				t.Errorf("reading %d bytes (announced: %t) reserved %d, want %d", size, announced, b.usedBytes, cap(got))
			}

			done()
			if b.usedBytes != 0 {
				t.Errorf("after %d bytes (announced: %t): usedBytes = %v, want 0", size, announced, b.usedBytes)
			}

			if len(b.bytesByAddress) != 0 {
				t.Errorf("after %d bytes (announced: %t): bytesByAddress = %+v, want none", size, announced, b.bytesByAddress)
			}
		}
	}
}

// TestQuotaShares checks the limit per address and the total limit.
func TestQuotaShares(t *testing.T) {
	const totalBytes, bytesPerAddress = 10, 4

	b := NewBodyQuota(totalBytes, bytesPerAddress)
	reservations := map[string]*Reservation{}
	for i, c := range []struct {
		from string
		size int
		want error
	}{
		{from: "10.0.0.1:1", size: 3, want: nil},
		{from: "10.0.0.1:2", size: 2, want: consensus.ErrBusy},
		{from: "10.0.0.1:3", size: 1, want: nil},
		{from: "10.0.0.2:1", size: 4, want: nil},
		{from: "10.0.0.3:1", size: 3, want: consensus.ErrBusy},
		{from: "10.0.0.3:2", size: 2, want: nil},
	} {
		reservations[c.from] = b.NewReservation(&http.Request{RemoteAddr: c.from})
		if err := reservations[c.from].Reserve(c.size); !errors.Is(err, c.want) {
			t.Errorf("claim %d = %v, want %v", i, err, c.want)
		}
	}

	for _, c := range reservations {
		c.Release()
	}

	if b.usedBytes != 0 || len(b.bytesByAddress) != 0 {
		t.Errorf("%d bytes are held of %v after all were released", b.usedBytes, b.bytesByAddress)
	}
}

func requestFrom(host string) *http.Request { return &http.Request{RemoteAddr: host + ":1"} }

// A slow client is receiving two responses of equal size, and the quota is full when a request
// needs memory.
func TestEviction(t *testing.T) {
	const (
		mib      = 1 << 20
		slowHost = "10.0.0.1"
		newHost  = "10.0.0.2"
	)

	for _, test := range []struct {
		name        string
		heldMiB     int // by the slow client
		age         time.Duration
		host        string
		neededMiB   int
		wantEvicted int // none means that the request is refused
	}{
		{"a small request evicts one response of a larger user", 4, 0, newHost, 1, 1},
		{"a larger request evicts both", 4, 0, newHost, 3, 2},
		{"a burst of large uploads does not displace ordinary files", 4, time.Hour, newHost, 4, 0},
		{"large responses that have just started stay", 6, time.Second, newHost, 6, 0},
		{"slow clients cannot keep the largest files out", 6, time.Minute, newHost, 6, 2},
		{"a client does not evict its own responses", 6, time.Minute, slowHost, 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			quota := NewBodyQuota(test.heldMiB*mib, 100*mib)
			body := make([]byte, test.heldMiB*mib/2)
			bodies := []*HeldBody{
				must(quota.Hold(requestFrom(slowHost), body)),
				must(quota.Hold(requestFrom(slowHost), body)),
			}
			time.Sleep(test.age) // fake time

			err := quota.NewReservation(requestFrom(test.host)).Reserve(test.neededMiB * mib)
			if errors.Is(err, consensus.ErrBusy) != (test.wantEvicted == 0) {
				t.Errorf("%s: Reserve() = %v, want ErrBusy only without an eviction", test.name, err)
			}

			evictedCount := 0
			for _, held := range bodies {
				if held.IsEvicted() {
					evictedCount++
				}
			}

			if evictedCount != test.wantEvicted {
				t.Errorf("%s: %d responses were evicted, want %d", test.name, evictedCount, test.wantEvicted)
			}

			if used, _ := quota.Usage(); used > quota.Limit() {
				t.Errorf("%s: Usage() = %d, want at most %d", test.name, used, quota.Limit())
			}
		})
	}
}

// A batch job sends two uploads from one address. The first is still being verified.
func TestUploadsOfOneAddressTakeTurns(t *testing.T) {
	const share = 1 << 20
	for _, test := range []struct {
		name        string
		size        int
		isAnnounced bool
		copies      int64
		wantWait    bool
	}{
		{"two files that fit together", share / 8, true, 2, false},
		{"two files that do not", share / 4, true, 2, true},
		{"files of unknown length", share / 8, false, 2, true},
		{"small bodies of unknown length", 100, false, 2, false},
		{"small bodies with many copies", 32 << 10, true, 100, false},
		{"bodies that are not files", share / 4, true, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			quota := NewBodyQuota(4*share, share)
			upload := func() *Call {
				c := newCall(strings.NewReader(strings.Repeat("x", test.size)))
				if !test.isAnnounced {
					c.R.ContentLength = -1
				}

				if _, err := c.ReadUpload(quota, share/2, test.copies); err != nil {
					t.Errorf("%s: ReadUpload() = %v, want nil", test.name, err)
				}

				return c
			}

			first := upload()
			secondCh := make(chan *Call, 1)
			go func() { secondCh <- upload() }()

			synctest.Wait()
			if isWaiting := len(secondCh) == 0; isWaiting != test.wantWait {
				t.Errorf("%s: the second upload waits = %t, want %t", test.name, isWaiting, test.wantWait)
			}

			first.Reservation.Release()
			synctest.Wait()
			if len(secondCh) == 0 {
				t.Errorf("%s: the second upload still waits after the first has ended", test.name)
			}

			(<-secondCh).Reservation.Release()
			if len(quota.queues) > 0 {
				t.Errorf("%s: a queue is left after the uploads", test.name)
			}
		})
	}
}

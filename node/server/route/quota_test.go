//go:build integration

package route

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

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

package route

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/trust/progress"
)

// NewProgressWriter returns a writer for a response of any size. The client has WriteTimeout for
// each progress.Step bytes, starting now. The caller must limit the memory that a slow client holds.
func NewProgressWriter(w http.ResponseWriter) io.Writer {
	controller := http.NewResponseController(w)
	restartTimeout := func() {
		_ = controller.SetWriteDeadline(time.Now().Add(WriteTimeout)) // fails only without a real connection
	}
	restartTimeout()
	return progress.NewMeter(restartTimeout).Writer(w)
}

// A HeldBody is a large response body whose memory is charged to a BodyQuota, so that clients may
// take long to read it. Any number of requests can send it at once. When the quota is full, the body
// can be evicted like a slow upload, which aborts all of those requests.
type HeldBody struct {
	body        []byte
	reservation *Reservation
	evictedCtx  context.Context // done after an eviction
}

// Hold charges body to the address of r. It fails like Reservation.Reserve. The caller must release
// the result when no request sends it any more.
func (b *BodyQuota) Hold(r *http.Request, body []byte) (*HeldBody, error) {
	reservation := b.NewReservation(r)
	if err := reservation.Reserve(len(body)); err != nil {
		return nil, err
	}

	evictedCtx, evict := context.WithCancel(context.Background())
	b.mu.Lock()
	defer b.mu.Unlock()

	b.transfers[reservation] = transfer{
		setDeadline: func(time.Time) error { // only an eviction calls it
			evict()
			return nil
		},
		startedAt: time.Now(),
	}
	return &HeldBody{body, reservation, evictedCtx}, nil
}

// IsEvicted reports whether the body has been evicted, and so can no longer be sent.
func (h *HeldBody) IsEvicted() bool { return h.evictedCtx.Err() != nil }

// Release returns the memory to the quota.
func (h *HeldBody) Release() {
	h.reservation.endTransfer()
	h.reservation.Release()
}

// Send writes the body as a 200 response. The client has WriteTimeout for each progress.Step bytes.
func (h *HeldBody) Send(w http.ResponseWriter, contentType string) {
	controller := http.NewResponseController(w)
	abort := func() { _ = controller.SetWriteDeadline(time.Now()) }
	restartTimeout := func() {
		_ = controller.SetWriteDeadline(time.Now().Add(WriteTimeout))
		if h.IsEvicted() { // checked afterwards, because the new deadline may have replaced that of abort
			abort()
		}
	}

	abortedCh := make(chan struct{})
	stop := context.AfterFunc(h.evictedCtx, func() {
		defer close(abortedCh)
		abort()
	})

	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(h.body))) // so that the client notices an eviction
	restartTimeout()
	_, _ = progress.NewMeter(restartTimeout).Writer(w).Write(h.body) // there is no client to report to
	if !stop() {
		<-abortedCh // w must not be used after the handler has returned
	}
}

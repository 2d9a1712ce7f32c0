package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/progress"
)

// MaxFileBytes is the size limit, in bytes, of a file to verify, including any wrapping. The OFD
// format itself allows more.
const MaxFileBytes = photo.MaxBytes

// CodeUploadStalled is the problem code, with status 408, for a body of which less than 64 KiB has
// arrived in ten seconds. That is about 52 kbit/s. A faster body has no overall time limit. The
// request had no effect.
const CodeUploadStalled = "upload-stalled"

// ErrUploadStalled is returned when the body of a request has stopped making progress. It says
// nothing about the content.
var ErrUploadStalled = errors.New("the upload has stalled; check the network and try again")

// maxTransitTime limits the time that a sender allows for the bytes in the buffers of sockets and
// proxies. These hold a few MiB.
const maxTransitTime = time.Minute

// maxStepInterval is how long a response counts as being in transit after each progress.Step bytes.
const maxStepInterval = 10 * time.Second

// A Watchdog times one request by the progress of its body and of its response. It is safe for
// concurrent use.
//
// A sender only sees bytes enter the network's buffers, which may take a long time to drain. So
// after the transport last read from the body, the upload counts as progressing for one second per
// progress.Step bytes sent, up to maxTransitTime.
type Watchdog struct {
	idleTimeout time.Duration
	cancel      context.CancelCauseFunc
	timer       *time.Timer // nil if there is no timeout

	mu                    sync.Mutex
	sentBytes, totalBytes int64
	inTransitUntil        time.Time // of the request body
	lastStepAt            time.Time
}

type watchdogKey struct{}

// WatchRequest returns a context that is cancelled once a request has made no progress for
// idleTimeout. Its cause is ErrUploadStalled if only part of the body was sent, and otherwise
// context.DeadlineExceeded. An idleTimeout of 0 means no timeout. The caller must pass the request
// to TrackUpload and the response to TrackResponse, and call Stop after reading the response.
func WatchRequest(ctx context.Context, idleTimeout time.Duration) (context.Context, *Watchdog) {
	u := &Watchdog{idleTimeout: idleTimeout}
	ctx, _ = progress.WithMeter(ctx, u.recordStep)
	ctx, u.cancel = context.WithCancelCause(context.WithValue(ctx, watchdogKey{}, u))
	if idleTimeout > 0 {
		u.timer = time.AfterFunc(idleTimeout, u.expire)
	}

	return ctx, u
}

// TrackUpload makes the body of r report its progress. It does nothing unless the context of r comes
// from WatchRequest and the body is larger than progress.Step.
func TrackUpload(r *http.Request) {
	u, ok := r.Context().Value(watchdogKey{}).(*Watchdog)
	if !ok || r.ContentLength <= progress.Step {
		return
	}

	meter := progress.FromContext(r.Context())
	r.Body = &trackedBody{r.Body, u, meter, 0, r.ContentLength}
	if getBody := r.GetBody; getBody != nil {
		r.GetBody = func() (io.ReadCloser, error) {
			body, err := getBody()
			return &trackedBody{body, u, meter, 0, r.ContentLength}, err
		}
	}
}

// TrackResponse makes the body of resp report its progress to the timeouts that ctx carries: those
// of WatchRequest and of progress.WithTimeout.
func TrackResponse(ctx context.Context, resp *http.Response) {
	resp.Body = struct {
		io.Reader
		io.Closer
	}{progress.FromContext(ctx).Reader(resp.Body), resp.Body}
}

// IsInTransit reports whether the body may still be on its way, or the response is arriving.
func (u *Watchdog) IsInTransit() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().Before(u.inTransitUntil) || time.Since(u.lastStepAt) < maxStepInterval
}

// Stop cancels the context.
func (u *Watchdog) Stop() {
	u.cancel(nil)
	if u.timer != nil {
		u.timer.Stop()
	}
}

func (u *Watchdog) expire() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sentBytes < u.totalBytes {
		u.cancel(ErrUploadStalled)
	} else {
		u.cancel(context.DeadlineExceeded)
	}
}

func (u *Watchdog) recordUpload(sentBytes, totalBytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()

	transitTime := min(time.Duration(sentBytes)*time.Second/progress.Step, maxTransitTime)
	u.sentBytes = sentBytes
	u.totalBytes = totalBytes
	u.inTransitUntil = time.Now().Add(transitTime)
	u.restartTimer()
}

func (u *Watchdog) recordStep() {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.lastStepAt = time.Now()
	u.restartTimer()
}

// restartTimer does nothing after Stop. The caller holds mu.
func (u *Watchdog) restartTimer() {
	if u.timer != nil && u.timer.Stop() {
		u.timer.Reset(max(time.Until(u.inTransitUntil), 0) + u.idleTimeout)
	}
}

type trackedBody struct {
	io.ReadCloser
	watchdog              *Watchdog
	meter                 *progress.Meter
	sentBytes, totalBytes int64
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.sentBytes += int64(n)
	b.meter.Add(n)
	b.watchdog.recordUpload(b.sentBytes, b.totalBytes)
	return n, err
}

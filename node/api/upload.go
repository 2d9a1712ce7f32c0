package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust/credential/photo"
)

// MaxFileBytes is the size limit, in bytes, of a file to verify, including any wrapping. The OFD
// format itself allows more.
const MaxFileBytes = photo.MaxBytes

// UploadChunkBytes is the number of bytes of a body that must reach a node within ten seconds. Each
// chunk extends the deadline for the next, so a body has no overall time limit. The lowest rate is
// thus about 52 kbit/s.
const UploadChunkBytes = 64 << 10

// CodeUploadStalled is the problem code, with status 408, for a body that arrives more slowly than
// UploadChunkBytes requires. The request had no effect.
const CodeUploadStalled = "upload-stalled"

// ErrUploadStalled is returned when the body of a request has stopped making progress. It says
// nothing about the content.
var ErrUploadStalled = errors.New("the upload has stalled; check the network and try again")

// maxTransitTime limits the time that a sender allows for the bytes in the buffers of sockets and
// proxies. These hold a few MiB.
const maxTransitTime = time.Minute

// An UploadWatchdog limits the time of one request by the progress of its body. It is safe for
// concurrent use.
//
// A sender only sees bytes enter the network's buffers, which may take a long time to drain. So
// after the transport last read from the body, the upload counts as progressing for one second per
// UploadChunkBytes sent, up to maxTransitTime.
type UploadWatchdog struct {
	idleTimeout time.Duration
	cancel      context.CancelCauseFunc
	timer       *time.Timer // nil if there is no timeout

	mu                    sync.Mutex
	sentBytes, totalBytes int64
	inTransitUntil        time.Time
}

type uploadWatchdogKey struct{}

// WatchUpload returns a context that is cancelled once the body has made no progress for
// idleTimeout. Its cause is ErrUploadStalled if only part of the body was sent, and otherwise
// context.DeadlineExceeded. An idleTimeout of 0 means no timeout. The caller must pass the request
// to TrackUpload, and call Stop after reading the response.
func WatchUpload(ctx context.Context, idleTimeout time.Duration) (context.Context, *UploadWatchdog) {
	u := &UploadWatchdog{idleTimeout: idleTimeout}
	ctx, u.cancel = context.WithCancelCause(context.WithValue(ctx, uploadWatchdogKey{}, u))
	if idleTimeout > 0 {
		u.timer = time.AfterFunc(idleTimeout, u.expire)
	}

	return ctx, u
}

// TrackUpload makes the body of r report its progress. It does nothing, and returns false, unless
// the context of r comes from WatchUpload and the body is larger than UploadChunkBytes.
func TrackUpload(r *http.Request) bool {
	u, ok := r.Context().Value(uploadWatchdogKey{}).(*UploadWatchdog)
	if !ok || r.ContentLength <= UploadChunkBytes {
		return false
	}

	r.Body = &trackedBody{r.Body, u, 0, r.ContentLength}
	if getBody := r.GetBody; getBody != nil {
		r.GetBody = func() (io.ReadCloser, error) {
			body, err := getBody()
			return &trackedBody{body, u, 0, r.ContentLength}, err
		}
	}

	return true
}

// IsInTransit reports whether the body may still be on its way.
func (u *UploadWatchdog) IsInTransit() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().Before(u.inTransitUntil)
}

// Stop cancels the context.
func (u *UploadWatchdog) Stop() {
	u.cancel(nil)
	if u.timer != nil {
		u.timer.Stop()
	}
}

func (u *UploadWatchdog) expire() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sentBytes < u.totalBytes {
		u.cancel(ErrUploadStalled)
	} else {
		u.cancel(context.DeadlineExceeded)
	}
}

func (u *UploadWatchdog) recordProgress(sentBytes, totalBytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()

	transitTime := min(time.Duration(sentBytes)*time.Second/UploadChunkBytes, maxTransitTime)
	u.sentBytes = sentBytes
	u.totalBytes = totalBytes
	u.inTransitUntil = time.Now().Add(transitTime)
	if u.timer != nil && u.timer.Stop() { // do not restart the timer after Stop
		u.timer.Reset(transitTime + u.idleTimeout)
	}
}

type trackedBody struct {
	io.ReadCloser
	watchdog              *UploadWatchdog
	sentBytes, totalBytes int64
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.sentBytes += int64(n)
	b.watchdog.recordProgress(b.sentBytes, b.totalBytes)
	return n, err
}

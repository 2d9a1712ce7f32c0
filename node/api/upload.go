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

// MaxFile is the size limit, in bytes, of a file to verify, including any wrapping. The OFD format
// itself allows more.
const MaxFile = photo.MaxBytes

// UploadChunk is the number of bytes of a body that must reach a node within ten seconds. Each
// chunk earns the time for the next, so a body has no time limit of its own. The lowest rate is
// thus about 52 kbit/s.
const UploadChunk = 64 << 10

// UploadStalled is the code of the problem, with status 408, for a body that arrives more slowly.
// The request had no effect.
const UploadStalled = "upload-stalled"

// ErrStalled is returned when the body of a request has stopped moving. It says nothing about the
// content.
var ErrStalled = errors.New("the upload has stalled; check the network and try again")

// maxInTransit limits the time that a sender allows for the bytes in the buffers of sockets and
// proxies. These hold a few MiB.
const maxInTransit = time.Minute

// An Upload limits the time of one request by the progress of its body. It is safe for concurrent use.
//
// A sender only sees bytes enter the buffers of the network, which may take long to drain. So the
// body counts as moving for one second per UploadChunk that was sent, up to maxInTransit, after the
// transport last took some of it.
type Upload struct {
	limit  time.Duration
	cancel context.CancelCauseFunc
	timer  *time.Timer // nil without a limit

	mu          sync.Mutex
	sent, size  int64
	movingUntil time.Time
}

type uploadKey struct{}

// WatchUpload returns a context that ends once limit has passed in which the body did not move. Its
// cause is ErrStalled if only a part of the body was sent, and otherwise context.DeadlineExceeded.
// A limit of 0 means none. The caller must pass the request to TrackUpload, and call Stop after
// reading the response.
func WatchUpload(ctx context.Context, limit time.Duration) (context.Context, *Upload) {
	u := &Upload{limit: limit}
	ctx, u.cancel = context.WithCancelCause(context.WithValue(ctx, uploadKey{}, u))
	if limit > 0 {
		u.timer = time.AfterFunc(limit, u.expire)
	}

	return ctx, u
}

// TrackUpload makes the body of r report its progress. It does nothing, and returns false, unless
// the context of r comes from WatchUpload and the body is larger than UploadChunk.
func TrackUpload(r *http.Request) bool {
	u, ok := r.Context().Value(uploadKey{}).(*Upload)
	if !ok || r.ContentLength <= UploadChunk {
		return false
	}

	r.Body = &trackedBody{r.Body, u, 0, r.ContentLength}
	if again := r.GetBody; again != nil {
		r.GetBody = func() (io.ReadCloser, error) {
			body, err := again()
			return &trackedBody{body, u, 0, r.ContentLength}, err
		}
	}

	return true
}

// Moving reports whether the body may still be on its way.
func (u *Upload) Moving() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().Before(u.movingUntil)
}

// Stop ends the context.
func (u *Upload) Stop() {
	u.cancel(nil)
	if u.timer != nil {
		u.timer.Stop()
	}
}

func (u *Upload) expire() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sent < u.size {
		u.cancel(ErrStalled)
	} else {
		u.cancel(context.DeadlineExceeded)
	}
}

func (u *Upload) moved(sent, size int64) {
	u.mu.Lock()
	defer u.mu.Unlock()

	inTransit := min(time.Duration(sent)*time.Second/UploadChunk, maxInTransit)
	u.sent = sent
	u.size = size
	u.movingUntil = time.Now().Add(inTransit)
	if u.timer != nil && u.timer.Stop() { // not after Stop
		u.timer.Reset(inTransit + u.limit)
	}
}

type trackedBody struct {
	io.ReadCloser
	upload     *Upload
	sent, size int64
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.sent += int64(n)
	b.upload.moved(b.sent, b.size)
	return n, err
}

package httpapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/access/login"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A call is one HTTP request and its response, as a handler sees them.
type call struct {
	w         http.ResponseWriter
	r         *http.Request
	log       *slog.Logger
	usage     *Usage
	tokens    access.Authenticator
	principal access.Principal // zero unless a policy has checked a token
	claim     *claim           // memory of the body, released when the handler returns; nil if none was claimed
	trail     *trail           // nil without an audit log
}

// serve authorizes the call, runs its handler, and turns an error into a problem response.
func (c *call) serve(rt *route) {
	defer func() {
		if c.claim != nil {
			c.claim.release()
		}
	}()
	err := loginError(c.r)
	if err == nil {
		err = rt.auth(c)
	}
	if err == nil {
		err = c.trail.begin()
	}
	if err == nil {
		err = rt.handle(c)
	}
	if err != nil {
		problem := loggedProblem(c.log, rt.pattern, err)
		c.usage.failed(problem.Status)
		c.trail.note("problem", problem.Code)
		writeProblem(c.w, c.r, problem)
	}
}

// readBody reads a body of at most limit bytes and charges it to quota. It returns consensus.ErrBusy if the quota is exhausted.
// quota may be nil if limit is small or only operators can reach the route. A handler calls readBody at most once.
func (c *call) readBody(quota *bodyQuota, limit int64) ([]byte, error) {
	if quota == nil {
		body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, limit))
		return body, readError(err)
	}
	c.claim = quota.claim(c.r)
	return c.claim.read(c.w, c.r, limit)
}

// readJSON is readBody followed by strict decoding into v.
func (c *call) readJSON(quota *bodyQuota, limit int64, v any) error {
	body, err := c.readBody(quota, limit)
	if err != nil {
		return err
	}
	if err := strictjson.Unmarshal(body, v); err != nil {
		return malformed("", err)
	}
	c.trail.noteBody(v)
	return nil
}

// readError reports an error from reading a body as the client's fault. It returns nil for nil.
func readError(err error) error {
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge || err == nil || errors.Is(err, login.ErrBody) {
		return err
	}
	return trust.Refuse(trust.Malformed, "the body was truncated or arrived too slowly")
}

func (c *call) mediaType() string {
	kind, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	return kind
}

// proposing returns a context that limits the wait for the cluster to commit a write.
func (c *call) proposing() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.r.Context(), proposeTimeout)
}

// write sends a 200 response. It always returns nil: after a failed write there is no client to report to.
func (c *call) write(contentType string, body []byte) error {
	c.w.Header().Set("Content-Type", contentType)
	_, _ = c.w.Write(body)
	return nil
}

func (c *call) writeJSON(v any) error {
	c.trail.noteBody(v)
	body, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}
	return c.write(jsonType, body)
}

// writePrivateJSON is writeJSON for a response that caches must not store.
func (c *call) writePrivateJSON(v any) error {
	c.w.Header().Set("Cache-Control", "no-store")
	return c.writeJSON(v)
}

// notModified sets the entity tag. If the client already has that version, it sends 304 and returns true.
func (c *call) notModified(version string) bool {
	tag := `"` + version + `"`
	c.w.Header().Set("ETag", tag)
	if c.r.Header.Get("If-None-Match") != tag {
		return false
	}
	c.w.WriteHeader(http.StatusNotModified)
	return true
}

// A downloadWriter renews the write deadline for every write, so that a large response may take long but a stalled client may not.
type downloadWriter struct {
	w http.ResponseWriter
	n int64 // bytes written
}

func (d *downloadWriter) Write(b []byte) (int, error) {
	if err := ifSupported(http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(writeTimeout))); err != nil {
		return 0, err
	}
	n, err := d.w.Write(b)
	d.n += int64(n)
	return n, err
}

// ifSupported ignores http.ErrNotSupported, which an http.ResponseController returns if there is no real connection.
func ifSupported(err error) error {
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}
	return err
}

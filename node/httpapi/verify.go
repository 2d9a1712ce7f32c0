package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/access/fairqueue"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Time limits of one verification, in addition to its work budget.
const (
	maxWaiting = 10 * time.Second // for a file to get a slot
	maxJudging = 5 * time.Second  // for one core-second of work on a busy machine
)

// A Verifier judges credentials against one state of a registry.
type Verifier struct {
	View        *registry.View
	Status      registry.StatusReader
	SubjectKeys registry.SubjectKeys // may be nil
	Now         func() trust.Time

	health    Health  // may be nil
	records   Records // may be nil
	requester string  // the authority to name in records of use, if any
	usage     *Usage
	trail     *trail // may be nil
}

// conclude returns the verdict on c, or on the error from parsing it. Every verdict of the API is made, recorded and counted here.
func (v *Verifier) conclude(in verdict.Input, c *credential.Credential, parseErr error) (out *verdict.Verdict) {
	start, format := time.Now(), "none"
	in.Now, in.SubjectKeys = v.Now(), v.SubjectKeys
	in.ClockInDoubt = v.health != nil && v.health.ClockInDoubt()
	if parseErr != nil {
		out = verdict.Unreadable(v.View, parseErr, in)
	} else {
		out = verdict.Judge(v.View, v.Status, c, in)
		if c != nil {
			format = c.Format
		}
		if v.records != nil {
			v.records.Judged(out, v.requester)
		}
	}
	v.trail.judged(c, out)
	v.usage.judged(out.Result, format, time.Since(start))
	return out
}

// verifyHandler verifies credentials, singly and in batches.
type verifyHandler struct {
	source   source
	base     Verifier // copied and completed for each request
	signer   receiptSigner
	gate     *access.Gate
	stopping context.Context
	bodies   *bodyQuota
	files    *fairqueue.Queue // limits the files being judged; text credentials never wait
	batches  *slots
	cores    chan struct{} // limits the chunks of batches being judged, so that single requests soon find a free core
}

func (h *verifyHandler) single(c *call) error {
	v, err := h.answer(c)
	if err != nil {
		return err
	}
	body, err := marshalVerdict(v)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	return c.write(jsonType, body)
}

// answer reads a request about one credential and returns the verdict.
func (h *verifyHandler) answer(c *call) (*verdict.Verdict, error) {
	in, err := h.readRequest(c)
	var parseErr error
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok { // gets a verdict, because the person at the counter needs its advice
		parseErr = trust.Refuse(trust.TooLarge, "more than %d bytes", large.Limit)
	} else if err != nil {
		return nil, err
	}
	return h.judge(c, in, parseErr)
}

// judge parses the credential, unless parseErr is already set, and returns the verdict. It stops work if the client disconnects.
func (h *verifyHandler) judge(c *call, in verdict.Request, parseErr error) (*verdict.Verdict, error) {
	return h.judgeFor(c.r, c.trail, requester(c), in, parseErr)
}

func (h *verifyHandler) judgeFor(r *http.Request, t *trail, requester string, in verdict.Request, parseErr error) (*verdict.Verdict, error) {
	if err := h.source.await(r.Context(), in.Consistency, in.Index); err != nil {
		return nil, err
	}
	if formats.IsFile(in.Credential) {
		if err := h.awaitFileSlot(r); err != nil {
			return nil, err
		}
		defer h.files.Release()
	}
	ctx, cancel := context.WithTimeout(r.Context(), maxJudging)
	defer cancel()
	work := budget.New(verdict.MaxWork, ctx.Done())
	var parsed *credential.Credential
	if parseErr == nil {
		parsed, parseErr = formats.ReadAs(in.Credential, in.As, work)
	}
	reading := h.source.Reading()
	defer reading.Close()
	v := h.verifier(reading, requester, t)
	return v.conclude(verdict.Input{Request: in, Budget: work}, parsed, parseErr), nil
}

func (h *verifyHandler) verifier(reading *consensus.Reading, requester string, t *trail) Verifier {
	v := h.base
	v.View, v.Status, v.requester, v.trail = reading.View, reading, requester, t
	return v
}

// requester returns the authority whose token accompanies the call, or "". Verification needs no token, so a wrong one is ignored.
func requester(c *call) string {
	if bearerToken(c.r) == "" || askersOnly(c) != nil {
		return ""
	}
	return c.principal.Asker()
}

func (h *verifyHandler) awaitFileSlot(r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), maxWaiting)
	defer cancel()
	err := h.files.Acquire(ctx, clientPrefix(r.RemoteAddr))
	if err != nil && r.Context().Err() == nil {
		return fmt.Errorf("%w: other files are being judged", consensus.ErrBusy)
	}
	return err
}

var smallBodies = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// readRequest reads and parses the request. Small bodies use pooled buffers and bypass the quota, so that files cannot crowd them out.
func (h *verifyHandler) readRequest(c *call) (verdict.Request, error) {
	contentType, query := c.r.Header.Get("Content-Type"), c.r.URL.RawQuery
	if c.r.ContentLength >= 0 && c.r.ContentLength <= maxCredential {
		body := smallBodies.Get().(*bytes.Buffer)
		body.Reset()
		defer smallBodies.Put(body)
		if _, err := body.ReadFrom(http.MaxBytesReader(c.w, c.r.Body, maxCredential)); err != nil {
			return verdict.Request{}, readError(err)
		}
		return readVerify(contentType, query, body.Bytes())
	}
	body, err := c.readBody(h.bodies, MaxFile+maxFormFrame)
	if err == nil {
		err = c.claim.add(len(body)) // the body and the request's copy of it coexist during parsing
	}
	if err != nil {
		return verdict.Request{}, err
	}
	defer c.claim.drop(len(body))
	return readVerify(contentType, query, body)
}

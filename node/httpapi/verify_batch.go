package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/ndjson"
	"github.com/hutong-project/hutong/trust/credential/formats"
)

// LinesType is the media type of questions and answers of which one stands on each line.
const LinesType = "application/x-ndjson"

const routeBatch = "POST /v1/verify/batch"

// maxBatches is how many batches of credentials are answered at a time, a quarter of them to one address: each holds up to
// two megabytes.
const maxBatches = 64

// lastWord is how long a client has to take what is still said to it when the node ends the batch.
const lastWord = time.Second

// verifyBatch answers one credential a line, in order, while they come.
func (s *Server) verifyBatch(w http.ResponseWriter, r *http.Request) {
	asked, err := readBatch(r)
	if err != nil {
		fail(w, s.cfg.Logger, routeBatch, err)
		return
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	place := s.verifying.acquire(r.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if place == nil {
		fail(w, s.cfg.Logger, routeBatch, fmt.Errorf("%w: other batches of credentials are being answered", consensus.ErrBusy))
		return
	}
	defer s.verifying.release(place)
	asked.asker = s.asker(r)
	d := &dialogue{w: w, body: r.Body, control: http.NewResponseController(w), times: s.times, ctx: ctx, cancel: cancel}
	d.delivered = func(lines int) { s.verifying.delivered(place, lines) }
	stop := context.AfterFunc(ctx, d.hurry)
	defer stop() // before cancel: a connection whose dialogue ended well goes on
	unwatch := context.AfterFunc(s.stopping, func() { cancel(consensus.ErrClosed) })
	defer unwatch()
	_ = d.control.EnableFullDuplex() // answers go out while questions come in; where that is not to be had, a test has both whole
	w.Header().Set("Content-Type", LinesType)
	if err := ndjson.Process(ctx, d, d, s.lineJudge(asked, r)); err != nil {
		s.cfg.Logger.Debug("a batch broke off", "route", routeBatch, "error", err)
	}
}

// lineJudge judges the lines that come with r by this node's registry: no more parts at a time than there are cores, whoever
// sent them, so that single questions find one free soon.
func (s *Server) lineJudge(asked Verify, r *http.Request) *LineJudge {
	return &LineJudge{
		Asked: asked, Conclude: s.conclude, Logger: s.cfg.Logger,
		Leave: func(ctx context.Context, n int) error { return s.cfg.Gate.Wait(ctx, r, n) },
		Moment: func(ctx context.Context) Moment {
			err := s.await(ctx, asked.wish) // before the turn: others judge meanwhile
			s.judging <- struct{}{}
			if err != nil {
				return Moment{Err: err, Close: func() { <-s.judging }}
			}
			reading := s.cfg.Reader.Reading()
			return Moment{View: reading.View, Status: reading, Close: func() { _ = reading.Close(); <-s.judging }}
		},
	}
}

// errFile is returned for a body that is no text of lines.
var errFile = errors.New("a file in place of lines")

// readBatch reads what is asked about all lines.
func readBatch(r *http.Request) (asked Verify, err error) {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch kind {
	case "", LinesType, BundleType, "application/json", formats.TextType, "application/x-www-form-urlencoded": // the last is what curl says when nobody tells it
	default:
		return asked, errFile
	}
	return asked, asked.readQuery(r.URL.RawQuery)
}

// A dialogue is the body of a request that is read while it is answered. It may last for as long as both sides go on: the
// next line has the time that an answer has to begin, a line that began has the time of a whole request, and each part of the
// answer that of a whole answer. Time in which the client waits for the node does not count.
type dialogue struct {
	w         http.ResponseWriter
	body      io.Reader
	control   *http.ResponseController
	times     times
	ctx       context.Context
	cancel    context.CancelCauseFunc
	delivered func(lines int) // called after each successful write

	within bool          // a line has begun; owned by Read
	spent  time.Duration // waiting for the rest of it; owned by Read
}

// hurry ends waiting for the client: the node stops, the place is another's, or nobody takes the answers.
func (d *dialogue) hurry() {
	_ = d.control.SetReadDeadline(time.Now())
	_ = d.control.SetWriteDeadline(time.Now().Add(lastWord))
}

func (d *dialogue) Read(b []byte) (int, error) {
	left := d.times.write
	if d.within {
		left = d.times.read - d.spent
	}
	begin := time.Now()
	_ = d.control.SetReadDeadline(begin.Add(left))
	if d.ctx.Err() != nil { // after the deadline was set, so that hurry's stands where both are at it
		return 0, context.Cause(d.ctx)
	}
	n, err := d.body.Read(b)
	if last := bytes.LastIndexByte(b[:n], '\n'); last >= 0 {
		d.within, d.spent = last < n-1, 0
	} else {
		d.within = d.within || n > 0
		d.spent += time.Since(begin)
	}
	if err == io.EOF {
		_ = d.control.SetReadDeadline(time.Time{}) // from now on it would only look as if the client had gone
	} else if err != nil && d.ctx.Err() != nil {
		err = context.Cause(d.ctx) // hurry made it end
	}
	return n, err
}

func (d *dialogue) Write(b []byte) (int, error) {
	_ = d.control.SetWriteDeadline(time.Now().Add(d.times.write))
	if d.ctx.Err() != nil {
		_ = d.control.SetWriteDeadline(time.Now().Add(lastWord))
	}
	n, err := d.w.Write(b)
	if err == nil {
		if err = d.control.Flush(); errors.Is(err, http.ErrNotSupported) {
			err = nil
		}
	}
	if err != nil {
		d.cancel(err)
		return n, err
	}
	d.delivered(bytes.Count(b, []byte("\n")))
	return n, nil
}

package verify

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"runtime/debug"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify/ndjson"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// VerifyLines does the work of POST /v1/verify/batch without a server: it reads one credential per
// line from in and writes one LineResponse per line to out. defaults applies to lines that do not
// override it. The error is that of writing to out.
func (v Verifier) VerifyLines(ctx context.Context, defaults verdict.Request, in io.Reader, out io.Writer) error {
	return ndjson.Process(ctx, in, out, &lineHandler{
		defaults: defaults,
		log:      slog.New(slog.DiscardHandler),
		admit:    func(context.Context, int) error { return nil },
		open:     func(context.Context) (Verifier, func(), error) { return v, func() {}, nil },
	})
}

// A lineHandler is the ndjson.Handler of one batch.
type lineHandler struct {
	defaults verdict.Request
	log      *slog.Logger
	route    string
	admit    func(ctx context.Context, lines int) error
	// open returns the Verifier for one chunk of lines. done must be called afterwards, even after
	// an error.
	open func(ctx context.Context) (v Verifier, done func(), err error)
}

func (h *lineHandler) Admit(ctx context.Context, lines int) error { return h.admit(ctx, lines) }

func (h *lineHandler) End(number uint64, err error, out []byte) []byte {
	switch {
	case errors.Is(err, consensus.ErrClosed), errors.Is(err, consensus.ErrBusy):
		// the node is stopping, or the batch was evicted
	case errors.Is(err, ndjson.ErrEndless):
		err = trust.Refuse(trust.TooLarge, "the line does not end within %d bytes", ndjson.MaxSkipped)
	default:
		err = trust.Refuse(trust.Malformed, "the body was truncated or paused for too long")
	}

	cause := route.LoggedProblem(h.log, h.route, err)

	// a Problem always encodes
	text, _ := strictjson.Marshal(api.LineResponse{Line: number, Error: &cause, Aborted: true})
	return append(append(out, text...), '\n')
}

// Handle judges a chunk of lines against one state of the registry and verifies their signatures
// together.
func (h *lineHandler) Handle(ctx context.Context, lines []ndjson.Line, out []byte) []byte {
	verifier, done, openErr := h.open(ctx)
	defer done()

	parsed := make([]parsedLine, len(lines))
	credentials := make([]*credential.Credential, len(lines))
	signatures := make([]verdict.SignatureResult, len(lines))
	for i := range lines {
		l := &parsed[i]
		l.err = route.ErrInternal // remains if parse panics
		h.guard(func() { credentials[i], l.err = l.parse(&lines[i], h.defaults) })
	}

	h.guard(func() { verdict.VerifySignatures(verifier.View, credentials, signatures) })
	for i := range parsed {
		// the client is gone; after a shutdown it still gets these lines
		if errors.Is(context.Cause(ctx), context.Canceled) {
			break
		}

		l := &parsed[i]
		l.in.Signature = signatures[i]
		var v *verdict.Verdict
		problem := route.ErrInternal.Problem // remains if Conclude panics
		switch {
		case l.err != nil:
			problem = route.LoggedProblem(h.log, h.route, l.err)
		case openErr != nil:
			problem = route.LoggedProblem(h.log, h.route, openErr)
		default:
			h.guard(func() { v = verifier.Conclude(l.in, credentials[i], l.parseErr) })
		}

		out = appendResponse(out, lines[i].Number, &l.id, v, problem)
	}

	return out
}

// guard runs f and logs a panic, which then fails only one line. net/http does not recover panics
// in these goroutines.
func (h *lineHandler) guard(f func()) {
	defer func() {
		if v := recover(); v != nil {
			h.log.Error("judging a line: panic", "panic", v, "stack", string(debug.Stack()))
		}
	}()
	f()
}

type parsedLine struct {
	in       verdict.Input
	id       strictjson.Value
	err      error // the line is not a valid request; the response is a problem
	parseErr error // its credential is unreadable; the response is a verdict
}

func (l *parsedLine) parse(line *ndjson.Line, defaults verdict.Request) (c *credential.Credential, err error) {
	l.in.Budget = budget.New(verdict.MaxWork, nil) // text is cheap, so Handle stops only between lines
	if line.TooLong {
		l.in.Request = defaults
		l.parseErr = trust.Refuse(trust.TooLarge, "the line has more than %d bytes", ndjson.MaxLine)
		return nil, nil
	}

	l.in.Request, l.id, err = readLine(line.Text, defaults)
	if err != nil {
		return nil, err
	}

	c, l.parseErr = formats.ReadAs(l.in.Credential, l.in.As, l.in.Budget)
	return c, nil
}

package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/ndjson"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A LineJudge judges the lines of a batch together: against one moment of the registry, their signatures verified in
// batches. It is a ndjson.Judge for a node, and for who has a copy of the registry only. All fields are needed.
type LineJudge struct {
	Asked  Verify                                           // about every line that does not say otherwise
	Leave  func(ctx context.Context, credentials int) error // returns when so many more may be asked about
	Moment func(ctx context.Context) Moment
	// Conclude reaches the verdict on one credential, or on what could not be read as one.
	Conclude func(*Asked) *verdict.Verdict
	Logger   *slog.Logger
}

// A Moment is one state of a registry, or says why there is none. Close is called once in either case, when the lines are
// answered.
type Moment struct {
	Err    error
	View   *registry.View
	Status registry.StatusReader
	Close  func()
}

var _ ndjson.Handler = (*LineJudge)(nil)

// Admit is ndjson.Judge.Admit.
func (j *LineJudge) Admit(ctx context.Context, n int) error { return j.Leave(ctx, n) }

// errBrokeOff is the answer to a line that came in part, or not in time.
var errBrokeOff = trust.Refuse(trust.Malformed, "the body broke off, or paused for too long")

// End is ndjson.Judge.End.
func (j *LineJudge) End(number uint64, err error, answers []byte) []byte {
	switch {
	case errors.Is(err, consensus.ErrClosed), errors.Is(err, consensus.ErrBusy): // the node stops; the place is another's
	case errors.Is(err, ndjson.ErrEndless):
		err = trust.Refuse(trust.TooLarge, "the line has more than %d bytes, and no end", ndjson.MaxSkipped)
	default:
		err = errBrokeOff
	}
	return appendAnswer(answers, number, &strictjson.Value{}, nil, j.problem(err))
}

// Judge is ndjson.Judge.Judge.
func (j *LineJudge) Judge(ctx context.Context, asked []ndjson.Line, answers []byte) []byte {
	moment := j.Moment(ctx)
	defer moment.Close()
	questions := make([]asking, len(asked))
	credentials, signatures := make([]*credential.Credential, len(asked)), make([]verdict.Signature, len(asked))
	for i := range asked {
		q := &questions[i]
		q.Budget = budget.New(verdict.MaxWork, nil) // a text costs little: what was begun is answered
		j.guard(func() { q.read(&asked[i], j.Asked) })
		if q.err == nil {
			q.err = moment.Err
		}
		credentials[i] = q.Credential
	}
	j.guard(func() { verdict.VerifyTogether(moment.View, credentials, signatures) })
	for i := range questions {
		q := &questions[i]
		q.Question, q.View, q.Status, q.Signature = &q.in, moment.View, moment.Status, signatures[i]
		var v *verdict.Verdict
		p := problemInside
		if q.err != nil {
			p = j.problem(q.err)
		} else if q.whole {
			j.guard(func() { v = j.Conclude(&q.Asked) })
		}
		answers = appendAnswer(answers, asked[i].Number, &q.id, v, p)
	}
	return answers
}

// An asking is one line while it is judged.
type asking struct {
	Asked
	in    Verify
	id    strictjson.Value
	err   error // why there is no question
	whole bool  // it was read to the end
}

func (q *asking) read(line *ndjson.Line, asked Verify) {
	if line.TooLong {
		q.in, q.Unread, q.whole = asked, trust.Refuse(trust.TooLarge, "the line has more than %d bytes", ndjson.MaxLine), true
		return
	}
	if q.in, q.id, q.err = readLine(line.Text, asked); q.err == nil {
		q.Credential, q.Unread = formats.Read(q.in.Credential, q.Budget)
	}
	q.whole = true
}

// guard runs f. A panic is logged, and costs the one line: these goroutines are not the server's, which would see to that.
func (j *LineJudge) guard(f func()) {
	defer func() {
		if v := recover(); v != nil {
			j.Logger.Error("judging a line: panic", "panic", v, "stack", string(debug.Stack()))
		}
	}()
	f()
}

// problem returns the answer for err, and logs it when nobody else would learn of it.
func (j *LineJudge) problem(err error) Problem {
	p, unexpected := problemOf(err)
	if unexpected {
		j.Logger.Error("answering a line", "route", routeBatch, "error", err)
	}
	return p
}

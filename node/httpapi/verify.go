package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Verify is the JSON form of the question. Under any media type but application/json and multipart/form-data the body is the credential
// alone, or what it was handed on in (package formats), and the rest stands in the query: validAt, acceptStale=true,
// disclose=true, nonce, audience, consistency=linearizable, index=7. So it is, too, where the JSON is the answer of a sharing interface. In
// multipart/form-data each is a part of its name.
type Verify struct {
	Credential  string     `json:"credential"`           // the text that the QR code holds, an SD-JWT, or a file, in JSON as base64
	ValidAt     trust.Time `json:"validAt,omitzero"`     // default: now
	AcceptStale bool       `json:"acceptStale,omitzero"` // let data past its time, but within grace, pass
	Disclose    bool       `json:"disclose,omitzero"`    // tell the face claims too
	Nonce       string     `json:"nonce,omitzero"`       // that the holder was given; his proof must name it
	Audience    string     `json:"audience,omitzero"`    // who the holder was told to prove it to
	Consistency string     `json:"consistency,omitzero"` // local (default) or linearizable
	Index       uint64     `json:"index,omitzero"`       // of a receipt that the registry must hold

	wish   wish
	asker  string // for the record of use
	unread error  // why there is no Credential, though one was sent
}

const routeVerify = "POST /v1/verify"

func (s *Server) verify(w http.ResponseWriter, r *http.Request) {
	in, done, err := s.question(w, r)
	defer done()
	if large := new(http.MaxBytesError); errors.As(err, &large) { // what is too large is no bad request: somebody has to be told what to do
		in, err = Verify{unread: trust.Refuse(trust.TooLarge, "more than %d bytes", large.Limit)}, nil
	}
	if err != nil {
		fail(w, s.cfg.Logger, routeVerify, err)
		return
	}
	in.asker = s.asker(r)
	verdict, err := s.judge(r, in)
	if err != nil {
		fail(w, s.cfg.Logger, routeVerify, err)
		return
	}
	answer, err := marshalVerdict(verdict)
	if err != nil {
		fail(w, s.cfg.Logger, routeVerify, err)
		return
	}
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Content-Length", strconv.Itoa(len(answer)))
	_, _ = w.Write(answer)
}

// Limits of the time of one question, beside that of its work.
const (
	maxWaiting = 10 * time.Second // for a place among the files
	maxJudging = 5 * time.Second  // from there on: work that one core does in a second, on a busy machine
)

// judge reaches a verdict on what r asks. The work ends when nobody waits for the answer any more.
func (s *Server) judge(r *http.Request, in Verify) (*verdict.Verdict, error) {
	if err := s.await(r.Context(), in.wish); err != nil {
		return nil, err
	}
	if in.unread != nil {
		reading := s.cfg.Reader.Reading()
		defer reading.Close()
		return s.conclude(&Asked{Question: &in, View: reading.View, Unread: in.unread}), nil
	}
	if formats.IsFile(in.Credential) {
		if err := s.takeTurn(r); err != nil {
			return nil, err
		}
		defer s.files.leave()
	}
	ctx, cancel := context.WithTimeout(r.Context(), maxJudging)
	defer cancel()
	work := budget.New(verdict.MaxWork, ctx.Done())
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	c, unread := formats.Read(in.Credential, work)
	return s.conclude(&Asked{Question: &in, View: reading.View, Status: reading, Credential: c, Unread: unread, Budget: work}), nil
}

// takeTurn waits for a place among the files.
func (s *Server) takeTurn(r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), maxWaiting)
	defer cancel()
	err := s.files.enter(ctx, callerOf(r.RemoteAddr))
	if err != nil && r.Context().Err() == nil {
		return fmt.Errorf("%w: other files are being judged", consensus.ErrBusy)
	}
	return err
}

// An Asked is one credential that was asked about, as it was read, and the moment of the registry to judge it by.
type Asked struct {
	Question   *Verify
	View       *registry.View
	Status     registry.StatusReader
	Credential *credential.Credential
	Unread     error             // why there is no Credential
	Signature  verdict.Signature // where it was verified with others
	Budget     *budget.Budget    // what the credential was read with
}

// conclude reaches the verdict on one credential. Every verdict of this interface passes here, whatever route asked for it.
func (s *Server) conclude(a *Asked) *verdict.Verdict {
	now, in := s.now(), a.Question
	q := verdict.Input{
		SubjectKeys: s.cfg.SubjectKeys, Now: now, ValidAt: in.ValidAt, AcceptStale: in.AcceptStale, Disclose: in.Disclose, Nonce: in.Nonce, Audience: in.Audience,
		Signature: a.Signature, Budget: a.Budget,
	}
	q.ClockInDoubt = behind(a.View, now)
	var v *verdict.Verdict
	if a.Unread != nil {
		v = verdict.Unreadable(a.View, a.Unread, q)
	} else {
		v = s.noted(verdict.Judge(a.View, a.Status, a.Credential, q), in.asker)
	}
	s.cfg.Verdicts.count(v.Result)
	return v
}

// bodies holds buffers for credentials: what is kept of one is copied out of it.
var bodies = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// question reads what is asked. done is to be called when the answer is written.
func (s *Server) question(w http.ResponseWriter, r *http.Request) (in Verify, done func(), err error) {
	if r.ContentLength >= 0 && r.ContentLength <= maxCredential {
		in, err = shortQuestion(w, r)
		return in, func() {}, err
	}
	held := s.questions.claim(r)
	body, err := held.read(w, r, MaxFile+maxFormFrame)
	if err == nil {
		err = held.add(len(body))
	}
	if err == nil {
		in, err = readVerify(r.Header.Get("Content-Type"), r.URL.RawQuery, body)
		held.drop(len(body)) // the question has a copy; only that is kept
	}
	return in, held.release, err
}

func shortQuestion(w http.ResponseWriter, r *http.Request) (Verify, error) {
	body := bodies.Get().(*bytes.Buffer)
	body.Reset()
	defer bodies.Put(body)
	if _, err := body.ReadFrom(http.MaxBytesReader(w, r.Body, maxCredential)); err != nil {
		return Verify{}, readError(err)
	}
	return readVerify(r.Header.Get("Content-Type"), r.URL.RawQuery, body.Bytes())
}

var errParameters = trust.Refuse(trust.Malformed, "parameters stand in the body, or in the query beside a body that is the credential alone")

// readVerify reads the question in any form. The body may be used again afterwards. The media type tells JSON and forms from a credential
// alone; what that is its own bytes say, as programs often call a file something else.
func readVerify(contentType, rawQuery string, body []byte) (in Verify, err error) {
	kind, boundary := contentType, ""
	if kind != formats.TextType {
		var params map[string]string
		kind, params, _ = mime.ParseMediaType(contentType)
		boundary = params["boundary"]
	}
	switch kind {
	case formType:
		if rawQuery != "" {
			return in, errParameters
		}
		return readForm(body, boundary)
	case "application/json":
		err := strictjson.Unmarshal(body, &in)
		if err != nil && formats.IsSharingResponse(body) {
			in = Verify{}
			break // it is what the credential was handed on in
		}
		if rawQuery != "" {
			return Verify{}, errParameters
		}
		if err != nil {
			return Verify{}, malformed("", err)
		}
		in.wish, err = readWish(in.Consistency, "")
		in.wish.index = in.Index
		return in, err
	}
	if rawQuery != "" {
		if err := in.readQuery(rawQuery); err != nil {
			return Verify{}, err
		}
	}
	in.Credential = string(body)
	return in, nil
}

// readQuery reads the parameters. It repeats nothing of them: somebody may put the credential there.
func (in *Verify) readQuery(raw string) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return trust.Refuse(trust.Malformed, "the query cannot be read")
	}
	return in.readParameters(query)
}

// readParameters reads what is asked beside the credential, each parameter once.
func (in *Verify) readParameters(query url.Values) (err error) {
	for name, values := range query {
		if len(values) != 1 {
			return trust.Refuse(trust.Malformed, "a parameter stands twice")
		}
		switch name {
		case "validAt":
			if in.ValidAt, err = trust.ParseTime(values[0]); err != nil {
				return trust.Refuse(trust.Malformed, "validAt: want a time such as 2026-01-31T08:00:00Z")
			}
		case "acceptStale":
			in.AcceptStale, err = parseBool(name, values[0])
		case "disclose":
			in.Disclose, err = parseBool(name, values[0])
		case "nonce":
			in.Nonce = values[0]
		case "audience":
			in.Audience = values[0]
		case "consistency", "index":
		default:
			err = trust.Refuse(trust.Malformed, "unknown parameter; there are validAt, acceptStale, disclose, nonce, audience, consistency and index")
		}
		if err != nil {
			return err
		}
	}
	in.wish, err = readWish(query.Get("consistency"), query.Get("index"))
	in.Consistency, in.Index = query.Get("consistency"), in.wish.index
	return err
}

func parseBool(name, value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, trust.Refuse(trust.Malformed, "%s: want true or false", name)
	}
	return value == "true", nil
}

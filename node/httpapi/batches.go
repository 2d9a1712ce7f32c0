package httpapi

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"mime"
	"net/http"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// BatchType is the media type of a batch that the authority signed.
const BatchType = "application/cose"

// Events is the body with which an authority that cannot sign pushes changes: the cluster signs them with the
// operator key, marked as such.
type Events struct {
	Authority string  `json:"authority"` // 统一社会信用代码
	Events    []Event `json:"events"`    // 1 to 4,096
}

// An Event is one change of status. Exactly one of Handle, Identifier and Subject is given.
type Event struct {
	Kind        string         `json:"kind,omitzero"`       // credential (default), certificate or crl
	Handle      string         `json:"handle,omitzero"`     // 32 hexadecimal digits: the credential's random handle
	Identifier  string         `json:"identifier,omitzero"` // 证照标识, of a credential that has nothing else; made a subject here, kept nowhere
	Subject     *trust.Subject `json:"subject,omitzero"`    // 64 hexadecimal digits
	Status      string         `json:"status"`              // English word, Chinese word or certState code
	Reason      string         `json:"reason,omitzero"`
	SourceCode  string         `json:"sourceCode,omitzero"`
	Effective   trust.Time     `json:"effective,omitzero"` // default: when the cluster signs it
	Expires     trust.Time     `json:"expires,omitzero"`
	Predecessor *Link          `json:"predecessor,omitzero"`
	Successor   *Link          `json:"successor,omitzero"`
	Corrects    *Position      `json:"corrects,omitzero"`
}

// A Link is the other end of a transfer or of a re-issue.
type Link struct {
	Province trust.Province `json:"province"`
	Subject  trust.Subject  `json:"subject"`
}

// A Position names one event of a status log.
type Position struct {
	Position uint64 `json:"position"`
	Index    uint32 `json:"index"`
}

// A Receipt says where a batch stands. It is given when the batch is durable in the cluster; the same batch sent again
// gets the same one, apart from Index.
type Receipt struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	Number    uint64         `json:"number"`
	Position  uint64         `json:"position"`
	Recorded  trust.Time     `json:"recorded"`
	Index     uint64         `json:"index"`  // of the Raft log: a node that has applied it knows the batch
	Digest    trust.Digest   `json:"digest"` // SM3 of the signed batch
	First     uint32         `json:"first"`  // index in the batch of the request's first event
	Count     uint32         `json:"count"`  // events of the request; of a signed batch all
}

const routeBatches = "POST /v1/status-batches"

func (s *Server) statusBatches(w http.ResponseWriter, r *http.Request) {
	wait, err := waits(r)
	if err != nil {
		fail(w, s.cfg.Logger, routeBatches, err)
		return
	}
	receipt, err := s.takeBatch(r.Context(), w, r)
	if err != nil {
		fail(w, s.cfg.Logger, routeBatches, err)
		return
	}
	answer := receiptOf(receipt)
	if wait {
		if err := s.awaitPublished(r.Context(), receipt); err != nil {
			s.cfg.Logger.Info("a batch is durable and not known to be published", "position", receipt.Position, "error", err)
			writeProblem(w, notPublished(answer))
			return
		}
	}
	writeJSON(w, s.cfg.Logger, routeBatches, answer)
}

func receiptOf(r consensus.Receipt) Receipt {
	return Receipt{
		Province: r.Province, Authority: r.Authority, Number: r.Number, Position: r.Position,
		Recorded: r.Recorded, Index: r.Index, Digest: r.Digest, First: r.First, Count: r.Count,
	}
}

var (
	// errMediaType is returned for a body of a media type that the route does not read.
	errMediaType = errors.New("unsupported media type")
	// errOtherAuth is returned when an authority's token comes with what another authority says.
	errOtherAuth = errors.New("the token is another authority's")
)

func (s *Server) takeBatch(ctx context.Context, w http.ResponseWriter, r *http.Request) (consensus.Receipt, error) {
	var none consensus.Receipt
	who, err := s.cfg.Tokens.Principal(access.BearerToken(r.Header.Get("Authorization")))
	if err != nil {
		return none, err
	}
	if who.Authority == "" {
		return none, errOtherAuth
	}
	body, done, err := s.batches.read(w, r, statuslog.MaxBatchBytes)
	defer done()
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.times.propose)
	defer cancel()
	key, err := idempotencyKey(r)
	if err != nil {
		return none, err
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch kind {
	case BatchType:
		batch, err := statuslog.ReadBatch(body)
		if err != nil {
			return none, err
		}
		if batch.Authority != who.Authority {
			return none, errOtherAuth
		}
		return s.cfg.StatusLog.AppendSigned(ctx, batch)
	case "application/json":
		var in Events
		if err := strictjson.Unmarshal(body, &in); err != nil {
			return none, malformed("", err)
		}
		if in.Authority != who.Authority {
			return none, errOtherAuth
		}
		reading := s.cfg.Reader.Reading()
		defer reading.Close()
		events, err := in.read(s.identified(reading, in.Authority))
		if err != nil {
			return none, err
		}
		return s.cfg.StatusLog.AppendOnce(ctx, in.Authority, key, events)
	}
	return none, errMediaType
}

// IdempotencyKey is the header under which a request for the operator's signature may be sent again without counting
// twice: 1 to 64 visible ASCII characters, the authority's own.
const IdempotencyKey = "Idempotency-Key"

// idempotencyKey returns a request's key, or "" where it has none. A batch that the authority signed needs none: its
// bytes are known by their digest.
func idempotencyKey(r *http.Request) (string, error) {
	values := r.Header.Values(IdempotencyKey)
	if len(values) == 0 {
		return "", nil
	}
	if len(values) > 1 || values[0] == "" || len(values[0]) > consensus.MaxKeyBytes {
		return "", trust.Refuse(trust.Malformed, "%s: want one of 1 to %d visible ASCII characters", IdempotencyKey, consensus.MaxKeyBytes)
	}
	return values[0], nil
}

// readError tells a body that is too large from one that broke off; both are the sender's doing.
func readError(err error) error {
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return err
	}
	return trust.Refuse(trust.Malformed, "the body broke off or came too slowly")
}

// read makes events of what the body said; identified makes subjects of identifiers.
func (in *Events) read(identified func(string) (trust.Subject, error)) ([]statuslog.Event, error) {
	if len(in.Events) == 0 || len(in.Events) > statuslog.MaxEvents {
		return nil, trust.Refuse(trust.Malformed, "events: %d, want 1 to %d", len(in.Events), statuslog.MaxEvents)
	}
	events := make([]statuslog.Event, len(in.Events))
	for i := range in.Events {
		e, err := in.Events[i].read(identified)
		if errors.Is(err, errNoSubjectKey) || errors.Is(err, errSubjectKeyMissing) || errors.Is(err, consensus.ErrClosed) {
			return nil, err
		}
		if err != nil {
			return nil, malformed(fmt.Sprintf("events[%d]", i), err)
		}
		events[i] = e
	}
	return events, nil
}

// eventOf is the reverse of Read, for events about no credential.
func eventOf(e *statuslog.Event) Event {
	out := Event{
		Kind: e.Kind.String(), Subject: &e.Subject, Status: e.Status.String(), Reason: e.Reason, SourceCode: e.SourceCode,
		Effective: e.Effective, Expires: e.Expires,
	}
	if e.Corrects != nil {
		out.Corrects = &Position{Position: e.Corrects.Position, Index: e.Corrects.Index}
	}
	return out
}

func (in *Event) read(identified func(string) (trust.Subject, error)) (e statuslog.Event, err error) {
	if in.Kind == "" {
		in.Kind = statuslog.KindCredential.String()
	}
	if e.Kind, err = statuslog.ParseKind(in.Kind); err != nil {
		return e, err
	}
	if e.Subject, err = in.subject(e.Kind, identified); err != nil {
		return e, err
	}
	if e.Status, err = statuslog.ParseStatus(in.Status); err != nil {
		return e, err
	}
	e.Reason, e.SourceCode = in.Reason, in.SourceCode
	e.Effective, e.Expires = in.Effective, in.Expires
	e.Predecessor, e.Successor = in.Predecessor.link(), in.Successor.link()
	if in.Corrects != nil {
		e.Corrects = &statuslog.EventRef{Position: in.Corrects.Position, Index: in.Corrects.Index}
	}
	return e, nil
}

func (in *Event) subject(kind statuslog.Kind, identified func(string) (trust.Subject, error)) (s trust.Subject, err error) {
	switch {
	case in.Subject != nil && in.Handle == "" && in.Identifier == "":
		return *in.Subject, nil
	case in.Subject == nil && in.Handle == "" && in.Identifier != "":
		if kind != statuslog.KindCredential {
			return s, errors.New("identifier: only a credential has one")
		}
		return identified(in.Identifier)
	case in.Subject == nil && in.Handle != "" && in.Identifier == "":
		handle, err := parseHandle(in.Handle)
		if err != nil {
			return s, err
		}
		return statuslog.HandleSubject(handle), nil
	}
	return s, errors.New("subject: give exactly one of handle, identifier and subject")
}

func (l *Link) link() *statuslog.Link {
	if l == nil {
		return nil
	}
	return &statuslog.Link{Province: l.Province, Subject: l.Subject}
}

// parseHandle reads a credential's random handle. Its errors do not repeat it.
func parseHandle(s string) ([]byte, error) {
	handle, err := hex.DecodeString(s)
	if err != nil || len(handle) != handleSize {
		return nil, errors.New("handle: want 32 hexadecimal digits")
	}
	return handle, nil
}

const handleSize = 16

package httpapi

import (
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// Events is the request of an authority that cannot sign. The cluster signs the events with the operator key and marks them so.
type Events struct {
	Authority string  `json:"authority"` // 统一社会信用代码
	Events    []Event `json:"events"`    // 1 to 4,096
	// Revision makes a single event conditional: it is appended only if the credential's history still has this revision. It also
	// serves as the idempotency key.
	Revision trust.Digest `json:"revision,omitzero"`
}

// An Event is one change of status. Exactly one of Handle, Identifier and Subject must be set.
type Event struct {
	Kind        string         `json:"kind,omitzero"`       // credential (default), certificate or issuance
	Handle      string         `json:"handle,omitzero"`     // 32 hexadecimal digits: the credential's status handle
	Identifier  string         `json:"identifier,omitzero"` // 证照标识; converted to a subject and never stored
	Subject     *trust.Subject `json:"subject,omitzero"`    // 64 hexadecimal digits
	Status      string         `json:"status"`              // English word, Chinese word or certState code
	Reason      string         `json:"reason,omitzero"`
	SourceCode  string         `json:"sourceCode,omitzero"`
	Effective   *trust.Time    `json:"effective,omitzero"` // default: when the cluster signs it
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

// ReadEvent parses one event in the JSON form of a request. Errors do not repeat its content.
func ReadEvent(line []byte) (in Event, err error) {
	err = strictjson.Unmarshal(line, &in)
	return in, malformed("", err)
}

// Read converts the event to its form in a batch. Effective stays zero if it is unset. Read rejects an event with an identifier,
// because only a node has the subject keys. Errors do not repeat the event's content.
func (in *Event) Read() (statuslog.Event, error) {
	return in.ReadWith(func(string) (trust.Subject, error) {
		return trust.Subject{}, errors.New("subject: an identifier is not accepted here")
	})
}

// ReadWith is like Read, but calls subject to convert an identifier.
func (in *Event) ReadWith(subject func(identifier string) (trust.Subject, error)) (statuslog.Event, error) {
	e, err := in.read(subject)
	return e, malformed("", err)
}

// read converts the events to their form in the log. subjectOf derives a subject from an identifier.
func (in *Events) read(subjectOf func(string) (trust.Subject, error)) ([]statuslog.Event, error) {
	if len(in.Events) == 0 || len(in.Events) > statuslog.MaxEvents {
		return nil, trust.Refuse(trust.Malformed, "events: %d, want 1 to %d", len(in.Events), statuslog.MaxEvents)
	}
	events := make([]statuslog.Event, len(in.Events))
	for i := range in.Events {
		e, err := in.Events[i].read(subjectOf)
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

// eventOf is the inverse of Read.
func eventOf(e *statuslog.Event) Event {
	out := Event{
		Kind: e.Kind.String(), Subject: &e.Subject, Status: e.Status.String(), Reason: e.Reason, SourceCode: e.SourceCode,
		Expires: e.Expires, Predecessor: (*Link)(e.Predecessor), Successor: (*Link)(e.Successor),
	}
	if !e.Effective.IsZero() {
		out.Effective = &e.Effective
	}
	if e.Corrects != nil {
		out.Corrects = &Position{Position: e.Corrects.Position, Index: e.Corrects.Index}
	}
	return out
}

func (in *Event) read(subjectOf func(string) (trust.Subject, error)) (e statuslog.Event, err error) {
	if in.Kind == "" {
		in.Kind = statuslog.KindCredential.String()
	}
	if e.Kind, err = statuslog.ParseKind(in.Kind); err != nil {
		return e, err
	}
	if e.Subject, err = in.subject(e.Kind, subjectOf); err != nil {
		return e, err
	}
	if e.Status, err = statuslog.ParseStatus(in.Status); err != nil {
		return e, err
	}
	e.Reason, e.SourceCode = in.Reason, in.SourceCode
	e.Expires = in.Expires
	if in.Effective != nil {
		// Databases export a null date as the epoch. From here on zero means "now", which would reorder the event.
		if e.Effective = *in.Effective; e.Effective.IsZero() {
			return e, errors.New("effective is before 1970-01-02; leave it out where there is no such date")
		}
	}
	e.Predecessor, e.Successor = in.Predecessor.link(), in.Successor.link()
	if in.Corrects != nil {
		e.Corrects = &statuslog.EventRef{Position: in.Corrects.Position, Index: in.Corrects.Index}
	}
	return e, nil
}

func (in *Event) subject(kind statuslog.Kind, subjectOf func(string) (trust.Subject, error)) (s trust.Subject, err error) {
	switch {
	case in.Subject != nil && in.Handle == "" && in.Identifier == "":
		return *in.Subject, nil
	case in.Subject == nil && in.Handle == "" && in.Identifier != "":
		if kind != statuslog.KindCredential {
			return s, errors.New("identifier: only a credential has one")
		}
		return subjectOf(in.Identifier)
	case in.Subject == nil && in.Handle != "" && in.Identifier == "":
		return handleSubject(in.Handle)
	}
	return s, errors.New("subject: give exactly one of handle, identifier and subject")
}

func (l *Link) link() *statuslog.Link {
	if l == nil {
		return nil
	}
	return &statuslog.Link{Province: l.Province, Subject: l.Subject}
}

// handleSubject returns the subject for a credential's status handle in hexadecimal. The error does not repeat the handle.
func handleSubject(text string) (trust.Subject, error) {
	handle, err := hex.DecodeString(text)
	if err != nil || len(handle) != statuslog.HandleSize {
		return trust.Subject{}, trust.Refuse(trust.Malformed, "handle: want 32 hexadecimal digits")
	}
	return statuslog.HandleSubject(handle), nil
}

package issuing

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// toLogEvents converts the events to their form in the log.
func toLogEvents(req *api.Events, resolver route.SubjectResolver) ([]statuslog.Event, error) {
	if len(req.Events) == 0 || len(req.Events) > statuslog.MaxEvents {
		return nil, trust.Refuse(trust.Malformed, "the request has %d events, must have 1 to %d",
			len(req.Events), statuslog.MaxEvents)
	}

	events := make([]statuslog.Event, len(req.Events))
	for i := range req.Events {
		e, err := toLogEvent(&req.Events[i], resolver)
		if err != nil {
			return nil, eventError(i, err)
		}

		events[i] = e
	}

	return events, nil
}

// eventError attributes err to the event with index i, unless the problem lies with the node.
func eventError(i int, err error) error { return fieldError(fmt.Sprintf("events[%d]", i), err) }

// fieldError attributes err to a field of the request, unless the problem lies with the node.
func fieldError(field string, err error) error {
	if errors.Is(err, route.ErrNoSubjectKey) ||
		errors.Is(err, route.ErrSubjectKeyMissing) ||
		errors.Is(err, consensus.ErrClosed) {
		return err
	}

	return route.Malformed(field, err)
}

func toLogEvent(requestEvent *api.Event, resolver route.SubjectResolver) (event statuslog.Event, err error) {
	if requestEvent.Kind == "" {
		requestEvent.Kind = defaultKind(requestEvent).String()
	}

	if event.Kind, err = statuslog.ParseKind(requestEvent.Kind); err != nil {
		return event, err
	}

	subjectRef := *requestEvent
	// The identifier names the file's licence; see expandChange.
	if event.Kind == statuslog.KindAffirmation {
		subjectRef.Identifier = ""
	}

	if event.Subject, err = route.EventSubject(&subjectRef, event.Kind, resolver); err != nil {
		return event, err
	}

	parseStatus := statuslog.ParseStatus
	if event.Kind == statuslog.KindSeal {
		parseStatus = statuslog.ParseSealStatus
	}

	if event.Status, err = parseStatus(requestEvent.Status); err != nil {
		return event, err
	}

	event.Reason = requestEvent.Reason
	event.SourceStatusCode = requestEvent.SourceStatusCode
	event.Expires = requestEvent.Expires
	event.Licence = requestEvent.Licence
	if requestEvent.Effective != nil {
		// Databases export a null date as 1970-01-01. From here on zero means "now", which would
		// reorder the event.
		event.Effective = *requestEvent.Effective
		if event.Effective.IsZero() {
			return event, errors.New("the \"effective\" time is before 1970-01-02; use 1970-01-02T00:00:00Z for a listing, or omit it for a change that takes effect now")
		}
	}

	event.Successor = toLogLink(requestEvent.Successor)
	if requestEvent.Corrects != nil {
		event.Corrects = &statuslog.EventRef{
			Position: requestEvent.Corrects.Position,
			Index:    requestEvent.Corrects.Index,
		}
	}

	return event, nil
}

func defaultKind(event *api.Event) statuslog.Kind {
	switch {
	case event.Seal != nil:
		return statuslog.KindSeal
	case event.File != trust.Digest{}:
		return statuslog.KindFile
	}

	return statuslog.KindCredential
}

func toLogLink(l *api.Link) *statuslog.Link {
	if l == nil {
		return nil
	}

	return &statuslog.Link{Province: l.Province, Subject: l.Subject}
}

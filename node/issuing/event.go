package issuing

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// convertEvents converts the events to their form in the log.
func convertEvents(in *api.Events, names route.Names) ([]statuslog.Event, error) {
	if len(in.Events) == 0 || len(in.Events) > statuslog.MaxEvents {
		return nil, trust.Refuse(trust.Malformed, "events: %d, want 1 to %d", len(in.Events), statuslog.MaxEvents)
	}

	events := make([]statuslog.Event, len(in.Events))
	for i := range in.Events {
		e, err := convertEvent(&in.Events[i], names)
		if err != nil {
			return nil, faultAt(i, err)
		}

		events[i] = e
	}

	return events, nil
}

// faultAt blames the event with index i for err, unless the fault is the node's.
func faultAt(i int, err error) error {
	if errors.Is(err, route.ErrNoSubjectKey) ||
		errors.Is(err, route.ErrSubjectKeyMissing) ||
		errors.Is(err, consensus.ErrClosed) {
		return err
	}

	return route.Malformed(fmt.Sprintf("events[%d]", i), err)
}

func convertEvent(in *api.Event, names route.Names) (e statuslog.Event, err error) {
	if in.Kind == "" {
		in.Kind = defaultKind(in).String()
	}

	if e.Kind, err = statuslog.ParseKind(in.Kind); err != nil {
		return e, err
	}

	named := *in
	if e.Kind == statuslog.KindAffirmation && in.Licence == nil { // the identifier names its licence; see expand
		named.Identifier = ""
	}

	if e.Subject, err = route.EventSubject(&named, e.Kind, names); err != nil {
		return e, err
	}

	parse := statuslog.ParseStatus
	if e.Kind == statuslog.KindSeal {
		parse = statuslog.ParseSealStatus
	}

	if e.Status, err = parse(in.Status); err != nil {
		return e, err
	}

	e.Reason = in.Reason
	e.SourceStatusCode = in.SourceStatusCode
	e.Expires = in.Expires
	if e.Kind == statuslog.KindAffirmation {
		if e.Expires, err = statement.LoggedExpiry(in.Expires); err != nil {
			return e, err
		}
	}

	e.Licence = in.Licence
	if in.Effective != nil {
		// Databases export a null date as 1970-01-01. From here on zero means "now", which would
		// reorder the event.
		e.Effective = *in.Effective
		if e.Effective.IsZero() {
			return e, errors.New("effective is before 1970-01-02; leave it out where there is no such date")
		}
	}

	e.Successor = convertLink(in.Successor)
	if in.Corrects != nil {
		e.Corrects = &statuslog.EventRef{Position: in.Corrects.Position, Index: in.Corrects.Index}
	}

	return e, nil
}

func defaultKind(in *api.Event) statuslog.Kind {
	switch {
	case in.Seal != nil:
		return statuslog.KindSeal
	case in.File != trust.Digest{}:
		return statuslog.KindFile
	}

	return statuslog.KindCredential
}

func convertLink(l *api.Link) *statuslog.Link {
	if l == nil {
		return nil
	}

	return &statuslog.Link{Province: l.Province, Subject: l.Subject}
}

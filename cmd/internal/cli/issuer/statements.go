package issuer

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/restate"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// explainLocalNumberFlag says what to specify instead of --local-number. It returns any other error
// unchanged.
func explainLocalNumberFlag(_ *cobra.Command, err error) error {
	if flagErr, ok := errors.AsType[*pflag.NotExistError](err); ok && flagErr.GetSpecifiedName() == "local-number" {
		return cli.AsUsageError(statement.ErrLocalNumber, trust.Malformed)
	}

	return err
}

// confirmOnTerminal shows a warning and asks whether to continue, if a person is at the terminal. A
// script continues, and gets the warning with its result.
func confirmOnTerminal(c *cobra.Command, warning string) error {
	if stdin, ok := c.InOrStdin().(*os.File); !ok || !term.IsTerminal(int(stdin.Fd())) {
		return nil
	}

	cli.Stderr(c).Printf("WARNING: %s\n", phrase.Word(warning))
	return cli.Confirm(c, false, "Send the change anyway?")
}

// expandStatements returns the events of the statements, followed by the events that they imply. It
// prints any warnings. The node supplies only subjects and states, so it cannot dictate what the
// authority signs.
func (s *sender) expandStatements(ctx context.Context, statements ...statement.Statement) ([]statuslog.Event, error) {
	for _, stmt := range statements {
		if stmt.Kind != statuslog.KindCredential || stmt.Corrects == nil {
			continue
		}

		history, err := remoteLog{ctx, s}.fetchEntries(stmt.Subject)
		if err != nil {
			return nil, err
		}

		if err := statement.CheckCorrection(stmt.Event, history); err != nil {
			return nil, err
		}
	}

	events, warnings, err := s.expandWithCopies(ctx, statements)
	for _, warning := range warnings {
		s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
	}

	if impliedCount := len(events) - len(statements); impliedCount > 0 {
		s.notices.Printf("additional events for lower versions and linked licences: %d\n", impliedCount)
	}

	return events, err
}

// expandWithCopies is statement.Expand, followed by restate.AppendCopies for the licences that the
// statements identify and for their lower versions.
func (s *sender) expandWithCopies(
	ctx context.Context,
	statements []statement.Statement,
) (events []statuslog.Event, warnings []string, err error) {
	log := remoteLog{ctx, s}
	if events, warnings, err = statement.Expand(statements, log, cli.Now()); err != nil {
		return nil, nil, err
	}

	for _, stmt := range statements {
		if stmt.Identifier == "" {
			continue
		}

		// The outbox keeps a final status until the cluster has a leader again.
		mustReachOutbox := s.keyDir != "" && !s.clusterSigns && stmt.Status.IsFinal() && stmt.Corrects == nil
		for _, name := range append(statement.LowerVersions(stmt.Identifier), stmt.Identifier) {
			if s.hasOneSubjectKey {
				return events, warnings, nil
			}

			history, err := log.fetchLicenceHistory(name)
			if err != nil && mustReachOutbox {
				s.notices.Printf("WARNING: the licence's history could not be read; if the province has several subject keys, repeat this command later so that the status reaches all files\n")
				return events, warnings, nil
			}

			if err != nil {
				return nil, nil, err
			}

			events = restate.AppendCopies(events, history)
		}
	}

	return events, warnings, nil
}

// remoteLog implements statement.Log for one command.
type remoteLog struct {
	ctx context.Context
	*sender
}

// Lookup implements statement.Log.
func (l remoteLog) Lookup(licenceID string) (trust.Subject, statuslog.State, error) {
	status, err := l.lookupStatusWithSubject(
		l.ctx,
		api.StatusRequest{Identifier: licenceID, Consistency: "linearizable"},
	)
	if err != nil {
		return status.Subject, statuslog.State{}, err
	}

	if len(status.Statuses) == 0 {
		return status.Subject, statuslog.State{}, nil
	}

	history, err := l.fetchLicenceHistory(licenceID)
	subject, state := restate.Resolve(status.Subject, history)
	return subject, state, err
}

// State implements statement.Log. Like a node that expands a request, it folds all events
// regardless of the current time.
func (l remoteLog) State(subject trust.Subject) (statuslog.State, error) {
	entries, err := l.fetchEntries(subject)
	return statuslog.Fold(entries, math.MaxInt64), err
}

// fetchLicenceHistory is fetchEntries for all subjects of an identifier. It also sets hasOneSubjectKey.
func (l remoteLog) fetchLicenceHistory(licenceID string) (entries []statuslog.Entry, _ error) {
	history, err := l.fetchHistory(api.HistoryRequest{Identifier: licenceID})
	if err != nil {
		return nil, err
	}

	l.hasOneSubjectKey = len(history.Subjects) == 1
	if l.hasOneSubjectKey {
		return entriesFromEvents(history.Subject, history.Events)
	}

	for _, subject := range history.Subjects {
		subjectEntries, err := l.fetchEntries(subject)
		if err != nil {
			return nil, err
		}

		entries = append(entries, subjectEntries...)
	}

	statuslog.SortEntries(entries)
	return entries, nil
}

// fetchEntries returns the authority's events about one subject of a licence in log order.
func (l remoteLog) fetchEntries(subject trust.Subject) ([]statuslog.Entry, error) {
	history, err := l.fetchHistory(api.HistoryRequest{Subject: &subject})
	if err != nil {
		return nil, err
	}

	return entriesFromEvents(history.Subject, history.Events)
}

func (l remoteLog) fetchHistory(request api.HistoryRequest) (api.History, error) {
	return retryWhileBusy(l.ctx, l.notices, func() (api.History, error) {
		return l.nodeClient.History(l.ctx, l.token, request)
	})
}

// entriesFromEvents converts a licence's events. subject is that of an event that names none.
func entriesFromEvents(subject trust.Subject, records []api.LoggedEvent) (_ []statuslog.Entry, err error) {
	entries := make([]statuslog.Entry, len(records))
	for i, record := range records {
		event := &record.Event
		entry := &entries[i]
		if entry.Status, err = statuslog.ParseStatus(event.Status); err != nil {
			return nil, err
		}

		entry.Ref = statuslog.EventRef(record.Position)
		entry.Recorded = record.Recorded
		entry.Void = record.Void
		entry.Kind = statuslog.KindCredential
		entry.Subject = *cmp.Or(event.Subject, &subject)
		entry.Effective = *cmp.Or(event.Effective, &record.Recorded)
		entry.Expires = event.Expires
		entry.SourceStatusCode = event.SourceStatusCode
		entry.Corrects = (*statuslog.EventRef)(event.Corrects)
	}

	return entries, nil
}

// stateFromStatuses converts the result of an authority's lookup of its own credential, which
// contains at most one status.
func stateFromStatuses(statuses []api.AuthorityStatus) statuslog.State {
	if len(statuses) == 0 {
		return statuslog.State{}
	}

	st := statuses[0]
	if st.Status == statuslog.StatusExpired { // no event has the status expired
		st.Status = statuslog.StatusValid
	}

	decidingEntry := &statuslog.Entry{
		Ref:   statuslog.EventRef(st.Position),
		Event: statuslog.Event{Status: st.Status, SourceStatusCode: st.SourceStatusCode},
	}
	return statuslog.State{Status: st.Status, Since: st.Since, IsFinal: st.Status.IsFinal(), Entry: decidingEntry}
}

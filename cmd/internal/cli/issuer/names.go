package issuer

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// explainFlag says what to give instead of a local number, and returns any other error unchanged.
func explainFlag(_ *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedName() == "local-number" {
		return cli.AsUsageError(statement.ErrLocalNumber, trust.Malformed)
	}

	return err
}

// expand returns the events of statements, and after them the implied ones. It prints the warnings.
// The node supplies only subjects and states, so it cannot dictate what the authority signs.
func (s *sender) expand(ctx context.Context, statements ...statement.Statement) ([]statuslog.Event, error) {
	for _, stated := range statements {
		if stated.Kind != statuslog.KindCredential || stated.Corrects == nil {
			continue
		}

		history, err := nodeStates{ctx, s}.entries(stated.Subject)
		if err != nil {
			return nil, err
		}

		if err := statement.CheckCorrection(stated.Event, history); err != nil {
			return nil, err
		}
	}

	events, warnings, err := statement.Expand(statements, nodeStates{ctx, s}, cli.Now())
	for _, warning := range warnings {
		s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
	}

	if implied := len(events) - len(statements); implied > 0 && statements[0].Kind != statuslog.KindIssuance {
		s.notices.Printf("further events for lower versions and linked licences: %d\n", implied)
	}

	return events, err
}

// nodeStates implements statement.Log for one command.
type nodeStates struct {
	ctx context.Context
	*sender
}

// Named implements statement.Log.
func (n nodeStates) Lookup(name string) (trust.Subject, statuslog.State, error) {
	found, err := n.lookUp(n.ctx, api.StatusRequest{Identifier: name, Consistency: "linearizable"})
	if err != nil || len(found.Statuses) == 0 {
		return found.Subject, statuslog.State{}, err
	}

	state, err := n.State(found.Subject)
	return found.Subject, state, err
}

// State implements statement.Log. Like a node that expands a request, it folds all events whatever
// the clock says.
func (n nodeStates) State(subject trust.Subject) (statuslog.State, error) {
	entries, err := n.entries(subject)
	return statuslog.Fold(entries, math.MaxInt64), err
}

// entries returns the authority's events about a licence in log order.
func (n nodeStates) entries(subject trust.Subject) ([]statuslog.Entry, error) {
	history, err := whileBusy(n.ctx, n.notices, func() (api.History, error) {
		return n.node.History(n.ctx, n.token, api.HistoryRequest{Subject: &subject})
	})
	if err != nil {
		return nil, err
	}

	entries := make([]statuslog.Entry, len(history.Events))
	for i, logged := range history.Events {
		e := &logged.Event
		to := &entries[i]
		if to.Status, err = statuslog.ParseStatus(e.Status); err != nil {
			return nil, err
		}

		to.Ref = statuslog.EventRef(logged.Position)
		to.Recorded = logged.Recorded
		to.Void = logged.Void
		to.Kind = statuslog.KindCredential
		to.Effective = *cmp.Or(e.Effective, &logged.Recorded)
		to.Expires = e.Expires
		to.SourceStatusCode = e.SourceStatusCode
		to.Corrects = (*statuslog.EventRef)(e.Corrects)
	}

	return entries, nil
}

// stateOf converts the statuses of an authority's own lookup, which has at most one.
func stateOf(own []api.AuthorityStatus) statuslog.State {
	if len(own) == 0 {
		return statuslog.State{}
	}

	st := own[0]
	if st.Status == statuslog.StatusExpired { // an end is no event's status
		st.Status = statuslog.StatusValid
	}

	deciding := &statuslog.Entry{
		Ref:   statuslog.EventRef(st.Position),
		Event: statuslog.Event{Status: st.Status, SourceStatusCode: st.SourceStatusCode},
	}
	return statuslog.State{Status: st.Status, Since: st.Since, Final: st.Status.IsFinal(), Entry: deciding}
}

// supersede sends what the issuance of a credential implies, if anything.
func (s *sender) supersede(ctx context.Context, issued statement.Statement) error {
	if statement.Version(issued.Identifier) <= 1 {
		return nil
	}

	if issued.StartsAt > cli.Now() {
		s.notices.Printf(
			"WARNING: this version starts later, so the lower ones stay in force; once it has started, run `hutong issuer reinstate` with its identifier\n",
		)
	}

	events, err := s.expand(ctx, issued)
	if err != nil || len(events) == 1 {
		return err
	}

	previews, err := s.preview(ctx, events[1:])
	if err != nil {
		return err
	}

	out, err := s.pushOrPropose(ctx, events[1:], previews)
	if out != nil && out.Proposal != nil {
		s.notices.Printf(
			"the lower versions keep their status, and one against them leaves this version in doubt, until a second officer approves proposal %s in the console\n",
			out.Proposal.Short(),
		)
	} else if out != nil {
		s.notices.Printf(
			"this version has replaced the lower ones: batch %d is at position %d\n",
			out.Number,
			out.Position,
		)
	}

	return err
}

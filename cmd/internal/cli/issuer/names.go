package issuer

import (
	"cmp"
	"context"
	"math"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func localNumberFlag(c *cobra.Command, number *string) {
	c.Flags().StringVar(
		number,
		"local-number",
		"",
		"beside a 证照标识: the province's own number of the licence, which gets the same status",
	)
}

// statementOf returns e as a statement about the licence with an identifier and a local number.
// Either may be empty.
func (s *sender) statementOf(e statuslog.Event, id, number string) (out statement.Statement, err error) {
	out = (statement.Statement{Event: e, Name: id})
	if number != "" {
		out.Local, err = statement.LocalName(id, s.authority.Authority, number)
	}

	return out, cli.Usage(err, trust.Malformed)
}

// expand returns the events of statements, and after them the implied ones. It prints the warnings.
// The node supplies only subjects and states, so it cannot dictate what the authority signs.
func (s *sender) expand(ctx context.Context, statements ...statement.Statement) ([]statuslog.Event, error) {
	events, warnings, err := statement.Expand(statements, nodeStates{ctx, s}, cli.Now())
	for _, warning := range warnings {
		s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
	}

	if implied := len(events) - len(statements); implied > 0 && statements[0].Kind != statuslog.KindIssuance {
		s.notices.Printf("further events for the licence's other names and lower versions: %d\n", implied)
	}

	return events, err
}

// shownLicence returns the subject of the local name that a credential without an identifier shows,
// or nil. text may be empty. A failure is only a warning: a province without a subject key must
// still be able to revoke by the handle.
func (s *sender) shownLicence(ctx context.Context, text string) *trust.Subject {
	c, err := formats.Read(text, nil)
	if err != nil || c.Identifier != "" {
		return nil
	}

	number, _ := credential.ValueIn(c.Face, fields.Number)
	name := identifier.LocalName(c.Type, s.authority.Authority, number)
	if identifier.Check(name) != nil {
		return nil
	}

	subject, err := s.Subject(ctx, name)
	if err != nil {
		s.notices.Printf("WARNING: the status does not reach the local number that the credential shows: %v\n", err)
		return nil
	}

	s.notices.Printf("WARNING: %s\n", phrase.Word(statement.LocalOnly))
	return &subject
}

// nodeStates implements statement.Log for one command.
type nodeStates struct {
	ctx context.Context
	*sender
}

// Named implements statement.Log.
func (n nodeStates) Named(name string) (trust.Subject, statuslog.State, error) {
	found, err := whileBusy(n.ctx, n.notices, func() (api.CredentialStatus, error) {
		return n.lookUp(n.ctx, api.StatusRequest{Identifier: name, Consistency: "linearizable"})
	})
	if err != nil || len(found.Statuses) == 0 {
		return found.Subject, statuslog.State{}, err
	}

	state, err := n.State(found.Subject)
	return found.Subject, state, err
}

// State implements statement.Log. Like a node that expands a request, it folds all events whatever
// the clock says.
func (n nodeStates) State(subject trust.Subject) (statuslog.State, error) {
	history, err := whileBusy(n.ctx, n.notices, func() (api.History, error) {
		return n.node.History(n.ctx, n.token, api.HistoryRequest{Subject: &subject})
	})
	if err != nil {
		return statuslog.State{}, err
	}

	entries := make([]statuslog.Entry, len(history.Events))
	for i, logged := range history.Events {
		e := &logged.Event
		to := &entries[i]
		if to.Status, err = statuslog.ParseStatus(e.Status); err != nil {
			return statuslog.State{}, err
		}

		to.Ref = statuslog.EventRef(logged.Position)
		to.Recorded = logged.Recorded
		to.Void = logged.Void
		to.Kind = statuslog.KindCredential
		to.Effective = *cmp.Or(e.Effective, &logged.Recorded)
		to.Expires = e.Expires
		to.SourceCode = e.SourceCode
		to.Corrects = (*statuslog.EventRef)(e.Corrects)
		to.Licence = e.Licence
	}

	return statuslog.Fold(entries, math.MaxInt64), nil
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
		Event: statuslog.Event{Status: st.Status, SourceCode: st.Source},
	}
	return statuslog.State{Status: st.Status, Since: st.Since, Final: st.Status.Final(), Entry: deciding}
}

// supersede sends what the issuance of a credential with an identifier and a face implies, if anything.
func (s *sender) supersede(ctx context.Context, issuance statuslog.Event, id string, face []credential.Claim) error {
	if statement.Version(id) <= 1 {
		return nil
	}

	issued, err := s.statementOf(issuance, id, statement.LocalNumber(id, s.authority.Authority, face))
	if err != nil {
		return err
	}

	from, _ := credential.ValueIn(face, fields.From)
	if issued.Start, _ = fields.Start(from, trust.China); issued.Start > cli.Now() {
		s.notices.Printf(
			"WARNING: this version starts later, so the lower ones stay in force; once it has started, run `hutong issuer reinstate` with its identifier\n",
		)
	}

	events, err := s.expand(ctx, issued)
	if err != nil || len(events) == 1 {
		return err
	}

	out, err := s.send(ctx, events[1:], false)
	if out != nil && out.Proposal != nil {
		s.notices.Printf("the lower versions stay valid until a second officer approves proposal %s in the console\n",
			out.Proposal.Short())
	} else if out != nil {
		s.notices.Printf("the lower versions are superseded: batch %d is at position %d\n", out.Number, out.Position)
	}

	return err
}

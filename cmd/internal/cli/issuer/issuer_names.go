package issuer

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func localNumberFlag(c *cobra.Command, number *string) {
	c.Flags().StringVar(number, "local-number", "", "beside a 证照标识: the province's own number of the licence, which gets the same status")
}

// statementOf returns e as a statement about the licence with an identifier and a local number. Either may be empty.
func (s *sender) statementOf(e statuslog.Event, id, number string) (out statement.Statement, err error) {
	if out = (statement.Statement{Event: e, Name: id}); number != "" {
		out.Local, err = statement.LocalName(id, s.authority.Authority, number)
	}
	return out, cli.Usage(err, trust.Malformed)
}

// expand returns the events of statements, and after them the implied ones. It prints the warnings. The node supplies only subjects and
// states, so it cannot dictate what the authority signs.
func (s *sender) expand(ctx context.Context, statements ...statement.Statement) ([]statuslog.Event, error) {
	events, warnings, err := statement.Expand(statements, nodeStates{ctx, s}, cli.Now())
	for _, warning := range warnings {
		s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
	}
	return events, err
}

// nodeStates implements statement.Log for one command. The sender must be connected.
type nodeStates struct {
	ctx context.Context
	*sender
}

// Named implements statement.Log.
func (n nodeStates) Named(name string) (trust.Subject, statuslog.State, error) {
	found, err := whileBusy(n.ctx, n.notices, func() (api.CredentialStatus, error) {
		return n.lookUp(n.ctx, api.StatusRequest{Identifier: name, Consistency: "linearizable"})
	})
	return found.Subject, stateOf(found.Statuses), err
}

// State implements statement.Log.
func (n nodeStates) State(subject trust.Subject) (statuslog.State, error) {
	history, err := n.node.History(n.ctx, n.token, api.HistoryRequest{Subject: &subject})
	for _, logged := range history.Events {
		if logged.InForce {
			status := statuslog.StatusInDoubt
			if !logged.Void {
				status, err = statuslog.ParseStatus(logged.Event.Status)
			}
			return stateOf([]api.AuthorityStatus{{Status: status, Position: logged.Position, Source: logged.Event.SourceCode}}), err
		}
	}
	return statuslog.State{}, err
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
	deciding := &statuslog.Entry{Ref: statuslog.EventRef(st.Position), Event: statuslog.Event{Status: st.Status, SourceCode: st.Source}}
	return statuslog.State{Status: st.Status, Since: st.Since, Final: st.Status.Final(), Entry: deciding}
}

// supersede sends what the issuance of a licence with an identifier implies, if anything.
func (s *sender) supersede(ctx context.Context, issuance statuslog.Event, id, number string) error {
	issued, err := s.statementOf(issuance, id, number)
	if err != nil {
		return err
	}
	if err := s.connect(); err != nil {
		return err
	}
	events, err := s.expand(ctx, issued)
	if err != nil || len(events) == 1 {
		return err
	}
	out, err := s.send(ctx, events[1:], false)
	if out != nil && out.Proposal != nil {
		s.notices.Printf("the lower versions stay valid until a second officer approves proposal %s in the console\n", out.Proposal.Short())
	} else if out != nil {
		s.notices.Printf("the lower versions are superseded: batch %d is at position %d\n", out.Number, out.Position)
	}
	return err
}

package issuer

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxClockWait is how many seconds a command waits for its event to take effect. An authority that
// signs dates the event by its own clock, which may be ahead of the node's.
const maxClockWait trust.Time = 5

// report prints the receipt of the event e with the state that results. licence names what e is
// about, unless that is the file of out.Digests. The command ends with the exit code of an
// indeterminate verdict if that state has another status than e, or is not known.
func (s *sender) report(c *cobra.Command, out *pushedOutput, e statuslog.Event, licence api.StatusRequest) error {
	if out.Proposal != nil {
		return out.emit(c, e)
	}

	// A batch with implied events has no state in its receipt, and a file's affirmation may be under
	// another subject key than its status.
	if out.State == nil || out.Digests != nil {
		if ahead := e.Effective - out.Recorded; ahead > 0 && ahead <= maxClockWait {
			time.Sleep(time.Duration(ahead) * time.Second)
		}

		licence.Index = out.Index
		state, err := s.currentState(c.Context(), licence, out.Digests)
		if err != nil {
			s.notices.Printf("the change is in the log, but the resulting status could not be read: %v\n", err)
		}

		out.State = state
	}

	if err := out.emit(c, e); err != nil {
		return err
	}

	if !out.hasStatusOf(e) {
		return cli.ResultError(cli.ExitIndeterminate)
	}

	return nil
}

// currentState returns the state of a licence, or of the file with the given signed ranges. It
// returns nil if there is none.
func (s *sender) currentState(
	ctx context.Context,
	in api.StatusRequest,
	ranges []trust.Digest,
) (*api.AuthorityStatus, error) {
	in.Province = s.authority.Province
	lookUp := func() (api.CredentialStatus, error) { return s.node.LookupStatus(ctx, s.token, in) }
	var found api.CredentialStatus
	var err error
	if ranges == nil {
		found, err = whileBusy(ctx, s.notices, lookUp)
	}

	// A status against any range is one against the file. Otherwise the last range decides.
	for _, digest := range ranges {
		in.File = digest
		found, err = whileBusy(ctx, s.notices, lookUp)
		if err != nil || (signedRange{found}).adverse() {
			break
		}
	}

	if err != nil {
		return nil, err
	}

	return found.Deciding(s.authority.Authority), nil
}

func (out *pushedOutput) hasStatusOf(e statuslog.Event) bool {
	return out.State != nil && out.State.Status == e.Status
}

// printResult prints the receipt, and why the licence does not have the status of e, if so.
func (out *pushedOutput) printResult(w i18n.Printer, e statuslog.Event) {
	if out.hasStatusOf(e) {
		w.Printf("%s: batch %d is at position %d of the status log of %s\n",
			w.Pick(e.Status.Chinese(), e.Status.String()), out.Number, out.Position, out.Province)
		return
	}

	switch {
	case e.Effective > out.Recorded+maxClockWait:
		w.Printf("NOT YET IN FORCE: the change is dated %s, and the node's time was %s\n", e.Effective, out.Recorded)
	case out.State != nil:
		printWhyNot(w, e, out.State)
	}

	w.Printf("recorded: batch %d is at position %d of the status log of %s\n", out.Number, out.Position, out.Province)
}

// printWhyNot explains a state that prevails over e.
func printWhyNot(w i18n.Printer, e statuslog.Event, state *api.AuthorityStatus) {
	if state.Status == statuslog.StatusUnknown {
		w.Printf(
			"the file has never been affirmed, so its status is not known; `hutong issuer affirm` makes it valid\n",
		)
		return
	}

	w.Printf("still %s since %s, by the event at %d/%d\n",
		w.Pick(state.StatusZH, state.Status.String()), state.Since, state.Position.Position, state.Position.Index)
	switch {
	case state.Status == statuslog.StatusExpired:
		w.Printf("the end that the authority has stated has passed\n")
	case state.Status == statuslog.StatusSuperseded:
		w.Printf("a newer credential has replaced this one, and keeps its own status\n")
	case state.Status.Final():
		w.Printf("that status is final, and only a correction reverses it\n")
	case !e.Effective.IsZero() && e.Effective < state.Since:
		w.Printf(
			"the change takes effect before that status began, so it does not replace it; repeat it without --effective\n",
		)
	case state.Licence != nil:
		w.Printf("the file has the status of its licence\n")
	}
}

package issuer

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxClockWaitSeconds is how many seconds a command waits for its event to take effect. An
// authority that signs dates the event by its own clock, which may be ahead of the node's.
const maxClockWaitSeconds trust.Time = 5

// pushResult is the result for one credential.
type pushResult struct {
	File string `json:"file,omitzero"` // with multiple credentials: the path, or # and the credential's number
	api.Receipt
	// Resent is the number of an earlier batch that was sent again first.
	Resent uint64 `json:"resent,omitzero"`
	// ResentEvents is set if earlier events without a receipt were resent.
	ResentEvents bool `json:"resentEvents,omitzero"`
	// Published means that another province has the batch. It is set only with --wait-replicated.
	Published bool `json:"published,omitzero"`
	// Unchanged is set if the credential was already affirmed, or already had the final status. The
	// receipt then contains only the state.
	Unchanged bool `json:"unchanged,omitzero"`

	Proposal *trust.Digest  `json:"proposal,omitzero"` // the events wait for a second officer, and the receipt is empty
	Digests  []trust.Digest `json:"digests,omitzero"`  // of the signed ranges of a sealed file

	// Expires is the expiry date of an affirmed credential with an identifier or a handle. It is absent
	// unless the licence is listed and nothing is stated against it.
	Expires trust.Time `json:"expires,omitzero"`
}

// fillResultStates sets the state of each target whose events are in the log. A failure causes only
// a warning, because the receipts must still be printed.
func (s *sender) fillResultStates(ctx context.Context, targets []*target) {
	var pendingTargets []*target
	var waitSeconds trust.Time
	for _, t := range withoutFailedTargets(targets) {
		if t.result == nil || t.result.Proposal != nil {
			continue
		}

		// A batch with several events has no state in its receipt, and a file's affirmation may be
		// under a different subject key from its status.
		if t.result.State != nil && t.rangeDigests == nil {
			continue
		}

		t.result.State = nil
		pendingTargets = append(pendingTargets, t)
		if secondsAhead := t.statedEvent.Effective - t.result.Recorded; secondsAhead <= maxClockWaitSeconds {
			waitSeconds = max(waitSeconds, secondsAhead)
		}
	}

	time.Sleep(time.Duration(waitSeconds) * time.Second)
	if err := s.fetchStates(ctx, pendingTargets); err != nil {
		s.notices.Printf("the change is in the log, but the resulting status could not be read: %v\n", err)
	}
}

func (s *sender) fetchStates(ctx context.Context, targets []*target) error {
	statusByDigest, err := s.lookupRanges(ctx, targets)
	if err != nil {
		return err
	}

	isAdverse := func(st api.AuthorityStatus) bool { return st.Status != statuslog.StatusValid }
	for _, t := range targets {
		var status api.CredentialStatus
		if t.rangeDigests == nil {
			request := api.StatusRequest{
				Handle:     t.licence.handle,
				Identifier: t.licence.identifier,
				Index:      t.result.Index,
			}
			if status, err = s.lookupStatus(ctx, request); err != nil {
				return err
			}
		}

		// An adverse status on any range applies to the whole file. Otherwise the last range
		// decides.
		for _, digest := range t.rangeDigests {
			status.Statuses = statusByDigest[digest].Statuses
			status.Affirmations = statusByDigest[digest].Affirmations
			if slices.ContainsFunc(status.Statuses, isAdverse) {
				break
			}
		}

		t.result.State = status.DecidingStatus(s.authority.Authority)
	}

	return nil
}

// reflectsEvent reports whether e has had its effect. An issuance is not meant to change any
// status.
func (out *pushResult) reflectsEvent(e statuslog.Event) bool {
	return e.Kind == statuslog.KindIssuance || (out.State != nil && out.State.Status == e.Status)
}

func (out *pushResult) emit(c *cobra.Command, event statuslog.Event) error {
	return cli.Emit(c, out, func(w i18n.Printer) {
		defer printDigests(w, out.Digests)

		if out.File != "" {
			w.Printf("%s: ", out.File)
		}

		if out.Proposal != nil {
			w.Printf("NOT YET IN FORCE: a second officer must approve proposal %s in the console\n",
				out.Proposal.Short())
			return
		}

		if out.Resent > 0 {
			w.Printf("batch %d had no receipt, so it was resent first\n", out.Resent)
		}

		if out.ResentEvents {
			w.Printf("an earlier request had no receipt, so it was resent first; it counts only once\n")
		}

		out.printReceipt(w, event)
		if event.Kind == statuslog.KindAffirmation && out.reflectsEvent(event) {
			printExpiry(w, event.Expires)
		} else if !out.Expires.IsZero() {
			printExpiry(w, out.Expires)
		}

		if out.Published {
			w.Printf("replicated: another province has the change\n")
		}
	})
}

// printReceipt prints the receipt. If the licence does not have the event's status, it also
// explains why.
func (out *pushResult) printReceipt(w i18n.Printer, event statuslog.Event) {
	switch {
	case out.reflectsEvent(event):
	case out.Unchanged && event.Effective > cli.Now():
		w.Printf("NOT YET IN FORCE: the affirmation is dated %s\n", event.Effective)
	case !out.Unchanged && event.Effective > out.Recorded+maxClockWaitSeconds:
		w.Printf("NOT YET IN FORCE: the change is dated %s, and the node's time was %s\n",
			event.Effective, out.Recorded)
	case out.State != nil:
		printPrevailingState(w, event, out.State)
	}

	switch {
	case out.Unchanged && event.Status.IsFinal():
		w.Printf("already %s; nothing was sent\n", event.Status)
	case out.Unchanged:
		w.Printf("already affirmed; nothing was changed\n")
	case !out.reflectsEvent(event):
		w.Printf("recorded: batch %d is at position %d of the status log of %s\n",
			out.Number, out.Position, out.Province)
	case event.Kind == statuslog.KindCredential:
		w.Printf("%s: batch %d is at position %d of the status log of %s\n",
			event.Status, out.Number, out.Position, out.Province)
	default:
		w.Printf("affirmed: batch %d is at position %d of the status log of %s\n",
			out.Number, out.Position, out.Province)
	}
}

// printExpiry prints the expiry date of an affirmation, so that the officer can notice a typing
// mistake and sees a date that was taken from the file.
func printExpiry(w i18n.Printer, expiresAt trust.Time) {
	switch {
	case expiresAt.IsZero():
		w.Printf("expiry date: not known; to state it, affirm this file by itself with --expires\n")
	case expiresAt == statuslog.NoExpiry:
		w.Printf("expiry date: none (permanent)\n")
	case expiresAt <= cli.Now()+maxClockWaitSeconds:
		// A date that is changed to the past is logged as the next second, so the file may still
		// have been valid when its state was read.
		w.Printf("the expiry date stated by the authority has passed\n")
	default:
		w.Printf("expiry date: %s\n", expiresAt.Std().In(trust.ChinaZone).Format(time.DateOnly))
	}
}

// printPrevailingState explains why state prevails over event.
func printPrevailingState(w i18n.Printer, event statuslog.Event, state *api.AuthorityStatus) {
	if state.Status == statuslog.StatusUnknown {
		w.Printf("the file has never been affirmed, so its status is not known; run `hutong issuer affirm` to make it valid\n")
		return
	}

	w.Printf("still %s since %s, because of the event at %d/%d\n",
		w.Pick(state.StatusZH, state.Status.String()), state.Since, state.Position.Position, state.Position.Index)
	switch {
	case state.Status == statuslog.StatusExpired:
		w.Printf("the expiry date stated by the authority has passed\n")
	case state.Status == statuslog.StatusSuperseded:
		w.Printf("a newer credential has replaced this one, and keeps its own status\n")
	case state.Status.IsFinal():
		w.Printf("that status is final, and only a correction can reverse it\n")
	case state.Licence != nil:
		w.Printf("the file has the status of its licence\n")
	case !event.Effective.IsZero() && event.Effective < state.Since:
		w.Printf("the change is dated before that status began, so it does not replace the status; run the command again without --effective\n")
	}
}

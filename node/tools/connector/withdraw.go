package connector

import (
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The cluster refuses a proposal once the log has a later event about one of its subjects. But a row
// can change without causing an event: the log may already agree with it, or its new event may need
// approval too. The connector therefore withdraws a renewal, reinstatement or affirmation that its
// row no longer asks for. It leaves an adverse status to the second officer, because the table may
// have dropped the licence or been restored from a backup.

// A proposedChange is the part of an event that does not depend on when the event was derived.
type proposedChange struct {
	key       rowKey
	status    statuslog.Status
	expiresAt trust.Time
	licence   trust.Subject
}

func newProposedChange(k rowKey, status statuslog.Status, expiresAt trust.Time, licence *trust.Subject) proposedChange {
	change := proposedChange{key: k, status: status, expiresAt: expiresAt}
	if licence != nil {
		change.licence = *licence
	}

	return change
}

// at returns the change in a form in which all past expiry dates are equal. An event cannot expire
// before it takes effect, so such a date may differ in every pass.
func (p proposedChange) at(now trust.Time) proposedChange {
	if hasExpired(p.expiresAt, now) {
		p.expiresAt = now
	}

	return p
}

// isOwnProposal reports whether the connector of this source has made the proposal. An officer or
// another source may use the same token.
func (c *Connector) isOwnProposal(proposal *api.Proposal) bool {
	return proposal.Own && slices.ContainsFunc(proposal.Events, func(e api.Event) bool {
		code := statusCodeForHistory(e.SourceStatusCode, c.store.sourceName)
		return isFromConnector(&statuslog.Entry{Event: statuslog.Event{SourceStatusCode: code}})
	})
}

// withdrawOutdatedProposals withdraws each of the source's pending proposals that has an outdated
// change. It must be called before sendPending, which proposes their other changes again.
func (o *outbox) withdrawOutdatedProposals(ctx context.Context, now trust.Time) error {
	if o.cfg.DryRun {
		return nil
	}

	outdatedChanges := o.findOutdatedChanges(now)
	if o.view.err != nil {
		return o.view.err
	}

	isOutdated := func(change proposedChange) bool { return outdatedChanges[change.at(now)] }
	for id, changes := range o.ownProposals {
		if o.proposalStatusByID[id] != state.ProposalPending || !slices.ContainsFunc(changes, isOutdated) {
			continue
		}

		if err := o.withdrawProposal(ctx, id); err != nil {
			return err
		}
	}

	return nil
}

// findOutdatedChanges returns the changes with the status valid that the source has proposed, and
// that no row asks for now. It relies on a row staying pending while its change awaits approval.
func (o *outbox) findOutdatedChanges(now trust.Time) map[proposedChange]bool {
	outdated := map[proposedChange]bool{}
	for _, changes := range o.ownProposals {
		for _, change := range changes {
			if change.status == statuslog.StatusValid {
				outdated[change.at(now)] = true
			}
		}
	}

	for r := range o.view.rows(tablePending) {
		if len(outdated) == 0 {
			break
		}

		h := o.view.rowHistory(r)
		statusEvent, problem := o.view.decideEvent(r, h, now)
		supplement, _ := o.view.supplementaryEvent(r, h, statusEvent, problem, now)
		if o.wouldReinstateTooEarly(r, statusEvent, supplement, now) {
			statusEvent = nil
		}

		for _, e := range []*statuslog.Event{statusEvent, supplement} {
			if e != nil {
				change := newProposedChange(newRowKey(e.Kind, e.Subject), e.Status, e.Expires, e.Licence)
				delete(outdated, change.at(now))
			}
		}
	}

	return outdated
}

// withdrawProposal returns errLogChanged if an officer has decided first.
func (o *outbox) withdrawProposal(ctx context.Context, id trust.Digest) error {
	// The node lists a withdrawn proposal as rejected, which would hold its other changes back. So
	// forget it first. If it stays open, the next pass records it again.
	w := o.store.newWriteBatch()
	for _, change := range o.ownProposals[id] {
		o.view.forEachValue(tableProposed, change.key, func(_, value []byte) {
			if trust.Digest(value) == id {
				w.delete(tableProposed, change.key)
			}
		})
	}

	delete(o.recordedProposals, id)
	delete(o.ownProposals, id)
	delete(o.proposalStatusByID, id)
	if err := w.commit(true); err != nil {
		return err
	}

	_, err := callWithRetry(ctx, o.Connector, func() (api.Proposal, error) {
		return o.cfg.Client.WithdrawProposal(ctx, o.cfg.Token, id)
	})
	if hasProblemCode(err, state.Conflict) {
		return errLogChanged
	} else if err != nil {
		return fmt.Errorf("withdrawing the proposal %s: %w", id.Short(), err)
	}

	o.cfg.Log.Info("withdrew a proposal that no longer matches the table", "proposal", id.Short())
	return nil
}

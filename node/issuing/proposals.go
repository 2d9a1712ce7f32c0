package issuing

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// ProposalStore stores changes that wait for a second officer. Both methods are idempotent and
// return once the cluster has committed.
type ProposalStore interface {
	OpenProposal(context.Context, *state.OpenProposal) error
	DecideProposal(context.Context, *state.DecideProposal) error
}

// OfficerOf converts a principal to the form in which the cluster records it in proposals.
func OfficerOf(p access.Principal) state.Officer {
	return state.Officer{Name: p.Name, PersonDigests: p.IdentityDigests(), IsMachine: p.Machine}
}

func (h *Handler) handlePropose(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodyQuota, statuslog.MaxBatchBytes)
	if err != nil {
		return err
	}

	proposal := &state.OpenProposal{Authority: c.Principal.Authority, Officer: OfficerOf(c.Principal)}
	if proposal.IdempotencyKey, err = route.IdempotencyKey(c.R); err != nil {
		return err
	}

	req, err := parseEventsRequest(c, body)
	if err != nil {
		return err
	}

	change, err := h.prepareProposedChange(c, req, proposal.IdempotencyKey)
	if err != nil {
		return err
	}

	proposal.Events, _ = statement.WithoutFreeText(change.expandedEvents)
	proposal.IdempotencyKey = change.idempotencyKey
	if proposal.IdempotencyKey == "" {
		return trust.Refuse(trust.Malformed, "a proposal needs a revision or an %s", api.IdempotencyKeyHeader)
	}

	view := h.Registry.View()
	if err := h.checkBatchContent(view, proposal.Authority, proposal.Events...); err != nil {
		return err
	}

	if !h.describeAuthority(view, proposal.Authority).Operated {
		return trust.Refuse(trust.UnknownKey, "the cluster does not sign for this authority")
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.checkAppendable(ctx, proposal.Authority, proposal.Events, trust.Digest{}, ""); err != nil {
		return err
	}

	if err := h.cfg.Proposals.OpenProposal(ctx, proposal); err != nil {
		return err
	}

	return h.respondWithProposal(c, proposal.ID(), change.warnings...)
}

func (h *Handler) handleListProposals(c *route.Call) error {
	subjects, err := parseSubjectsParam(c.R.URL.Query())
	if err != nil {
		return err
	}

	tx, err := h.Registry.ReadTxAt(c.R.Context(), route.Linearizable, 0)
	if err != nil {
		return err
	}
	defer tx.Close()

	proposals, err := state.Proposals(tx.StoreReader(), c.Principal.Authority)
	if err != nil {
		return err
	}

	resp := []api.Proposal{}
	for _, p := range slices.Backward(proposals) {
		if subjects == nil {
			resp = append(resp, h.toAPIProposal(c, &p, nil))
			continue
		}

		events, err := h.waitingEventsAbout(tx.StoreReader(), c.Principal.Authority, &p, subjects)
		if err != nil {
			return err
		}

		if len(events) > 0 {
			resp = append(resp, h.toAPIProposal(c, &p, events))
		}
	}

	return c.WritePrivateJSON(resp)
}

// parseSubjectsParam returns nil if the parameter is absent.
func parseSubjectsParam(query url.Values) (subjects []trust.Subject, _ error) {
	if !query.Has("subjects") {
		return nil, nil
	}

	for text := range strings.SplitSeq(query.Get("subjects"), ",") {
		var subject trust.Subject
		if err := subject.UnmarshalText([]byte(text)); err != nil {
			return nil, route.Malformed("subjects", err)
		}

		subjects = append(subjects, subject)
	}

	return subjects, nil
}

// waitingEventsAbout returns the events of p that have one of the subjects, or none if p is closed.
func (h *Handler) waitingEventsAbout(
	r store.Reader,
	authority string,
	p *state.Proposal,
	subjects []trust.Subject,
) ([]statuslog.Event, error) {
	if !p.IsOpen(h.Now()) {
		return nil, nil
	}

	_, events, err := state.LoadProposal(r, authority, p.ID)
	return slices.DeleteFunc(events, func(e statuslog.Event) bool { return !slices.Contains(subjects, e.Subject) }), err
}

func (h *Handler) handleGetProposal(c *route.Call) error {
	id, err := trust.ParseDigest(c.R.PathValue("id"))
	if err != nil {
		return route.Malformed("id", err)
	}

	return h.respondWithProposal(c, id)
}

// newDecisionHandler returns the handler that moves a proposal to newStatus. The state machine
// enforces who may do so, and that only one decision takes effect. A program may only withdraw its
// own proposal.
func (h *Handler) newDecisionHandler(newStatus state.ProposalStatus) func(*route.Call) error {
	return func(c *route.Call) error {
		if c.Principal.Machine && newStatus != state.ProposalRejected {
			return session.ErrPersonRequired
		}

		id, err := trust.ParseDigest(c.R.PathValue("id"))
		if err != nil {
			return route.Malformed("id", err)
		}

		// An unknown ID gets "not found" before anything is sent to the cluster.
		proposal, events, err := h.loadProposal(c, id)
		if err != nil {
			return err
		}

		if c.Principal.Machine && !proposal.Proposer.Is(OfficerOf(c.Principal)) {
			return session.ErrPersonRequired
		}

		if newStatus == state.ProposalApproved && proposal.Status == state.ProposalPending {
			if err := checkRemarks(events); err != nil { // an earlier release has opened the proposal
				return err
			}
		}

		ctx, cancel := c.ProposalContext()
		defer cancel()

		decision := state.DecideProposal{
			Authority: c.Principal.Authority,
			Officer:   OfficerOf(c.Principal),
			ID:        id,
			Status:    newStatus,
		}
		if err := h.cfg.Proposals.DecideProposal(ctx, &decision); err != nil {
			return err
		}

		if err := h.appendIfApproved(ctx, c, decision); err != nil {
			return err
		}

		proposal, events, err = h.loadProposal(c, id)
		if err != nil {
			return err
		}

		out := h.toAPIProposal(c, proposal, events)
		if proposal.Status == state.ProposalRecorded && proposal.EventCount == 1 {
			// loadProposal has waited for the batch
			out.State = h.resultingStatus(c, 0, proposal.FirstEvent, api.Event{})
		}

		return c.WritePrivateJSON(out)
	}
}

// appendIfApproved appends the events of a proposal if it is approved. Its ID is the idempotency
// key, so any node may repeat this. The state machine closes the proposal in the same step, as
// recorded or as outdated.
func (h *Handler) appendIfApproved(ctx context.Context, c *route.Call, decision state.DecideProposal) error {
	proposal, events, err := h.loadProposal(c, decision.ID)
	if err != nil {
		return err
	}

	if proposal.Status != state.ProposalApproved {
		return nil
	}

	receipt, err := h.cfg.StatusLog.AppendEventsOnce(ctx, decision.Authority, decision.ID.String(), events)
	if err != nil {
		return err
	}

	c.Log.Info("appended an approved proposal",
		"proposer", proposal.Proposer.Name, "approver", proposal.Decider, "position", receipt.Position)
	return nil
}

func (h *Handler) loadProposal(c *route.Call, id trust.Digest) (*state.Proposal, []statuslog.Event, error) {
	tx, err := h.Registry.ReadTxAt(c.R.Context(), route.Linearizable, 0)
	if err != nil {
		return nil, nil, err
	}
	defer tx.Close()

	p, events, err := state.LoadProposal(tx.StoreReader(), c.Principal.Authority, id)
	if err != nil {
		return p, events, err
	}

	if p == nil {
		return p, events, route.NotFound("This authority has no such proposal")
	}

	return p, events, nil
}

func (h *Handler) respondWithProposal(c *route.Call, id trust.Digest, warnings ...string) error {
	p, events, err := h.loadProposal(c, id)
	if err != nil {
		return err
	}

	out := h.toAPIProposal(c, p, events)
	out.Warnings = warnings
	return c.WritePrivateJSON(out)
}

// toAPIProposal converts p with the given events, or with its first event if there are none.
func (h *Handler) toAPIProposal(c *route.Call, p *state.Proposal, events []statuslog.Event) api.Proposal {
	out := api.Proposal{
		ID:       p.ID,
		Stage:    string(p.StatusAt(h.Now())),
		Proposer: p.Proposer.Name,
		Proposed: p.ProposedAt,
		Own:      p.Proposer.Is(OfficerOf(c.Principal)),
		Decider:  p.Decider,
		Decided:  p.DecidedAt,
		Count:    p.EventCount,
	}
	if len(events) == 0 {
		events = []statuslog.Event{p.FirstEvent}
	}

	for i := range events {
		out.Events = append(out.Events, api.EventFromLog(&events[i]))
	}

	if p.Status == state.ProposalRecorded {
		out.Position = &p.Position
	}

	return out
}

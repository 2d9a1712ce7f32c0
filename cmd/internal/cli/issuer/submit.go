package issuer

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// warnUnlessSealMaker warns that the seal events of an authority that is not a seal maker affect
// only its own licences.
func (s *sender) warnUnlessSealMaker() {
	if s.authorityProfileErr == nil && !s.authorityProfile.SealMaker {
		s.notices.Printf("warning: this authority has no anchor with the role sealMaker, so its statements apply only to the seals that it has used itself\n")
	}
}

func (s *sender) newEventsRequest(events []statuslog.Event) api.Events {
	request := api.Events{Authority: s.authority.Authority}
	for i := range events {
		request.Events = append(request.Events, api.EventFromLog(&events[i]))
	}

	return request
}

// previewEvents returns what each of at most statuslog.MaxEvents events would do.
func (s *sender) previewEvents(ctx context.Context, events []statuslog.Event) ([]api.EventPreview, error) {
	return s.previewRequest(ctx, s.withFileDigests(s.newEventsRequest(events)))
}

func (s *sender) previewRequest(ctx context.Context, request api.Events) ([]api.EventPreview, error) {
	previews, err := retryWhileBusy(ctx, s.notices, func() ([]api.EventPreview, error) {
		return s.nodeClient.Preview(ctx, s.token, request)
	})
	if err != nil {
		return previews, err
	}

	if len(previews) != len(request.Events) {
		return previews, fmt.Errorf("the node previewed %d of %d events", len(previews), len(request.Events))
	}

	return previews, nil
}

// needsApproval reports whether the events with these previews must be proposed.
func (s *sender) needsApproval(previews []api.EventPreview) bool {
	return s.clusterSigns && slices.ContainsFunc(previews, func(p api.EventPreview) bool { return p.Approval })
}

// submitBatch sends events as one batch, or proposes them if they need a second officer. It adds
// the result to out.
func (s *sender) submitBatch(
	ctx context.Context,
	events []statuslog.Event,
	previews []api.EventPreview,
	out *submitOutput,
) error {
	result, err := s.pushOrPropose(ctx, events, previews)
	switch {
	case err != nil:
		return err
	case result.Proposal != nil:
		out.Proposals = append(out.Proposals, *result.Proposal)
	default:
		out.Receipts = append(out.Receipts, result.Receipt)
	}

	return nil
}

type submitOutput struct {
	Events    int            `json:"events"`             // sent or proposed
	Known     int            `json:"known,omitzero"`     // rows that the log already had
	BadRows   []int          `json:"badRows,omitzero"`   // not sent
	Receipts  []api.Receipt  `json:"receipts,omitzero"`  // one for each batch
	Proposals []trust.Digest `json:"proposals,omitzero"` // instead of receipts, if a second officer must approve
}

func (out *submitOutput) emit(c *cobra.Command) error {
	return cli.Emit(c, out, func(w i18n.Printer) {
		for _, r := range out.Receipts {
			w.Printf("%d events: batch %d is at position %d of the status log of %s\n",
				r.Count, r.Number, r.Position, r.Province)
		}

		for _, id := range out.Proposals {
			w.Printf("NOT YET IN FORCE: a second officer must approve proposal %s in the console\n", id.Short())
		}

		if out.Known > 0 || out.Events == 0 {
			w.Printf("%d rows were already in the log\n", out.Known)
		}
	})
}

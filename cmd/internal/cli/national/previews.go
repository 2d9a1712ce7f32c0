package national

import (
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
)

// describe prints waiting lists in brief.
func (r *relay) describe(waiting []*draft.Draft) {
	for _, d := range waiting {
		cli.PrintHangingIndent(cli.PreviewWriter(r.c), 0, "%s", brief(d))
	}
}

func brief(d *draft.Draft) phrase.Text {
	if stopped := d.EmergencyProvinces(); stopped != nil {
		return phrase.New("national list %d, digest %s: an emergency about %s, signed by %s",
			d.Sequence, d.Digest.Short(), joinCodes(stopped), joinKeys(d.SignedBy))
	}

	return phrase.New("national list %d, digest %s: a routine list, signed by %s",
		d.Sequence, d.Digest.Short(), joinKeys(d.SignedBy))
}

func joinKeys(ids []trust.KeyID) string {
	var short []string
	for _, id := range ids {
		short = append(short, id.Short())
	}

	return strings.Join(short, " ")
}

func (r *relay) previews(s *signer.Session, plan []signer.Step, own *ownDraft) (previews []*signing.Preview, _ error) {
	for i, step := range plan {
		p, err := coordinator.PreviewCopy(step.List, step.Predecessor)
		if err != nil {
			return nil, err
		}

		if own != nil && own.preview != nil && i == len(plan)-1 {
			p = own.preview
		}

		if s.HasSignedOnlyAsFile(step.List) {
			p.Warnings = append(
				p.Warnings,
				phrase.New(
					"You signed this list as a file. If the coordinator has discarded it, stop and add --discarded.",
				),
			)
		}

		for _, rival := range s.Rivals(step.List) {
			p.Warnings = append(p.Warnings, phrase.New("This voids %s.", brief(rival)))
		}

		if d := s.FindWaiting(step.List.Digest); d != nil && s.HasSigned(d) {
			p.Warnings = append(p.Warnings, phrase.New("You have signed this list already, and your key counts once."))
		}

		p.Warnings = append(p.Warnings, r.doubtPins(step)...)
		previews = append(previews, p)
	}

	return previews, nil
}

// doubtPins asks the node whether a newly pinned head comes after a change that looks wrong. That
// is only advice, so an error is ignored.
func (r *relay) doubtPins(step signer.Step) (doubts []phrase.Text) {
	for _, p := range step.List.Provinces {
		was, listed := step.Predecessor.Province(p.Code)
		if !listed || p.Compromised == nil || reflect.DeepEqual(p.Compromised, was.Compromised) {
			continue
		}

		if state, _ := cli.FetchNodeState(r.c.Context(), r.first()); state.Province == p.Code {
			doubts = append(
				doubts,
				phrase.New("This node belongs to %s itself. Use a node of another province.", p.Code),
			)
		}

		all, _ := cli.CallNode(r.first(), func(n *client.Client) (api.CountryChanges, error) {
			return n.CountryChanges(r.c.Context(), p.Code)
		})

		for _, w := range all.Warnings {
			pin := p.Compromised.Head
			if w.Recent && w.Before != nil && w.Before.Epoch == pin.Epoch && w.Before.Sequence < pin.Sequence {
				doubts = append(
					doubts,
					phrase.New("The pinned head keeps trust list %d, in which %s",
						w.List, say(cli.PreviewWriter(r.c), w.Text)),
				)
			}
		}
	}

	return doubts
}

func printRelayed(w i18n.Printer, out []relayedList, node string) {
	for _, l := range out {
		w.Printf("digest %s\n", l.Digest)
		switch {
		case l.InForce:
			w.Printf("national list %d is in force at the node, which passes it on\n", l.Number)
			l.Spread.print(w)
		case l.Missing > 0:
			w.Printf("national list %d waits at the node; missing signatures: %d\n", l.Number, l.Missing)
		default:
			w.Printf("national list %d has all signatures, but is not in force at the node yet\n", l.Number)
		}
	}

	if out[len(out)-1].Missing > 0 {
		w.Printf("The next signer must name the same node: `hutong national sign --node %s`.\n", node)
		w.Printf("Tell all signers: a list that they complete at another node voids this one.\n")
	}
}

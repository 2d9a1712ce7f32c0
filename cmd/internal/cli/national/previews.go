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

// printWaitingLists prints a summary of each waiting list.
func (ls *listSigner) printWaitingLists(waiting []*draft.Draft) {
	for _, d := range waiting {
		cli.PrintHangingIndent(cli.PreviewPrinter(ls.c), 0, "%s", summarizeDraft(d))
	}
}

func summarizeDraft(d *draft.Draft) phrase.Text {
	if stoppedProvinces := d.EmergencyProvinces(); stoppedProvinces != nil {
		return phrase.New("national list %d, digest %s: an emergency list for %s, signed by %s",
			d.Sequence, d.Digest.Short(), joinCodes(stoppedProvinces), joinKeys(d.SignedBy))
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

func (ls *listSigner) buildPreviews(
	session *signer.Session,
	plan []signer.Step,
	local *localDraft,
) (previews []*signing.Preview, _ error) {
	for i, step := range plan {
		preview, err := coordinator.PreviewListCopy(step.List, step.Predecessor)
		if err != nil {
			return nil, err
		}

		if local != nil && local.preview != nil && i == len(plan)-1 {
			preview = local.preview
		}

		if session.HasSignedOnlyAsFile(step.List) {
			preview.Warnings = append(
				preview.Warnings,
				phrase.New(
					"You signed this list as a file. If the coordinator has discarded it, stop and add --discarded.",
				),
			)
		}

		for _, rival := range session.ConflictingLists(step.List) {
			preview.Warnings = append(preview.Warnings, phrase.New("This voids %s.", summarizeDraft(rival)))
		}

		if d := session.FindWaitingList(step.List.Digest); d != nil && session.HasSigned(d) {
			preview.Warnings = append(
				preview.Warnings,
				phrase.New("You have already signed this list; your key counts only once."),
			)
		}

		preview.Warnings = append(preview.Warnings, ls.pinWarnings(step)...)
		previews = append(previews, preview)
	}

	return previews, nil
}

// pinWarnings asks the node whether a newly pinned head comes after a suspicious change. The result
// is only advice, so errors are ignored.
func (ls *listSigner) pinWarnings(step signer.Step) (warnings []phrase.Text) {
	for _, entry := range step.List.Provinces {
		previousEntry, wasListed := step.Predecessor.Province(entry.Code)
		if !wasListed || entry.Compromised == nil || reflect.DeepEqual(entry.Compromised, previousEntry.Compromised) {
			continue
		}

		if state, _ := cli.FetchNodeState(ls.c.Context(), ls.firstNode()); state.Province == entry.Code {
			warnings = append(
				warnings,
				phrase.New("This node belongs to %s itself. Use a node of another province.", entry.Code),
			)
		}

		changes, _ := cli.CallNode(ls.firstNode(), func(n *client.Client) (api.CountryChanges, error) {
			return n.CountryChanges(ls.c.Context(), entry.Code)
		})

		for _, w := range changes.Warnings {
			pin := entry.Compromised.Head
			if w.Recent && w.Before != nil && w.Before.Epoch == pin.Epoch && w.Before.Sequence < pin.Sequence {
				warnings = append(
					warnings,
					phrase.New("The pinned head keeps trust list %d, in which %s",
						w.List, displayText(cli.PreviewPrinter(ls.c), w.Text)),
				)
			}
		}
	}

	return warnings
}

func printPostedLists(w i18n.Printer, out []postedList, node string) {
	for _, l := range out {
		w.Printf("digest %s\n", l.Digest)
		switch {
		case l.InForce:
			w.Printf("national list %d is in force at the node, which passes it on\n", l.Number)
			l.Spread.print(w)
		case l.Missing > 0:
			w.Printf("national list %d is waiting at the node; missing signatures: %d\n", l.Number, l.Missing)
		default:
			w.Printf("national list %d has all signatures, but is not in force at the node yet\n", l.Number)
		}
	}

	if out[len(out)-1].Missing > 0 {
		w.Printf("The next signer must use the same node: `hutong national sign --node %s`.\n", node)
		w.Printf("Tell all signers: if they complete a list at another node, it voids this one.\n")
	}
}

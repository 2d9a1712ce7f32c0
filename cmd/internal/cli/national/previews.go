package national

import (
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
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
func (ls *listSigner) printWaitingLists(waitingLists []*draft.Draft) {
	for _, d := range waitingLists {
		cli.PrintHangingIndent(cli.PreviewPrinter(ls.cmd), 0, "%s", summarizeDraft(d))
	}
}

func summarizeDraft(d *draft.Draft) phrase.Text {
	if suspendedProvinces := d.EmergencyProvinces(); suspendedProvinces != nil {
		return phrase.New("national list %d, digest %s: an emergency list for %s, signed by %s",
			d.Sequence, d.Digest.Short(), joinProvinceCodes(suspendedProvinces), joinKeyIDs(d.SignedBy))
	}

	return phrase.New("national list %d, digest %s: a routine list, signed by %s",
		d.Sequence, d.Digest.Short(), joinKeyIDs(d.SignedBy))
}

func joinKeyIDs(ids []trust.KeyID) string {
	var shortIDs []string
	for _, id := range ids {
		shortIDs = append(shortIDs, id.Short())
	}

	return strings.Join(shortIDs, " ")
}

func (ls *listSigner) buildPreviews(
	session *signer.Session,
	signingSteps []signer.Step,
	localCopy *localListCopy,
) (previews []*signing.Preview, _ error) {
	for i, step := range signingSteps {
		preview, err := coordinator.PreviewListCopy(step.List, step.Predecessor)
		if err != nil {
			return nil, err
		}

		if localCopy != nil && localCopy.preview != nil && i == len(signingSteps)-1 {
			preview = localCopy.preview
		}

		if session.HasSignedOnlyAsFile(step.List) {
			preview.Warnings = append(
				preview.Warnings,
				phrase.New("You signed this list as a file. If the coordinator has discarded it, stop and add --discarded."),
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

		preview.Warnings = append(preview.Warnings, ls.fetchPinnedHeadWarnings(step)...)
		previews = append(previews, preview)
	}

	return previews, nil
}

// fetchPinnedHeadWarnings asks the node whether a newly pinned head comes after a suspicious
// change. The result is only advice, so errors are ignored.
func (ls *listSigner) fetchPinnedHeadWarnings(step signer.Step) (warnings []phrase.Text) {
	for _, entry := range step.List.Provinces {
		previousEntry, wasListed := step.Predecessor.Province(entry.Code)
		if !wasListed || entry.Compromised == nil || reflect.DeepEqual(entry.Compromised, previousEntry.Compromised) {
			continue
		}

		if state, _ := cli.FetchNodeState(ls.cmd.Context(), ls.firstNode()); state.Province == entry.Code {
			warnings = append(
				warnings,
				phrase.New("This node belongs to %s itself. Use a node of another province.", entry.Code),
			)
		}

		changes, _ := cli.CallNode(ls.firstNode(), func(n *client.Client) (api.CountryChanges, error) {
			return n.CountryChanges(ls.cmd.Context(), entry.Code)
		})

		for _, warning := range changes.Warnings {
			pinnedHead := entry.Compromised.Head
			if warning.Recent && warning.Before != nil && warning.Before.Epoch == pinnedHead.Epoch &&
				warning.Before.Sequence < pinnedHead.Sequence {
				warnings = append(
					warnings,
					phrase.New("The pinned head keeps trust list %d, in which %s",
						warning.List, displayText(cli.PreviewPrinter(ls.cmd), warning.Text)),
				)
			}
		}
	}

	return warnings
}

func printPostedLists(w i18n.Printer, lists []postedList, node string) {
	for _, l := range lists {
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

	if lists[len(lists)-1].Missing > 0 {
		w.Printf("The next signer must use the same node: `hutong national sign --node %s`.\n", node)
		w.Printf("Tell all signers: if they complete a list at another node, it voids this one.\n")
	}
}

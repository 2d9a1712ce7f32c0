package province

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// printPublishReminder prints the last lines of a command that has changed the draft.
func printPublishReminder(w i18n.Printer, p *province.Province) {
	pendingList, progress := p.TrustList.PendingList()
	if pendingList != nil && !progress.Complete && !p.TrustList.MatchesDraft(pendingList) {
		cli.PrintIndented(w, 0,
			"Trust list %d, which is being signed, does not include this change. Publishing will replace that list, and its signers must sign again.",
			pendingList.Number)
	}

	w.Printf("Run `hutong province publish` to put this into force.\n")
}

// resolveTypeNames replaces each type name in types with its code from the national catalogue.
func resolveTypeNames(p *province.Province, types []string) (err error) {
	for i := range types {
		if p.NationalList == nil {
			return province.ErrNoNationalList
		}

		if types[i], err = p.NationalList.TypeCatalogue().Resolve(types[i]); err != nil {
			return fmt.Errorf("%w (`hutong province join` without a file fetches the newest national list, which may have more types)",
				err)
		}
	}

	return nil
}

// definedFlagNames returns the names of the flags that c has so far.
func definedFlagNames(c *cobra.Command) (names []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// firstSetFlag returns the first of the named flags that is on the command line, or "".
func firstSetFlag(c *cobra.Command, names []string) string {
	if i := slices.IndexFunc(names, c.Flags().Changed); i >= 0 {
		return names[i]
	}

	return ""
}

func newDiscardCommand() *cobra.Command {
	c := cli.Command("discard [--draft [ANCHOR] | --restore]", cobra.MaximumNArgs(1),
		"Discard the trust list that is being signed, or revert changes to the draft")
	neverPublished := c.Flags().Bool("never-published", false,
		"also discard a fully signed list, or the last list written to a file; use only if no node has ever received it")
	resetDraft := c.Flags().Bool("draft", false,
		"reset one anchor in the draft, or all anchors, rules and codes, to the last published list")
	restoreFromNodes := c.Flags().Bool("restore", false,
		"reset the draft to what is in force on the nodes or, after a compromise, to the last trust list that still counts")
	c.MarkFlagsMutuallyExclusive("draft", "never-published", "restore")
	flags := addNodeFlags(c)
	oldNode := addOldNodeFlags(c)
	return cli.ProvinceKeyDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		switch anchorID := strings.Join(args, ""); {
		case anchorID != "" && !*resetDraft:
			return fmt.Errorf("discard: %s requires --draft; a trust list that is being signed can only be discarded as a whole",
				"ANCHOR")
		case *restoreFromNodes:
			return restoreDraftFromNodes(c, p, flags, oldNode)
		case *oldNode != (oldNodeFlags{}):
			return errors.New("--old-node requires --restore")
		case *resetDraft:
			return revertDraftToLastPublished(c, p, anchorID)
		case *neverPublished:
			if err := checkNeverPublished(c, p, flags); err != nil {
				return err
			}
		}

		switch err := p.TrustList.DropSignedList(*neverPublished); {
		case errors.Is(err, signing.ErrFullySigned):
			return fmt.Errorf("%w; if you are sure that no node has it, add --never-published", err)
		case errors.Is(err, signing.ErrNothingPending):
			return fmt.Errorf("%w; add --draft to revert changes to the draft", signing.ErrNothingPending)
		case err != nil:
			return err
		}

		return cli.Emitf(c, struct{}{}, "%s\n", phrase.New("discarded the trust list; the draft is unchanged"))
	})
}

// checkNeverPublished returns a refusal if a node has the list that would be discarded, because its
// number would then be signed twice. If no node responds, as on an offline machine, it takes the
// operator's word.
func checkNeverPublished(c *cobra.Command, p *province.Province, flags *nodeFlags) error {
	nodes, err := flags.openTargets(c, p)
	if err != nil {
		return err
	}
	defer nodes.Close()

	pendingList, _ := p.TrustList.PendingList()
	trustList := cmp.Or(pendingList, p.TrustList.LastPublished())
	if trustList == nil {
		return nil
	}

	nodesResponded := nodes.RefreshStates(c.Context()) == nil
	if nodesResponded && nodes.TrustListDigestInForce() == trustList.Digest {
		return trust.Refuse(trust.Rollback,
			"trust list %d is in force on the nodes; correct the draft, and run `hutong province publish`",
			trustList.Number)
	}

	return nil
}

func revertDraftToLastPublished(c *cobra.Command, p *province.Province, anchorID string) error {
	if pendingList, progress := p.TrustList.PendingList(); pendingList != nil && progress.Complete {
		return fmt.Errorf("%w; send it with `hutong province publish` first", signing.ErrFullySigned)
	}

	if err := p.TrustList.DiscardAnchorChanges(anchorID, cli.Now()); err != nil {
		return err
	}

	if anchorID != "" {
		return cli.Emitf(c, struct{}{}, "%s has been reset to the last published list\n", anchorID)
	}

	if err := p.TrustList.DiscardRuleChanges(cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, struct{}{}, "all anchors, rules and codes have been reset to the last published list\n")
}

type restoreOutput struct {
	Number   uint64       `json:"number,omitzero"` // absent if the trust list was not reset
	Digest   trust.Digest `json:"digest,omitzero"`
	Anchors  int          `json:"anchors,omitzero"`
	Settings uint64       `json:"settings,omitzero"` // absent if the settings were not reset
}

// restoreDraftFromNodes resets those parts of the directory that are behind the nodes, or that a
// compromise has invalidated.
func restoreDraftFromNodes(c *cobra.Command, p *province.Province, flags *nodeFlags, oldNode *oldNodeFlags) error {
	subjectKeys, err := oldNode.loadSubjectKeys()
	if err != nil {
		return err
	}

	nodes, err := flags.openTargets(c, p)
	if err != nil {
		return err
	}
	defer nodes.Close()

	nodes.AllowAnyProvince = true // after a compromise, the province's own nodes may be down
	if err := nodes.RefreshStates(c.Context()); err != nil {
		return err
	}

	if err := nodes.ImportNationalLists(c.Context(), p); err != nil {
		return err
	}

	var out restoreOutput
	pinnedDigest := p.TrustList.PinnedListDigest()
	trustList, err := nodes.FetchTrustList(c.Context(), cmp.Or(pinnedDigest, nodes.TrustListDigestInForce()), nil)
	if err != nil {
		return err
	}

	wasKeyDirOutdated := rollout.IsKeyDirOutdated(p, trustList)
	listRestored, err := nodes.RestoreTrustList(c.Context(), p, trustList)
	if err != nil {
		return err
	}

	if listRestored {
		out = restoreOutput{Number: trustList.Number, Digest: trustList.Digest, Anchors: len(trustList.Anchors)}
		cli.PreviewPrinter(c).
			Printf("the draft has been reset to trust list %d, with %d anchors\n", out.Number, out.Anchors)
	}

	lastSettings, err := p.LastSettings()
	if err != nil {
		return err
	}

	// While offline, an old copy of the key directory may have signed settings with higher numbers
	// than those on the nodes.
	if wasKeyDirOutdated && lastSettings != nil &&
		lastSettings.Digest != nodes.MostUpToDate().SettingsState().InForce.Digest {
		lastSettings = nil
	}

	if nodeAhead := nodes.NodeWithNewerSettings(lastSettings); nodeAhead != nil {
		restoredSettings, err := restoreSettings(c, p, nodes, nodeAhead)
		if err != nil {
			return err
		}

		out.Settings = restoredSettings.Number
		cli.PreviewPrinter(c).
			Printf("access.yaml has been restored from province settings %d; settings.yaml is unchanged\n",
				restoredSettings.Number)
	}

	if subjectKeys != nil {
		if err := oldNode.importKeys(c, p, subjectKeys); err != nil {
			return err
		}
	}

	// This is only a warning, because an urgent list can be published as long as the nodes have the
	// key.
	if publishedList := p.TrustList.LastPublished(); publishedList != nil {
		if err := p.CheckSubjectKeys(publishedList); err != nil {
			cli.Stderr(c).Printf("warning: %s\n", rollout.ErrorText(err))
		}
	}

	if out == (restoreOutput{}) && subjectKeys == nil {
		return cli.Emitf(c, out, "the key directory is not behind the nodes; nothing was changed\n")
	}

	return cli.Emitf(c, out,
		"Redo any later changes of your own, check `hutong province show`, and run `hutong province publish`.\n")
}

// restoreSettings copies the settings of nodeAhead into the key directory.
func restoreSettings(
	c *cobra.Command,
	p *province.Province,
	nodes *rollout.Nodes,
	nodeAhead *rollout.Node,
) (*settings.SignedDocument, error) {
	nodeSettings, err := rollout.WithToken(nodes, func(token string) (api.Settings, error) {
		return nodeAhead.Settings(c.Context(), token)
	})
	if err != nil {
		return nil, fmt.Errorf("reading the province settings: %w; retry with --token-file and any remaining operator token, such as a colleague's. As a last resort, if no token is left, run `hutong province publish --overwrite-settings`, which removes all tokens, mirrors and settings that were added after this copy of the key directory was made",
			err)
	}

	return p.RestoreSettings(nodeSettings)
}

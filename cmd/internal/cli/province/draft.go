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
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// toPublish prints the last lines of a command that has changed the draft.
func toPublish(w i18n.Printer, p *province.Province) {
	if d, progress := p.TrustList.PendingList(); d != nil && !progress.Complete && !p.TrustList.MatchesDraft(d) {
		cli.PrintIndented(
			w,
			0,
			"Trust list %d, which is being signed, lacks this change. Publishing replaces it, and its signers sign again.",
			d.Number,
		)
	}

	w.Printf("Run `hutong province publish` to put this into force.\n")
}

// resolveTypes replaces the names among types by their codes in the national catalogue.
func resolveTypes(p *province.Province, types []string) (err error) {
	for i := range types {
		if p.NationalList == nil {
			return province.ErrNoNationalList
		}

		if types[i], err = p.NationalList.TypeCatalogue().Resolve(types[i]); err != nil {
			return fmt.Errorf(
				"%w (`hutong province join` without a file fetches the newest national list, which may have more types)",
				err,
			)
		}
	}

	return nil
}

// flagNames returns the names of the flags that c has so far.
func flagNames(c *cobra.Command) (names []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// firstGiven returns the first of the named flags that is on the command line, or "".
func firstGiven(c *cobra.Command, names []string) string {
	if at := slices.IndexFunc(names, c.Flags().Changed); at >= 0 {
		return names[at]
	}

	return ""
}

func provinceDiscard() *cobra.Command {
	c := cli.Command(
		"discard [--draft [ANCHOR] | --restore]",
		cobra.MaximumNArgs(1),
		"Drop the trust list that is being signed, or revert changes to the draft",
	)
	never := c.Flags().Bool(
		"never-published",
		false,
		"also drop a fully signed list, or the last one written to a file; no node may ever have received it",
	)
	draft := c.Flags().Bool(
		"draft",
		false,
		"reset one anchor of the draft, or all anchors, rules and codes, to the last published list",
	)
	restore := c.Flags().Bool(
		"restore",
		false,
		"reset the draft to what the nodes have in force, or after a compromise to the last trust list that counts",
	)
	c.MarkFlagsMutuallyExclusive("draft", "never-published", "restore")
	flags := addNodeFlags(c)
	old := addOldNodeFlags(c)
	return cli.ProvinceDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		switch id := strings.Join(args, ""); {
		case id != "" && !*draft:
			return fmt.Errorf("discard: %s requires --draft; a list that is being signed is dropped whole", "ANCHOR")
		case *restore:
			return restoreDraft(c, p, flags, old)
		case *old != (oldNodeFlags{}):
			return errors.New("--old-node requires --restore")
		case *draft:
			return revertDraft(c, p, id)
		case *never:
			if err := checkNeverPublished(c, p, flags); err != nil {
				return err
			}
		}

		switch err := p.TrustList.DropSignedList(*never); {
		case errors.Is(err, signing.ErrFullySigned):
			return fmt.Errorf("%w; if you are sure that no node has it, add --never-published", err)
		case errors.Is(err, signing.ErrNothingPending):
			return fmt.Errorf("%w; add --draft to revert changes to the draft", signing.ErrNothingPending)
		case err != nil:
			return err
		}

		return cli.Emitf(c, struct{}{}, "%s\n", phrase.New("dropped; the draft is unchanged"))
	})
}

// checkNeverPublished refuses if a node has the list that would be dropped, whose number would then
// be signed twice. Where no node answers, as on a machine without a network, the operator's
// statement stands.
func checkNeverPublished(c *cobra.Command, p *province.Province, flags *nodeFlags) error {
	nodes, err := flags.open(c, p)
	if err != nil {
		return err
	}
	defer nodes.close()

	pending, _ := p.TrustList.PendingList()
	d := cmp.Or(pending, p.TrustList.LastPublished())
	if d == nil {
		return nil
	}

	reached := nodes.survey() == nil
	if reached && nodes.newestList() == d.Digest {
		return trust.Refuse(
			trust.Rollback,
			"trust list %d is in force at the nodes; correct the draft, and run `hutong province publish`",
			d.Number,
		)
	}

	return nil
}

func revertDraft(c *cobra.Command, p *province.Province, id string) error {
	if d, progress := p.TrustList.PendingList(); d != nil && progress.Complete {
		return fmt.Errorf("%w; send it with `hutong province publish` first", signing.ErrFullySigned)
	}

	if err := p.TrustList.DiscardAnchors(id, cli.Now()); err != nil {
		return err
	}

	if id != "" {
		return cli.Emitf(c, struct{}{}, "%s is reset to the last published list\n", id)
	}

	if err := p.TrustList.DiscardRules(cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, struct{}{}, "every anchor, rule and code is reset to the last published list\n")
}

type restoreOutput struct {
	Number   uint64       `json:"number,omitzero"` // absent if the trust list was not reset
	Digest   trust.Digest `json:"digest,omitzero"`
	Anchors  int          `json:"anchors,omitzero"`
	Settings uint64       `json:"settings,omitzero"` // likewise
}

// restoreDraft resets those parts of the directory that are behind the nodes, or that a compromise
// has made void.
func restoreDraft(c *cobra.Command, p *province.Province, flags *nodeFlags, old *oldNodeFlags) error {
	subjectKeys, err := old.subjectKeys()
	if err != nil {
		return err
	}

	nodes, err := flags.open(c, p)
	if err != nil {
		return err
	}
	defer nodes.close()

	nodes.anyProvince = true // after a compromise, the province's own nodes may be down
	if err := nodes.survey(); err != nil {
		return err
	}

	if err := nodes.importNational(p); err != nil {
		return err
	}

	var out restoreOutput
	pinned := p.TrustList.PinnedDigest()
	d, err := nodes.trustList(cmp.Or(pinned, nodes.newestList()), nil)
	if err != nil {
		return err
	}

	wasOldCopy := isOldCopy(p, d)
	restored, err := nodes.restoreList(p, d)
	if err != nil {
		return err
	}

	if restored {
		out = restoreOutput{Number: d.Number, Digest: d.Digest, Anchors: len(d.Anchors)}
		cli.PreviewWriter(c).Printf("the draft is trust list %d again, with %d anchors\n", out.Number, out.Anchors)
	}

	last, err := p.LastSettings()
	if err != nil {
		return err
	}

	// Without a network, an old copy may have signed settings with higher numbers than the nodes'.
	if wasOldCopy && last != nil && last.Digest != nodes.newest().settings().InForce.Digest {
		last = nil
	}

	if ahead := nodes.settingsAhead(last); ahead != nil {
		s, err := restoreSettings(c, p, nodes, ahead)
		if err != nil {
			return err
		}

		out.Settings = s.Number
		cli.PreviewWriter(c).Printf("access.yaml is that of province settings %d; settings.yaml is unchanged\n",
			s.Number)
	}

	if subjectKeys != nil {
		if err := importSubjectKeys(c, p, subjectKeys); err != nil {
			return err
		}
	}

	// This is no refusal, because an urgent list can be published while the nodes have the key.
	if published := p.TrustList.LastPublished(); published != nil {
		if err := p.CheckSubjectKeys(published); err != nil {
			cli.Stderr(c).Printf("warning: %s\n", explain(err))
		}
	}

	if out == (restoreOutput{}) && subjectKeys == nil {
		return cli.Emitf(c, out, "the key directory is not behind the nodes; nothing changes\n")
	}

	return cli.Emitf(
		c,
		out,
		"Repeat your own later changes, check `hutong province show`, and run `hutong province publish`.\n",
	)
}

// restoreSettings takes over the settings of the node ahead.
func restoreSettings(c *cobra.Command, p *province.Province, nodes *targets, ahead *target) (*settings.Signed, error) {
	there, err := withToken(nodes, func(token string) (api.Settings, error) {
		return ahead.Settings(c.Context(), token)
	})
	if err != nil {
		return nil, fmt.Errorf(
			"reading the province settings: %w; retry with --token-file and any surviving operator token, such as a colleague's or the backup job's. Only if none is left, run `hutong province publish --overwrite-settings`, which removes all tokens, mirrors and settings that were added after this copy was made",
			err,
		)
	}

	return p.RestoreSettings(there)
}

package province

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

type authorityOutput struct {
	Authority string         `json:"authority"`
	Changed   []anchorOutput `json:"changed"`
	Unchanged []anchorOutput `json:"unchanged"`
}

// renameAuthority applies --name to all the issuing anchors of an authority. It refuses the other flags
// in termFlagNames, because an authority's anchors differ in those terms on purpose.
func renameAuthority(c *cobra.Command, p *province.Province, authority string, termFlagNames []string) error {
	otherFlagNames := slices.DeleteFunc(slices.Clone(termFlagNames), func(name string) bool { return name == "name" })
	if flagName := firstSetFlag(c, append(otherFlagNames, "since")); flagName != "" {
		return fmt.Errorf("--%s needs the id of an anchor; `hutong province anchor list %s` shows the ids", flagName, authority)
	}

	changedIDs, err := p.TrustList.RenameAuthority(authority, c.Flag("name").Value.String(), cli.Now())
	if err != nil {
		return err
	}

	return emitAuthority(c, p, authority, changedIDs)
}

// changesOnlyAuthorityTerms reports whether the command line changes nothing but --interval, which
// always applies to the whole authority.
func changesOnlyAuthorityTerms(c *cobra.Command, termFlagNames []string) bool {
	anchorFlagNames := slices.DeleteFunc(slices.Clone(termFlagNames), func(name string) bool {
		return name == "interval"
	})

	return firstSetFlag(c, append(anchorFlagNames, "since")) == ""
}

// findCoveredAnchor returns the id of one of an authority's issuing anchors that the status log covers.
func findCoveredAnchor(p *province.Province, authority string) (string, error) {
	for _, anchor := range p.TrustList.Draft.AnchorsOf(authority) {
		if province.CanIssue(anchor) && anchor.StatusCoverage.Kind == list.CoverageLog {
			return anchor.ID, nil
		}
	}

	return "", fmt.Errorf("authority %s has no issuing anchor with the coverage log; `hutong province anchor list` shows the anchors",
		authority)
}

// changeStatus changes the status of one anchor, or of all the issuing anchors of an authority.
func changeStatus(c *cobra.Command, p *province.Province, idOrCode string, change province.AnchorStatusChange) error {
	if p.TrustList.Draft.NamesAuthority(idOrCode) {
		changedIDs, err := p.TrustList.ChangeAuthorityStatus(idOrCode, change, cli.Now())
		if errors.Is(err, province.ErrGrantNeedsID) {
			printGrantCommands(c, p.TrustList.Draft.AnchorsOf(idOrCode))
		}

		if err != nil {
			return err
		}

		return emitAuthority(c, p, idOrCode, changedIDs)
	}

	anchor, err := p.TrustList.ChangeAnchorStatus(idOrCode, change, cli.Now())
	if err != nil {
		return err
	}

	return emitAnchor(c, p, anchor)
}

// printGrantCommands prints the reason of each suspended anchor, and the command that grants it.
func printGrantCommands(c *cobra.Command, anchors []*list.Anchor) {
	w := cli.Stderr(c)
	for _, anchor := range anchors {
		if anchor.Status == list.Suspended {
			w.Printf("%s %s has been suspended since %s: %s\n", anchor.ID, anchor.Name, anchor.Since, anchor.Reason)
			w.Printf("  if that no longer applies, run `hutong province anchor change %s --grant`\n", anchor.ID)
		}
	}
}

// emitAuthority prints the anchors of an authority after a change to those with changedIDs.
func emitAuthority(c *cobra.Command, p *province.Province, authority string, changedIDs []string) error {
	anchors := p.TrustList.Draft.AnchorsOf(authority)
	out := authorityOutput{Authority: authority, Unchanged: []anchorOutput{}}
	for _, anchor := range anchors {
		if slices.Contains(changedIDs, anchor.ID) {
			out.Changed = append(out.Changed, newAnchorOutput(p, anchor))
		} else {
			out.Unchanged = append(out.Unchanged, newAnchorOutput(p, anchor))
		}
	}

	return cli.Emit(c, out, func(w i18n.Printer) {
		for _, anchor := range anchors {
			if !province.CanIssue(anchor) {
				w.Printf("%s %s (%s) is left unchanged, because other authorities may depend on it\n",
					anchor.ID, anchor.Name, phrase.TermOf("anchor", anchor.Roles[0]))
				continue
			}

			printAnchor(w, p, anchor, newAnchorOutput(p, anchor))
			if len(anchor.Roles) > 1 && anchor.Status != list.Granted {
				w.Printf("  warning: this also stops its seals or timestamps; if other authorities use them, import its certificate again with only that role\n")
			}
		}

		printPublishReminder(w, p)
	})
}

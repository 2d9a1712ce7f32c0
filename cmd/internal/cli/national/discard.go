package national

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

func newDiscardCommand() *cobra.Command {
	c := cli.Command("discard [--draft [CODE]]", cobra.MaximumNArgs(1),
		"Discard the list that is being signed, or revert changes to the draft")
	ws := addWorkspaceFlags(c)
	neverPublished := c.Flags().Bool("never-published", false,
		"discard the list even if it is fully signed; use this only if no node has ever received it")
	revert := c.Flags().
		Bool("draft", false, "reset one entry of the draft, or the whole draft, to the last published list")
	c.MarkFlagsMutuallyExclusive("draft", "never-published")
	return cli.SetAction(c, func(args []string) error {
		switch {
		case *revert:
			return ws.editDraft(func(coord *coordinator.Coordinator) error { return revertDraft(c, coord, args) })
		case len(args) > 0:
			return fmt.Errorf("discard: %s requires --draft; a list that is being signed can only be discarded as a whole",
				"CODE")
		}

		return ws.withCoordinator(func(coord *coordinator.Coordinator) error {
			cli.PrintTargetDir(c, *ws.dir)
			if err := coord.Discard(*neverPublished); errors.Is(err, signing.ErrFullySigned) {
				return fmt.Errorf("%w; if you are sure that no node has it, add --never-published", err)
			} else if err != nil {
				return err
			}

			if coord.LastPublished() != nil {
				cli.PrintHangingIndent(cli.Stderr(c), 0,
					"WARNING: if a signer has sent this list to a node, it is still waiting there and can take effect. Tell all signers not to sign it.")
			}

			return cli.Emitf(c, struct{}{}, "%s\n", phrase.New("list discarded; the draft is unchanged"))
		})
	})
}

func revertDraft(c *cobra.Command, coord *coordinator.Coordinator, args []string) error {
	emitUnlessError := func(line phrase.Text, err error) error {
		if err != nil {
			return err
		}

		return cli.Emitf(c, struct{}{}, "%s\n", line)
	}

	if len(args) == 0 {
		return emitUnlessError(phrase.New("reverted all changes to the draft"), coord.DiscardDraft(cli.Now()))
	}

	province, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	publishedEntry, err := coord.DiscardProvinceChanges(province, cli.Now())
	if publishedEntry == nil {
		return emitUnlessError(phrase.New("%s was never published and is no longer in the draft", province), err)
	}

	return emitUnlessError(
		phrase.New("%s is reset to the last published list: %s since %s",
			province, phrase.Word(publishedEntry.Status), publishedEntry.Since),
		err,
	)
}

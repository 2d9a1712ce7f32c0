package province

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func provinceListSign() *cobra.Command {
	c := cli.Command("sign --dir DIR --key FILE", cobra.NoArgs, "Show the changes and add one signature; the first signature freezes the list")
	flags := cli.AddSignFlags(c, true)
	c.Flags().BoolVar(&flags.All, "all", false, "show every change, with each new certificate, instead of a summary")
	cli.Require(c, "key")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		return cli.SignList(c, p.List.Lifecycle, flags, phrase.New("publish it"))
	})
}

func provinceListPublish() *cobra.Command {
	c := cli.Command("publish --dir DIR --node URL", cobra.NoArgs, "Send the newest complete trust list to a node of the province's cluster")
	node := cli.NodeFlag(c)
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		return cli.PublishList(c, p.List.Lifecycle, []string{*node}, func(n *client.Client, d *list.Document) (bool, error) {
			_, err := n.PublishList(c.Context(), d.Raw)
			return false, err
		})
	})
}

func provinceListDiscard() *cobra.Command {
	discard := func(p *province.Province, neverPublished bool) error { return p.List.Discard(neverPublished) }
	return cli.DiscardCommand(cli.ProvinceDir, "ANCHOR", discard, func(p *province.Province, args []string) (phrase.Text, error) {
		id := strings.Join(args, "")
		done := phrase.New("%s is reset to the last published list", id)
		if id == "" {
			done = phrase.New("every anchor is reset to the last published list")
		}
		return done, p.List.DiscardAnchors(id, cli.Now())
	})
}

type restoreOutput struct {
	Number  uint64       `json:"number"`
	Digest  trust.Digest `json:"digest"`
	Anchors int          `json:"anchors"`
}

func provinceListRestore() *cobra.Command {
	c := cli.Command("restore --dir DIR --node URL", cobra.NoArgs, "After a compromise, reset the draft to the last trust list that counts")
	node := cli.NodeFlag(c)
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		if p.List.Pinned().IsZero() {
			return trust.Refuse(trust.NotReady, "the imported national list pins no trust list to continue; import the newest with `hutong province nodes`")
		}
		d, err := cli.TrustListAt(c.Context(), *node, p.Code, p.List.Pinned())
		if err != nil {
			return err
		}
		if err := p.List.RestorePinned(d, cli.Now()); err != nil {
			return err
		}
		out := restoreOutput{d.Number, d.Digest, len(d.Anchors)}
		return cli.Emitf(c, out, "the draft is trust list %d again, with %d anchors; repeat your own later changes before you sign\n", out.Number, out.Anchors)
	})
}

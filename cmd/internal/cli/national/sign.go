package national

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func nationalSign() *cobra.Command {
	c := cli.Command("sign --key FILE [--node URL] [--dir DIR | --list FILE]", cobra.NoArgs, "Show the changes and add one signature; the first signature freezes the list")
	c.Long = `Shows the changes to the national list and adds the signature of one key. The first signature freezes the list.

With --node, the list waits at that node, and takes effect with its last signature. The first signer adds --dir.

All signers must name the same node, because no other node gets the list. If that node is lost, or they named
different ones, agree on one node. Whoever has signed then signs again there, with only --key and --node.

Without a network, "hutong national prepare" writes list.json and before.json. Each signs with --list and
--before, and returns list.json. Merge it with --signed.`
	r := relayFlags(c)
	flags := r.flags
	nodeclient.Flag(c.Flags(), &r.node, "address of the node that collects the signatures; all signers name the same one")
	digest := c.Flags().String("digest", "", "with --node: sign the waiting list whose digest starts like this (default: the most urgent one)")
	c.Flags().BoolVar(&r.abandon, "abandon", false, "with --node: give up the list that you signed before; the other signers must have given it up first")
	c.Flags().StringArrayVar(&r.lost, "lost", nil, "with --abandon: id of a key that is destroyed and can never sign that list; may be repeated")
	dir := c.Flags().String("dir", "", coordinatorDir.Usage)
	file := c.Flags().String("list", "", "sign this copy of the list in place, without the key directory")
	before := c.Flags().String("before", "", "with --list: the previous list, to show only the changes")
	signed := c.Flags().String("signed", "", "merge the signatures from this copy instead of signing with --key")
	c.MarkFlagsOneRequired("dir", "list", "node")
	c.MarkFlagsMutuallyExclusive("dir", "list", "digest")
	c.MarkFlagsMutuallyExclusive("node", "signed")
	cli.ExactlyOne(c, "key", "signed")
	c.MarkFlagsMutuallyExclusive("list", "signed")
	return cli.Does(c, func([]string) error {
		switch {
		case r.node != "" && *dir != "":
			return coordinatorDir.Change(*dir, func(f *coordinator.Coordinator) error { return r.signDraft(f) })
		case r.node != "" && *file != "":
			return r.signFile(*file)
		case r.node != "":
			return r.signWaiting(*digest)
		case *file != "":
			return signCopy(c, *file, *before, flags)
		}
		return coordinatorDir.Change(*dir, func(f *coordinator.Coordinator) error {
			nextStep := phrase.New("give %s to the provinces and publish it", f.NewestFile())
			if *signed == "" {
				return cli.SignList(c, f.Lifecycle, flags, nextStep)
			}
			preview, err := f.Preview(cli.Now(), flags.Days)
			if err != nil {
				return err
			}
			raw, err := keydir.Read(*signed)
			if err != nil {
				return err
			}
			progress, err := f.Merge(raw)
			if err != nil {
				return err
			}
			return cli.EmitSigned(c, preview, progress, nextStep)
		})
	})
}

type signedCopyOutput struct {
	File   string       `json:"file"`
	Digest trust.Digest `json:"digest"`
}

func signCopy(c *cobra.Command, file, before string, flags *cli.SignFlags) error {
	d, err := keydir.Parse(file, national.Read)
	var last *national.Document
	if err == nil && before != "" {
		last, err = keydir.Parse(before, national.Read)
	}
	if err != nil {
		return err
	}
	preview, err := coordinator.PreviewCopy(d, last)
	if err != nil {
		return err
	}
	cli.PrintPreview(cli.PreviewWriter(c), preview)
	guard, err := flags.Approve(c)
	if err != nil {
		return err
	}
	signed, err := coordinator.SignCopy(d, last, flags.Key, guard)
	if err != nil {
		return err
	}
	if err := keydir.Write(file, signed); err != nil {
		return err
	}
	return cli.Emitf(c, signedCopyOutput{file, d.Digest},
		"digest %s\nsigned: return %s to the coordinator, who merges it with `hutong national sign --signed`\n", d.Digest, file)
}

func nationalPublish() *cobra.Command {
	var nodes []string
	c := cli.Command("publish --dir DIR --node URL", cobra.NoArgs, "Send the newest complete list to nodes, after any earlier lists that they lack")
	c.Flags().StringSliceVar(&nodes, "node", nil, "address of a node, such as http://127.0.0.1:8101; may be repeated")
	cli.Require(c, "node")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, _ []string) error {
		return cli.PublishList(c, f.Lifecycle, nodes, func(n *client.Client, newest *national.Document) (bool, error) {
			return sendNational(c.Context(), n, f, newest)
		})
	})
}

// sendNational sends each list after the node's current one, or from its pinned one, up to newest.
func sendNational(ctx context.Context, n *client.Client, f *coordinator.Coordinator, newest *national.Document) (before bool, err error) {
	state, err := n.Node(ctx)
	if err != nil {
		return false, err
	}
	from := uint64(1)
	if held := state.National; held != nil {
		if held.Digest == newest.Digest {
			return true, nil
		}
		from = held.Sequence + 1
	}
	if from > newest.Sequence {
		return false, trust.Refuse(trust.Rollback, "%s already has national list %d; the newest in the key directory is %d; run `hutong national fetch`", n.Base(), from-1, newest.Sequence)
	}
	chain, err := f.Chain(from)
	if err != nil {
		return false, err
	}
	taken := state.National != nil
	for i, raw := range chain {
		_, err := n.PublishNational(ctx, raw)
		var problem *client.ProblemError
		if err != nil && !taken && i < len(chain)-1 && errors.As(err, &problem) &&
			(problem.Code == string(trust.NotPinned) || problem.Code == string(trust.Rollback)) {
			continue // the node is pinned to a later list, which a peer may have sent meanwhile
		}
		if err != nil {
			return false, err
		}
		taken = true
	}
	return false, nil
}

func nationalDiscard() *cobra.Command {
	var c *cobra.Command
	discard := func(f *coordinator.Coordinator, neverPublished bool) error {
		err := f.Discard(neverPublished)
		if err == nil && f.Last() != nil {
			cli.Hanging(cli.Stderr(c), 0, "WARNING: if a signer has sent this list to a node, it still waits there and can take effect. Tell all signers not to sign it.")
		}
		return err
	}
	c = cli.DiscardCommand(coordinatorDir, "CODE", discard, func(f *coordinator.Coordinator, args []string) (phrase.Text, error) {
		if len(args) == 0 {
			return phrase.New("every change in the draft is reverted"), f.DiscardDraft(cli.Now())
		}
		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return phrase.Text{}, err
		}
		published, err := f.DiscardChanges(code, cli.Now())
		if published == nil {
			return phrase.New("%s was never published and is no longer in the draft", code), err
		}
		return phrase.New("%s is reset to the last published list: %s since %s", code, phrase.Word(published.Status), published.Since), err
	})
	return c
}
